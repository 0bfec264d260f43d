//! The typed builder of upserts and get-or-inserts, and its result.

use std::fmt::{self, Debug};
use std::marker::PhantomData;

use bonsaidb_macros::twin;

use crate::catalog::other_types::typed_name;
use crate::request::write::{Operation, OperationResult, Transaction, UpsertCommand};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::document::{CollectionDocument, DocumentId};
use crate::typed::field::{Columns, Root, root};
use crate::typed::schema::SerializedCollection;
use crate::typed::schema::natural_id::{natural_id, serialize_for};
use crate::value::key::KeyEncoding;
use crate::{Error, Result};

/// An [upsert](super::UpdateFields::upsert_async) or a [get-or-insert](super::UpdateFields::get_or_insert_async) in the collection
/// `C`. Nothing happens until [`one`](Self::one) or [`all`](Self::all) runs it, as one request and one transaction.
///
/// It finds the existing document by the natural id of the contents, unless [`by`](Self::by) or [`by_id`](Self::by_id) is called. A
/// document that has expired counts as absent. So does one that access rules hide, and the insert then fails as any other would.
///
/// The contents must be valid for a new document, even if one exists.
#[twin(optional)]
#[must_use]
pub struct AsyncUpsert<'a, Cn, C> {
    connection: &'a Cn,
    /// The command without its contents. An error is deferred until it runs.
    template: Result<UpsertCommand>,
    collection: PhantomData<fn() -> C>,
}

#[twin(optional)]
impl<'a, Cn: AsyncConnection, C: SerializedCollection + 'static> AsyncUpsert<'a, Cn, C> {
    pub(super) fn new(connection: &'a Cn, replaces: bool) -> Self {
        Self {
            connection,
            template: Ok(UpsertCommand {
                replaces,
                ..UpsertCommand::default()
            }),
            collection: PhantomData,
        }
    }

    /// Finds the document by the fields of an `#[index(.., unique)]`: one field, or a tuple in any order.
    ///
    /// The index decides which values are equal, as with `lower(email)`. Contents that it omits are always inserted: a `None` in
    /// `each(..)`, or a failed `where`. The key is that of the given contents, before a validator changes them.
    ///
    /// Of several indexes on the same fields, it takes one without `lower`, and then one without `where`. To choose the other, name
    /// `t.email.lower()`.
    pub fn by<F: Columns<C>>(mut self, fields: impl FnOnce(&'static Root<C>) -> F) -> Self {
        if let Ok(template) = &mut self.template {
            (template.id, template.by) = (None, fields(root::<C>()).paths());
        }
        self
    }

    /// Finds the document by this id, which a new one also gets.
    pub fn by_id(mut self, id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized)) -> Self {
        self.template = match (self.template, DocumentId::new::<C::PrimaryKey, _>(id)) {
            (Ok(template), Ok(id)) => Ok(UpsertCommand {
                id: Some(id),
                by: Vec::new(),
                ..template
            }),
            (Err(error), _) | (_, Err(error)) => Err(error),
        };
        self
    }

    /// Runs it for one document.
    ///
    /// # Errors
    ///
    /// Those of an insert and of an overwrite, and:
    ///
    /// - [`Error::InvalidRequest`] if the fields are no unique index, or if there are neither fields nor an id;
    /// - [`Error::NaturalIdMismatch`] if an upsert would change the natural id of the document that has the key;
    /// - [`Error::Unsupported`] for fields in a sharded database, which has no unique indexes.
    pub async fn one(self, contents: C::Contents) -> Result<Upserted<C>> {
        let mut results = self.all([contents]).await?;
        results.pop().ok_or_else(unexpected_result)
    }

    /// Runs it for each of `contents` in turn, and returns the results in the same order. A later one finds what an earlier one
    /// has stored.
    ///
    /// # Errors
    ///
    /// Those of [`one`](Self::one); then nothing is stored. [`Error::LimitExceeded`] if the found documents do not fit into memory,
    /// and [`Error::Unsupported`] for ids of several shards.
    pub async fn all(
        self,
        contents: impl IntoIterator<Item = C::Contents>,
    ) -> Result<Vec<Upserted<C>>> {
        let contents = Vec::from_iter(contents);
        let transaction = transaction::<C>(&self.template?, &contents)?;
        let results = self.connection.apply_transaction(transaction).await?;
        decode(results, contents)
    }
}

/// The result of an [`Upsert`].
pub struct Upserted<C: SerializedCollection> {
    /// The stored document, with the changes of a validator.
    pub document: CollectionDocument<C>,
    /// Whether it was inserted.
    pub is_new: bool,
}

impl<C: SerializedCollection> Debug for Upserted<C>
where
    C::PrimaryKey: Debug,
    C::Contents: Debug,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Upserted")
            .field("document", &self.document)
            .field("is_new", &self.is_new)
            .finish()
    }
}

fn transaction<C: SerializedCollection>(
    template: &UpsertCommand,
    all: &[C::Contents],
) -> Result<Transaction> {
    let mut transaction = Transaction::new();
    for contents in all {
        let mut upsert = template.clone();
        if upsert.id.is_none() {
            upsert.id = natural_id::<C>(contents)?;
        }
        let serialized = match &upsert.id {
            Some(id) => serialize_for::<C>(id, contents),
            None => C::serialize(contents),
        };
        upsert.contents = serialized?.into();
        transaction.push(Operation::upsert(typed_name::<C>(), upsert));
    }
    Ok(transaction)
}

/// Joins the results with the contents that were sent.
fn decode<C: SerializedCollection>(
    results: Vec<OperationResult>,
    sent: Vec<C::Contents>,
) -> Result<Vec<Upserted<C>>> {
    let (mut results, mut all) = (results.into_iter(), Vec::with_capacity(sent.len()));
    for contents in sent {
        let Some(OperationResult::Upserted(result)) = results.next() else {
            return Err(unexpected_result());
        };
        let is_new = result.is_new;
        let document = match &result.contents {
            Some(stored) => CollectionDocument::decode(&result.header, stored)?,
            None => CollectionDocument::new(result.header.try_into()?, contents),
        };
        all.push(Upserted { document, is_new });
    }
    Ok(all)
}

fn unexpected_result() -> Error {
    Error::protocol("the response is not that of an upsert")
}
