//! The typed form of `include` (eager loading): a query that returns each document with the targets of its references.

use std::sync::Arc;

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncFind;
use super::functions::mismatch;
use super::select::{Pager, only_first};
use super::{Find, PageToken, ResultPage};
use crate::Result;
use crate::catalog::other_types::typed_name;
use crate::expr::syntax::Segment;
use crate::request::Request;
use crate::request::query::Query;
use crate::request::query::include::{Include, Included, IncludedField};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::document::CollectionDocument;
use crate::typed::field::{Field, Root, root};
use crate::typed::schema::{Reference, SerializedCollection};

/// A [`Reference`] field of a document `C`, or a tuple of up to eight.
#[diagnostic::on_unimplemented(
    message = "`include` takes a field of `Ref`s, or a tuple of such fields"
)]
pub trait Includes<C> {
    /// The targets of one document: an `Option<Arc<CollectionDocument<_>>>`, a `Vec` for a list, or a tuple of these.
    type Output;

    #[doc(hidden)]
    fn push_to(&self, includes: &mut Vec<Include>);

    /// Takes its fields off the front, and returns the targets of the first `rows` rows.
    #[doc(hidden)]
    fn decode(fields: &mut &[IncludedField], rows: usize) -> Result<Vec<Self::Output>>;
}

impl<C, R: Reference<Target: SerializedCollection>, P: AsRef<[Segment]>> Includes<C>
    for Field<C, R, P>
{
    type Output = R::Targets<Arc<CollectionDocument<R::Target>>>;

    fn push_to(&self, includes: &mut Vec<Include>) {
        includes.push(Include {
            path: self.path(),
            target: typed_name::<R::Target>(),
        });
    }

    fn decode(fields: &mut &[IncludedField], rows: usize) -> Result<Vec<Self::Output>> {
        let field = fields.split_off_first().ok_or_else(mismatch)?;
        let (mut decoded, mut output) =
            (vec![None; field.documents.len()], Vec::with_capacity(rows));
        for ids in field.ids.get(..rows).ok_or_else(mismatch)? {
            let mut targets = Vec::new();
            for position in ids.iter().flat_map(|id| {
                field
                    .documents
                    .binary_search_by(|one| one.header.id.cmp(id))
            }) {
                if decoded[position].is_none() {
                    decoded[position] = Some(Arc::new(CollectionDocument::try_from(
                        &field.documents[position],
                    )?));
                }
                targets.extend(decoded[position].clone());
            }
            output.push(R::targets(targets));
        }
        Ok(output)
    }
}

impl<C, I: Includes<C>> Includes<C> for &I {
    type Output = I::Output;

    fn push_to(&self, includes: &mut Vec<Include>) {
        I::push_to(self, includes);
    }

    fn decode(fields: &mut &[IncludedField], rows: usize) -> Result<Vec<Self::Output>> {
        I::decode(fields, rows)
    }
}

macro_rules! impl_tuples {
    ($(($($type:ident.$index:tt),+))+) => {$(
        impl<C, $($type: Includes<C>),+> Includes<C> for ($($type,)+) {
            type Output = ($($type::Output,)+);

            fn push_to(&self, includes: &mut Vec<Include>) {
                $(self.$index.push_to(includes);)+
            }

            fn decode(fields: &mut &[IncludedField], rows: usize) -> Result<Vec<Self::Output>> {
                let mut columns = ($($type::decode(fields, rows)?.into_iter(),)+);
                Ok(std::iter::from_fn(|| Some(($(columns.$index.next()?,)+))).collect())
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
    /// Also reads the documents that a field refers to, or each of a tuple of fields: in the same request and, without shards,
    /// from the same snapshot. Missing and expired targets are omitted.
    pub fn include<I: Includes<C>>(
        self,
        fields: impl FnOnce(&'static Root<C>) -> I,
    ) -> AsyncIncluding<'a, Cn, C, I::Output> {
        let mut includes = Vec::new();
        fields(root::<C>()).push_to(&mut includes);
        self.connection.record(&includes);
        AsyncIncluding {
            find: self,
            includes,
            decode: I::decode,
        }
    }
}

type Decode<T> = fn(&mut &[IncludedField], usize) -> Result<Vec<T>>;

/// A query whose rows are documents with their [targets](Includes::Output) `T`, from [`AsyncFind::include`].
///
/// It has the errors of that type. It also fails unless the session may get all documents of each target collection, and for an
/// unreadable target. The scan budget also limits the number of references.
#[must_use]
#[twin(optional)]
pub struct AsyncIncluding<'a, Cn, C, T> {
    find: AsyncFind<'a, Cn, C>,
    includes: Vec<Include>,
    decode: Decode<T>,
}

#[twin(optional)]
#[allow(clippy::missing_errors_doc)] // see the type
impl<Cn: AsyncLowLevelConnection, C: SerializedCollection, T> AsyncIncluding<'_, Cn, C, T> {
    /// Returns all rows.
    pub async fn documents(self) -> Result<Vec<(CollectionDocument<C>, T)>> {
        let query = self.find.query?;
        let skips = query.skip_unreadable;
        decode_rows(
            &read_async(&*self.find.connection, query, self.includes).await?,
            self.decode,
            skips,
        )
    }

    /// Returns the first row.
    pub async fn first(mut self) -> Result<Option<(CollectionDocument<C>, T)>> {
        self.find.query = self.find.query.map(only_first);
        Ok(self.documents().await?.pop())
    }

    /// Returns up to `size` rows after a token, as [`AsyncFind::page`] does.
    pub async fn page(
        self,
        size: u32,
        after: impl PageToken,
    ) -> Result<ResultPage<(CollectionDocument<C>, T)>> {
        let mut query = self.find.query?;
        let pager = Pager::new(&mut query, size, after.into_token())?;
        let skips = query.skip_unreadable;
        let mut included = read_async(&*self.find.connection, query, self.includes).await?;
        let next = pager.finish(&mut included.page);
        let items = decode_rows(&included, self.decode, skips)?;
        Ok(ResultPage { items, next })
    }
}

#[twin(optional)]
async fn read_async(
    connection: &impl AsyncLowLevelConnection,
    query: Query,
    includes: Vec<Include>,
) -> Result<Included> {
    connection
        .execute_request(Request::Include(Box::new(query), includes))
        .await?
        .try_into()
        .map(|included: Box<Included>| *included)
}

fn decode_rows<C: SerializedCollection, T>(
    Included { page, fields }: &Included,
    decode: Decode<T>,
    skips_unreadable: bool,
) -> Result<Vec<(CollectionDocument<C>, T)>> {
    let targets = decode(&mut &fields[..], page.documents.len())?;
    let mut rows = Vec::with_capacity(targets.len());
    for (document, targets) in page.documents.iter().zip(targets) {
        match CollectionDocument::try_from(document) {
            Err(_) if skips_unreadable => {}
            document => rows.push((document?, targets)),
        }
    }
    Ok(rows)
}
