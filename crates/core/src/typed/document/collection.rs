//! `CollectionDocument`: a deserialized document, and its updates with optimistic concurrency.

use std::fmt::{self, Debug};

use bonsaidb_macros::twin;

use crate::catalog::other_types::typed_name;
use crate::request::write::{Operation, Transaction};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::{Connection, updated_header};
use crate::typed::document::{
    BorrowedDocument, CollectionHeader, DocumentId, HasHeader, Header, OwnedDocument,
};
use crate::typed::schema::SerializedCollection;
use crate::typed::schema::natural_id::serialize_for;
use crate::{Error, Result};

/// A document of the collection `C`: its header and its contents.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::Error;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// # use serde::{Deserialize, Serialize};
///
/// #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "counters")]
/// struct Counter {
///     count: u32,
/// }
///
/// let db = Database::open::<Counter>(StorageConfiguration::new(folder.path()))?;
/// let mut mine = Counter { count: 0 }.push_into(&db)?;
/// let mut theirs = Counter::get(&mine.header.id, &db)?.expect("stored above");
/// theirs.contents.count = 10;
/// theirs.update(&db)?;
///
/// // A concurrent write wins: the header in the error is that of the stored document.
/// mine.contents.count = 1;
/// let error = mine.update(&db).unwrap_err();
/// assert!(matches!(error, Error::DocumentConflict(..)));
/// let stored = error.conflicting_document::<Counter>().expect("a conflict");
/// assert_eq!(stored.revision, theirs.header.revision);
///
/// // Reloads the document and retries on a conflict.
/// mine.modify(&db, |counter| counter.contents.count += 1)?;
/// assert_eq!(mine.contents.count, 11);
/// # Ok(())
/// # }
/// ```
///
/// In a human-readable format, it is an item of the HTTP API: `{"id": 1, "rev": "0-9f0c..", "doc": {"count": 11}}`, with `version` if
/// the type has several. The contents have the form of their type, also where the API has one of its own, as for infinite numbers.
/// Other formats have the fields `header` and `contents`, which all formats read.
pub struct CollectionDocument<C: SerializedCollection> {
    /// The primary key and revision.
    pub header: CollectionHeader<C::PrimaryKey>,
    /// The contents.
    pub contents: C::Contents,
}

impl<C: SerializedCollection> CollectionDocument<C> {
    /// Appends the update of this document to `transaction`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` or `key serialization`.
    pub fn update_in_transaction(&self, transaction: &mut Transaction) -> Result<()> {
        transaction.push(Operation::update_serialized::<C>(
            self.header.clone(),
            &self.contents,
        )?);
        Ok(())
    }

    /// Appends the deletion of this document to `transaction`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`.
    pub fn delete_in_transaction(&self, transaction: &mut Transaction) -> Result<()> {
        transaction.push(Operation::delete(typed_name::<C>(), self.header()?));
        Ok(())
    }

    /// Serializes the contents, and copies the header.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` or `key serialization`.
    pub fn to_document(&self) -> Result<OwnedDocument> {
        Ok(OwnedDocument {
            header: self.header()?,
            contents: C::serialize(&self.contents)?.into(),
        })
    }
}

#[twin(methods, optional)]
impl<C: SerializedCollection> CollectionDocument<C> {
    /// Stores the contents, if the stored document still has this revision.
    ///
    /// On success the header is the new one; contents equal to the stored ones change nothing. Stored fields that `C` lacks are
    /// kept.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`], [`Error::DocumentNotFound`], and [`Error::NewerDocument`] if those fields cannot be kept.
    pub async fn update_async<Cn: AsyncConnection>(&mut self, connection: &Cn) -> Result<()> {
        let Header { id, revision } = self.header()?;
        let contents = serialize_for::<C>(&id, &self.contents)?;
        let save = Operation::typed(typed_name::<C>(), id, Some(revision), contents);
        let header = updated_header(connection.apply_transaction(save.into()).await?)?;
        self.header = CollectionHeader::try_from(header)?;
        if let Some(field) = C::GENERATED_ID_FIELD {
            field(&mut self.contents).clone_from(&self.header.id);
        }
        #[cfg(feature = "access")]
        if C::HAS_VALIDATOR {
            super::read_back::documents_async(std::slice::from_mut(self), connection).await;
        }
        Ok(())
    }

    /// Calls `modifier` and stores the result. On a conflict, reloads the document and retries. Returns the last result
    /// of `modifier`.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentNotFound`] if the document was deleted meanwhile.
    pub async fn modify_async<
        R,
        Cn: AsyncConnection,
        Modifier: FnMut(&mut Self) -> R + Send + Sync,
    >(
        &mut self,
        connection: &Cn,
        mut modifier: Modifier,
    ) -> Result<R>
    where
        C::Contents: Clone,
    {
        loop {
            let result = modifier(self);
            match self.update_async(connection).await {
                Ok(()) => return Ok(result),
                Err(Error::DocumentConflict(..)) => self.refresh_async(connection).await?,
                Err(error) => return Err(error),
            }
        }
    }

    /// Deletes the document, if the stored document still has this revision.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`], [`Error::DocumentNotFound`].
    pub async fn delete_async<Cn: AsyncConnection>(&self, connection: &Cn) -> Result<()> {
        let header = self.header()?;
        connection.delete::<C, _>(&header).await
    }

    /// Replaces header and contents by the stored ones.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentNotFound`].
    pub async fn refresh_async<Cn: AsyncConnection>(&mut self, connection: &Cn) -> Result<()> {
        let id = self.header()?.id;
        let name = typed_name::<C>();
        let document = connection.get_from_collection(id.clone(), &name).await?;
        let document = document.ok_or_else(|| Error::DocumentNotFound(name, Box::new(id)))?;
        *self = Self::try_from(&document)?;
        Ok(())
    }
}

impl<C: SerializedCollection> HasHeader for CollectionDocument<C> {
    fn header(&self) -> Result<Header> {
        self.header.header()
    }
}

impl<C: SerializedCollection> CollectionDocument<C> {
    /// Joins contents with the header under which they are stored. It writes the field with `#[generated_id]`, as the engine does.
    #[inline]
    pub(crate) fn new(header: CollectionHeader<C::PrimaryKey>, mut contents: C::Contents) -> Self {
        if let Some(field) = C::GENERATED_ID_FIELD {
            field(&mut contents).clone_from(&header.id);
        }
        Self { header, contents }
    }

    #[inline]
    pub(crate) fn decode(header: &Header, contents: &[u8]) -> Result<Self> {
        // Each closure, `?` and combinator here would be compiled once for each collection of a program.
        let error = match CollectionHeader::try_from(header) {
            Ok(header) => match C::deserialize(contents) {
                Ok(contents) => return Ok(Self::new(header, contents)),
                Err(error) => error,
            },
            Err(error) => error,
        };
        Err(crate::value::document::decode_failure::record(
            C::collection_name,
            header,
            error,
        ))
    }
}

impl<C: SerializedCollection> TryFrom<&BorrowedDocument<'_>> for CollectionDocument<C> {
    type Error = Error;

    fn try_from(document: &BorrowedDocument<'_>) -> Result<Self> {
        Self::decode(&document.header, &document.contents)
    }
}

impl<C: SerializedCollection> TryFrom<&OwnedDocument> for CollectionDocument<C> {
    type Error = Error;

    fn try_from(document: &OwnedDocument) -> Result<Self> {
        Self::decode(&document.header, &document.contents)
    }
}

impl<C: SerializedCollection> TryFrom<&CollectionDocument<C>> for BorrowedDocument<'_> {
    type Error = Error;

    fn try_from(document: &CollectionDocument<C>) -> Result<Self> {
        Ok(Self {
            header: document.header()?,
            contents: C::serialize(&document.contents)?.into(),
        })
    }
}

impl<C: SerializedCollection> TryFrom<&CollectionDocument<C>> for DocumentId {
    type Error = Error;

    fn try_from(document: &CollectionDocument<C>) -> Result<Self> {
        Self::new::<C::PrimaryKey, C::PrimaryKey>(&document.header.id)
    }
}

impl<C: SerializedCollection> Clone for CollectionDocument<C>
where
    C::Contents: Clone,
{
    fn clone(&self) -> Self {
        Self {
            header: self.header.clone(),
            contents: self.contents.clone(),
        }
    }
}

impl<C: SerializedCollection> Debug for CollectionDocument<C>
where
    C::PrimaryKey: Debug,
    C::Contents: Debug,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CollectionDocument")
            .field("header", &self.header)
            .field("contents", &self.contents)
            .finish()
    }
}

impl<C: SerializedCollection> PartialEq for CollectionDocument<C>
where
    C::Contents: PartialEq,
{
    fn eq(&self, other: &Self) -> bool {
        self.header == other.header && self.contents == other.contents
    }
}

impl<C: SerializedCollection> Eq for CollectionDocument<C> where C::Contents: Eq {}

impl<C: SerializedCollection> From<&CollectionDocument<C>> for crate::catalog::Ref<C> {
    fn from(document: &CollectionDocument<C>) -> Self {
        Self::new(document.header.id.clone())
    }
}
