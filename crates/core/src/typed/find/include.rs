//! The typed form of `include` (eager loading): a query that returns each row with its related documents.

use std::marker::PhantomData;
use std::slice::IterMut;
use std::sync::Arc;

use bonsaidb_macros::twin;

use super::functions::mismatch;
#[cfg(feature = "async")]
use super::{AsyncFind, AsyncSelect};
use super::{Find, PageToken, Referrers, ResultPage, Select};
use crate::Result;
use crate::catalog::other_types::typed_name;
use crate::expr::syntax::{Comparison, Filter, Literal, Segment, Test};
use crate::request::page::{IncludedCursor, PageCursor, PositionedItem};
use crate::request::query::include::Include;
use crate::request::query::{Projection, values};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{LowLevelConnection, Stream};
use crate::typed::document::{CollectionDocument, DocumentId, Header};
use crate::typed::field::{Columns, Field, Root, root};
use crate::typed::schema::{Reference, SerializedCollection};
use crate::value::key::KeyEncoding;

/// A [`Reference`] field of a document `C`, its [`Referrers`], or a tuple of up to eight of these.
#[diagnostic::on_unimplemented(
    message = "`include` takes a field of `Ref`s, referrers, or a tuple of these"
)]
pub trait Includes<C> {
    /// The documents of one row: an `Option<Arc<CollectionDocument<_>>>`, a `Vec` for a list and for referrers, or a tuple of these.
    type Output;

    #[doc(hidden)]
    fn push_to(&self, includes: &mut Vec<Include>);

    /// Takes its includes off the front, and returns their documents for one row.
    #[doc(hidden)]
    fn decode(all: &mut IterMut<'_, IncludedCursor>, row: usize) -> Result<Self::Output>;
}

impl<C, R: Reference<Target: SerializedCollection + 'static>, P: AsRef<[Segment]>> Includes<C>
    for Field<C, R, P>
{
    type Output = R::Targets<Arc<CollectionDocument<R::Target>>>;

    fn push_to(&self, includes: &mut Vec<Include>) {
        includes.push(Include::Targets(self.path(), typed_name::<R::Target>()));
    }

    fn decode(all: &mut IterMut<'_, IncludedCursor>, row: usize) -> Result<Self::Output> {
        documents(all, row).map(R::targets)
    }
}

impl<C, D: SerializedCollection + 'static> Includes<C> for Referrers<C, D> {
    type Output = Vec<Arc<CollectionDocument<D>>>;

    fn push_to(&self, includes: &mut Vec<Include>) {
        includes.push(Include::Referrers(
            self.parent.clone(),
            Box::new(self.untyped.clone()),
        ));
    }

    fn decode(all: &mut IterMut<'_, IncludedCursor>, row: usize) -> Result<Self::Output> {
        documents(all, row)
    }
}

fn documents<D: SerializedCollection + 'static>(
    all: &mut IterMut<'_, IncludedCursor>,
    row: usize,
) -> Result<Vec<Arc<CollectionDocument<D>>>> {
    let IncludedCursor { included, decoded } = all.next().ok_or_else(mismatch)?;
    let mut documents = Vec::new();
    for &position in included.rows.get(row).ok_or_else(mismatch)? {
        let shared = match decoded.get_mut(position).ok_or_else(mismatch)? {
            Some(known) => known,
            new => new.insert(Arc::new(CollectionDocument::<D>::try_from(
                &included.documents[position],
            )?)),
        };
        documents.push(Arc::clone(shared).downcast().map_err(|_| mismatch())?);
    }
    Ok(documents)
}

impl<C, I: Includes<C>> Includes<C> for &I {
    type Output = I::Output;

    fn push_to(&self, includes: &mut Vec<Include>) {
        I::push_to(self, includes);
    }

    fn decode(all: &mut IterMut<'_, IncludedCursor>, row: usize) -> Result<Self::Output> {
        I::decode(all, row)
    }
}

macro_rules! impl_tuples {
    ($(($($type:ident.$index:tt),+))+) => {$(
        impl<C, $($type: Includes<C>),+> Includes<C> for ($($type,)+) {
            type Output = ($($type::Output,)+);

            fn push_to(&self, includes: &mut Vec<Include>) {
                $(self.$index.push_to(includes);)+
            }

            fn decode(all: &mut IterMut<'_, IncludedCursor>, row: usize) -> Result<Self::Output> {
                Ok(($($type::decode(all, row)?,)+))
            }
        }
    )+};
}

impl_tuples! {
    (S.0, T.1)
    (S.0, T.1, U.2)
    (S.0, T.1, U.2, V.3)
    (S.0, T.1, U.2, V.3, W.4)
    (S.0, T.1, U.2, V.3, W.4, X.5)
    (S.0, T.1, U.2, V.3, W.4, X.5, Y.6)
    (S.0, T.1, U.2, V.3, W.4, X.5, Y.6, Z.7)
}

#[twin(optional)]
impl<'a, Cn, C: 'static> AsyncFind<'a, Cn, C> {
    /// Also reads the documents that a field refers to, the [referrers](Root::referrers) of each row, or a tuple of these: in the
    /// same request and, without shards, from the same snapshot. Missing, expired and hidden documents are omitted.
    pub fn include<I: Includes<C>>(
        self,
        fields: impl FnOnce(&'static Root<C>) -> I,
    ) -> AsyncIncluding<'a, Cn, C, I> {
        let mut includes = Vec::new();
        fields(root::<C>()).push_to(&mut includes);
        AsyncIncluding {
            find: self,
            includes,
            types: PhantomData,
        }
    }
}

/// A query whose rows come with [their related documents](Includes::Output), from [`AsyncFind::include`].
///
/// It has the errors of that type, also for an unreadable related document. The scan budget also limits the number of these.
#[must_use]
#[twin(optional)]
pub struct AsyncIncluding<'a, Cn, C, I> {
    find: AsyncFind<'a, Cn, C>,
    includes: Vec<Include>,
    types: PhantomData<fn() -> I>,
}

#[twin(optional)]
#[allow(clippy::missing_errors_doc, clippy::type_complexity)] // see the type
impl<'a, Cn: AsyncLowLevelConnection, C: SerializedCollection + 'static, I: Includes<C>>
    AsyncIncluding<'a, Cn, C, I>
{
    /// Returns all rows.
    pub async fn documents(self) -> Result<Vec<(CollectionDocument<C>, I::Output)>> {
        self.whole().rows().await
    }

    /// Returns the first row.
    pub async fn first(self) -> Result<Option<(CollectionDocument<C>, I::Output)>> {
        self.whole().first().await
    }

    /// Returns the row with this id, if it matches the filter.
    pub async fn get(
        mut self,
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
    ) -> Result<Option<(CollectionDocument<C>, I::Output)>> {
        let id = Literal::Key(DocumentId::new(id)?.to_vec().into());
        self.find = self.find.and(Filter::Field(
            vec![Segment::Id],
            Test::Compare(Comparison::Equal, id),
        ));
        self.first().await
    }

    /// Returns up to `size` rows after a token, as [`AsyncFind::page`] does.
    pub async fn page(
        self,
        size: u32,
        after: impl PageToken,
    ) -> Result<ResultPage<(CollectionDocument<C>, I::Output)>> {
        self.whole().page(size, after).await
    }

    /// Streams the rows from one snapshot. The related documents of one row must fit into memory.
    pub async fn stream(self) -> Result<AsyncStream<(CollectionDocument<C>, I::Output)>> {
        self.whole().stream().await
    }

    /// Chooses a field, or a tuple of fields, to return instead of each row's own document.
    pub fn select<S: Columns<C>>(
        self,
        fields: impl FnOnce(&'static Root<C>) -> S,
    ) -> AsyncSelect<'a, Cn, (S::Output, I::Output)> {
        let projection = Projection::Including(fields(root::<C>()).paths(), self.includes);
        self.find.project(projection, |page| {
            take::<C, I, _>(page, |_, contents| S::decode(&values(contents)?))
        })
    }

    fn whole(self) -> AsyncSelect<'a, Cn, (CollectionDocument<C>, I::Output)> {
        let projection = Projection::Including(Vec::new(), self.includes);
        self.find.project(projection, |page| {
            take::<C, I, _>(page, CollectionDocument::decode)
        })
    }
}

fn take<C, I: Includes<C>, T>(
    page: &mut PageCursor,
    decode: fn(&Header, &[u8]) -> Result<T>,
) -> PositionedItem<(T, I::Output)> {
    let (key, row) = page.document(|header, contents| decode(header, &contents))?;
    let position = page.consumed.saturating_sub(1);
    Some((
        key,
        row.and_then(|row| Ok((row, I::decode(&mut page.included.iter_mut(), position)?))),
    ))
}
