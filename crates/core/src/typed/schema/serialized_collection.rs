//! `SerializedCollection`: typed reads and writes of a collection's documents.

use std::borrow::Borrow;

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;
use serde::Serialize;
use serde::de::DeserializeOwned;
use transmog::{Format, OwnedDeserializer};

use crate::catalog::{BorrowId, versions};
use crate::request::write::{Operation, OperationResult, Transaction};
use crate::typed::connection;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::{Connection, RangeRef};
#[cfg(feature = "access")]
use crate::typed::document::read_back;
use crate::typed::document::{CollectionDocument, Document, OwnedDocuments};
#[cfg(feature = "async")]
use crate::typed::schema::{AsyncList, AsyncMigration};
use crate::typed::schema::{
    Collection, DefaultSerialization, InsertError, List, Migration, bulk_insert,
};
use crate::value::key::{IntoPrefixRange, KeyEncoding};
use crate::value::serialization::DefaultFormat;
use crate::{Error, Result};

/// A collection whose documents are values of [`Contents`](Self::Contents).
///
/// Types that derive [`Collection`] get it with `Contents = Self`. Every function that takes a
/// connection exists for both kinds: `get` takes a [`Connection`], `get_async` an
/// [`AsyncConnection`].
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::find::Findable;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
/// #[collection(name = "shapes")]
/// struct Shape {
///     sides: u32,
/// }
///
/// let db = Database::open::<Shape>(StorageConfiguration::new(folder.path()))?;
///
/// // Insert with an assigned id, or with an explicit one.
/// let square = Shape { sides: 4 }.push_into(&db)?;
/// let mut shape = Shape { sides: 5 }.insert_into(&100, &db)?;
///
/// // Update. It fails on a concurrent change.
/// shape.contents.sides = 6;
/// shape.update(&db)?;
///
/// // Read: one, some, all that match.
/// let read = Shape::get(&square.header.id, &db)?.expect("stored above");
/// assert_eq!(read.contents, Shape { sides: 4 });
/// assert_eq!(Shape::get_multiple([&1, &100], &db)?.len(), 2);
/// for shape in Shape::find(&db).filter(|s| s.sides.gt(4)).limit(10).documents()? {
///     println!("{}: {} sides", shape.header.id, shape.contents.sides);
/// }
///
/// square.delete(&db)?;
/// assert_eq!(Shape::find(&db).count()?, 1);
/// # Ok(())
/// # }
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a collection of serialized documents",
    label = "not a `SerializedCollection`",
    note = "derive it: `#[derive(Collection, Serialize, Deserialize)]` and `#[collection(name = \
            \"..\")]`"
)]
#[twin(methods, optional)]
#[cfg_attr(feature = "async", async_trait)]
pub trait SerializedCollection: Collection {
    /// The type of a document's contents.
    type Contents: Send + Sync;
    /// The serialization format.
    type Format: OwnedDeserializer<Self::Contents>;

    /// Borrows the field with `#[generated_id]`, if the derive declares one.
    #[doc(hidden)]
    const GENERATED_ID_FIELD: Option<BorrowId<Self::Contents, Self::PrimaryKey>> = None;

    /// Returns the primary key contained in `contents`, if any. Every push calls this.
    #[allow(unused_variables)]
    fn natural_id(contents: &Self::Contents) -> Option<Self::PrimaryKey>
    where
        Self: Sized,
    {
        None
    }

    /// Returns the format.
    fn format() -> Self::Format;

    /// Deserializes contents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization`.
    fn deserialize(data: &[u8]) -> Result<Self::Contents> {
        // Check the version first, since some formats accept any bytes.
        check_version(data, Self::version())?;
        match Self::format().deserialize_owned(data) {
            Ok(contents) => Ok(contents),
            Err(error) => Err(unreadable(&error)),
        }
    }

    /// Serializes contents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization`.
    fn serialize(item: &Self::Contents) -> Result<Vec<u8>> {
        Self::format().serialize(item).map_err(Error::serialization)
    }

    /// Deserializes the contents of a document.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization`.
    fn document_contents<D: Document<Self>>(doc: &D) -> Result<Self::Contents>
    where
        Self: Sized,
    {
        doc.contents()
    }

    /// Serializes `contents` into a document.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization`.
    fn set_document_contents<D: Document<Self>>(doc: &mut D, contents: Self::Contents) -> Result<()>
    where
        Self: Sized,
    {
        doc.set_contents(contents)
    }

    /// Returns the document stored under `id`, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` or `key serialization`,
    /// [`Error::CollectionNotFound`].
    async fn get_async<C, PrimaryKey>(
        id: &PrimaryKey,
        connection: &C,
    ) -> Result<Option<CollectionDocument<Self>>>
    where
        C: AsyncConnection,
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + ?Sized,
        Self: Sized,
    {
        let Some(document) = connection.get::<Self, PrimaryKey>(id).await? else {
            return Ok(None);
        };
        Ok(Some(CollectionDocument::decode(
            &document.header,
            &document.contents,
        )?))
    }

    /// Returns the documents stored under `ids` in the order of their ids; absent ones are
    /// skipped.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` or `key serialization`,
    /// [`Error::CollectionNotFound`].
    async fn get_multiple_async<'id, C, DocumentIds, PrimaryKey, I>(
        ids: DocumentIds,
        connection: &C,
    ) -> Result<Vec<CollectionDocument<Self>>>
    where
        C: AsyncConnection,
        DocumentIds: IntoIterator<Item = &'id PrimaryKey, IntoIter = I> + Send + Sync,
        I: Iterator<Item = &'id PrimaryKey> + Send + Sync,
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + 'id + ?Sized,
        Self: Sized,
    {
        connection
            .get_multiple::<Self, PrimaryKey, DocumentIds, I>(ids)
            .await?
            .collection_documents()
    }

    /// Lists the documents with ids in `ids`.
    fn list_async<'id, R, PrimaryKey, C>(
        ids: R,
        connection: &'id C,
    ) -> AsyncList<'id, C, Self, PrimaryKey>
    where
        R: Into<RangeRef<'id, Self::PrimaryKey, PrimaryKey>>,
        C: AsyncConnection,
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + PartialEq + 'id + ?Sized,
        Self::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
        Self: Sized,
    {
        AsyncList::new(connection::AsyncList::new(connection, ids.into()))
    }

    /// Lists the documents with ids that start with `prefix`.
    fn list_with_prefix_async<'a, PrimaryKey, C>(
        prefix: &'a PrimaryKey,
        connection: &'a C,
    ) -> AsyncList<'a, C, Self, PrimaryKey>
    where
        C: AsyncConnection,
        PrimaryKey: IntoPrefixRange<'a, Self::PrimaryKey>
            + KeyEncoding<Self::PrimaryKey>
            + PartialEq
            + ?Sized,
        Self::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
        Self: Sized,
    {
        AsyncList::new(connection::AsyncList::with_prefix(connection, prefix))
    }

    /// Lists all documents.
    fn all_async<C: AsyncConnection>(connection: &C) -> AsyncList<'_, C, Self, Self::PrimaryKey>
    where
        Self: Sized,
    {
        AsyncList::new(connection::AsyncList::new(connection, RangeRef::from(..)))
    }

    /// Returns a migration that rewrites the documents of [previous versions](versions), and those with former or missing
    /// fields.
    fn migrate_async<C: AsyncConnection>(connection: &C) -> AsyncMigration<'_, C, Self>
    where
        Self: Sized,
    {
        AsyncMigration::new(connection)
    }

    /// Stores `contents` under its natural id, or the next free one.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`] if the natural id is taken, [`Error::DocumentPush`] if no id can be assigned,
    /// [`Error::UniqueKeyViolation`]; the contents are returned in the error.
    async fn push_async<Cn: AsyncConnection>(
        contents: Self::Contents,
        connection: &Cn,
    ) -> Result<CollectionDocument<Self>, InsertError<Self::Contents>>
    where
        Self: Sized + 'static,
        Self::Contents: 'async_trait,
    {
        match connection.collection::<Self>().push(&contents).await {
            #[cfg(feature = "access")]
            Ok(header) if Self::HAS_VALIDATOR => Ok(read_back::one_async(
                CollectionDocument::new(header, contents),
                connection,
            )
            .await),
            Ok(header) => Ok(CollectionDocument::new(header, contents)),
            Err(error) => Err(InsertError { contents, error }),
        }
    }

    /// Stores all `contents` in one transaction and returns the documents in the same order. In a sharded database, they
    /// go to one shard: [`push_all_non_atomic`](Self::push_all_non_atomic) spreads them.
    ///
    /// # Errors
    ///
    /// As [`push`](Self::push); then none is stored.
    #[strip(Send)]
    async fn push_all_async<
        Contents: IntoIterator<Item = Self::Contents> + Send,
        Cn: AsyncConnection,
    >(
        contents: Contents,
        connection: &Cn,
    ) -> Result<Vec<CollectionDocument<Self>>>
    where
        Self: Sized + 'static,
        Contents::IntoIter: Send,
    {
        let (transaction, contents) = push_all_transaction::<Self>(contents)?;
        let results = connection.apply_transaction(transaction).await?;
        pushed_documents_async(results, contents, connection).await
    }

    /// Stores all `contents` in at most one transaction for each shard, and returns the documents in the same order. It takes
    /// natural ids of any shards, and spreads more than 1,000 other documents evenly. Without shards, it is
    /// [`push_all`](Self::push_all).
    ///
    /// # Errors
    ///
    /// As [`push`](Self::push). The error has the contents of the failed transaction and of those after it. The others are stored.
    #[strip(Send)]
    async fn push_all_non_atomic_async<
        Contents: IntoIterator<Item = Self::Contents> + Send,
        Cn: AsyncConnection,
    >(
        contents: Contents,
        connection: &Cn,
    ) -> Result<Vec<CollectionDocument<Self>>, InsertError<Vec<Self::Contents>>>
    where
        Self: Sized + 'static,
        Contents::IntoIter: Send,
    {
        let contents = Vec::from_iter(contents);
        let mut results = vec![None; contents.len()];
        let pushes = contents
            .iter()
            .map(Operation::push_serialized::<Self>)
            .try_collect_vec();
        let applied = match pushes {
            Ok(pushes) => bulk_insert::apply_async(connection, pushes, &mut results).await,
            Err(error) => Err(error),
        };
        if let Err(error) = applied {
            let rest = contents
                .into_iter()
                .zip(results)
                .filter(|(_, result)| result.is_none());
            return Err(InsertError {
                contents: rest.map(|(contents, _)| contents).collect_vec(),
                error,
            });
        }
        let results = results.into_iter().flatten().collect_vec();
        pushed_documents_async(results, contents, connection)
            .await
            .map_err(|error| InsertError {
                contents: Vec::new(),
                error,
            })
    }

    /// Stores this value under its natural id, or the next free one.
    ///
    /// # Errors
    ///
    /// As [`push`](Self::push).
    async fn push_into_async<Cn: AsyncConnection>(
        self,
        connection: &Cn,
    ) -> Result<CollectionDocument<Self>, InsertError<Self>>
    where
        Self: SerializedCollection<Contents = Self> + Sized + 'static,
    {
        Self::push_async(self, connection).await
    }

    /// Appends the insertion of this value under its natural id, or the next free one, to
    /// `transaction`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` or `key serialization`.
    fn push_in_transaction(&self, transaction: &mut Transaction) -> Result<()>
    where
        Self: SerializedCollection<Contents = Self> + Sized + 'static,
    {
        transaction.push(Operation::push_serialized::<Self>(self)?);
        Ok(())
    }

    /// Stores `contents` under `id`.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`] if the id is taken, [`Error::UniqueKeyViolation`]; the contents are returned in the
    /// error.
    async fn insert_async<PrimaryKey, Cn>(
        id: &PrimaryKey,
        contents: Self::Contents,
        connection: &Cn,
    ) -> Result<CollectionDocument<Self>, InsertError<Self::Contents>>
    where
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + ?Sized,
        Cn: AsyncConnection,
        Self: Sized + 'static,
        Self::Contents: 'async_trait,
    {
        match connection.collection::<Self>().insert(id, &contents).await {
            #[cfg(feature = "access")]
            Ok(header) if Self::HAS_VALIDATOR => Ok(read_back::one_async(
                CollectionDocument::new(header, contents),
                connection,
            )
            .await),
            Ok(header) => Ok(CollectionDocument::new(header, contents)),
            Err(error) => Err(InsertError { contents, error }),
        }
    }

    /// Stores this value under `id`.
    ///
    /// # Errors
    ///
    /// As [`insert`](Self::insert).
    async fn insert_into_async<PrimaryKey, Cn>(
        self,
        id: &PrimaryKey,
        connection: &Cn,
    ) -> Result<CollectionDocument<Self>, InsertError<Self>>
    where
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + ?Sized,
        Cn: AsyncConnection,
        Self: SerializedCollection<Contents = Self> + Sized + 'static,
    {
        Self::insert_async(id, self, connection).await
    }

    /// Appends the insertion of this value under `key` to `transaction`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` or `key serialization`.
    fn insert_in_transaction(
        &self,
        key: &Self::PrimaryKey,
        transaction: &mut Transaction,
    ) -> Result<()>
    where
        Self: SerializedCollection<Contents = Self> + Sized + 'static,
    {
        transaction.push(Operation::insert_serialized::<Self>(Some(key), self)?);
        Ok(())
    }

    /// Stores `contents` under `id`, and replaces any existing document.
    ///
    /// # Errors
    ///
    /// [`Error::UniqueKeyViolation`]; the contents are given back.
    async fn overwrite_async<PrimaryKey, Cn>(
        id: &PrimaryKey,
        contents: Self::Contents,
        connection: &Cn,
    ) -> Result<CollectionDocument<Self>, InsertError<Self::Contents>>
    where
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + ?Sized,
        Cn: AsyncConnection,
        Self: Sized + 'static,
        Self::Contents: 'async_trait,
    {
        let results = match Operation::overwrite_serialized::<Self, PrimaryKey>(id, &contents) {
            Ok(save) => connection.apply_transaction(save.into()).await,
            Err(error) => Err(error),
        };
        let header = results.and_then(connection::updated_header);
        let header = header.and_then(TryInto::try_into);
        match header {
            #[cfg(feature = "access")]
            Ok(header) if Self::HAS_VALIDATOR => Ok(read_back::one_async(
                CollectionDocument::new(header, contents),
                connection,
            )
            .await),
            Ok(header) => Ok(CollectionDocument::new(header, contents)),
            Err(error) => Err(InsertError { contents, error }),
        }
    }

    /// Stores this value under `id`, and replaces any existing document.
    ///
    /// # Errors
    ///
    /// As [`overwrite`](Self::overwrite).
    async fn overwrite_into_async<Cn: AsyncConnection, PrimaryKey>(
        self,
        id: &PrimaryKey,
        connection: &Cn,
    ) -> Result<CollectionDocument<Self>, InsertError<Self>>
    where
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + ?Sized,
        Self: SerializedCollection<Contents = Self> + Sized + 'static,
    {
        Self::overwrite_async(id, self, connection).await
    }

    /// Appends an overwrite of `id` with this value to `transaction`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` or `key serialization`.
    fn overwrite_in_transaction<PrimaryKey>(
        &self,
        id: &PrimaryKey,
        transaction: &mut Transaction,
    ) -> Result<()>
    where
        PrimaryKey: KeyEncoding<Self::PrimaryKey> + ?Sized,
        Self: SerializedCollection<Contents = Self> + Sized + 'static,
    {
        transaction.push(Operation::overwrite_serialized::<Self, PrimaryKey>(
            id, self,
        )?);
        Ok(())
    }
}

impl<T> SerializedCollection for T
where
    T: DefaultSerialization + Serialize + DeserializeOwned,
{
    type Contents = Self;
    type Format = DefaultFormat;

    const GENERATED_ID_FIELD: Option<BorrowId<Self::Contents, Self::PrimaryKey>> =
        <T as DefaultSerialization>::GENERATED_ID_FIELD;

    fn natural_id(contents: &Self::Contents) -> Option<Self::PrimaryKey> {
        T::natural_id(contents)
    }

    fn format() -> Self::Format {
        DefaultFormat
    }
}

/// Fails if the contents have a version after `known`.
fn check_version(data: &[u8], known: u16) -> Result<()> {
    let (version, _) = versions::split(data);
    if version > known {
        let newer = versions::VersionError::newer(version, known);
        return Err(Error::serialization(newer));
    }
    Ok(())
}

#[cold]
fn unreadable(error: &dyn std::fmt::Display) -> Error {
    Error::serialization(format_args!(
        "{error}; if the type has changed, put `#[serde(default)]` on a new field or an \
         `alias` on a renamed one, or list the former type in `previous`. If a newer program wrote \
         it, update this one"
    ))
}

/// The transaction that pushes all of `contents`, and the contents.
fn push_all_transaction<C: SerializedCollection>(
    contents: impl IntoIterator<Item = C::Contents>,
) -> Result<(Transaction, Vec<C::Contents>)> {
    let (mut transaction, contents) = (Transaction::new(), Vec::from_iter(contents));
    for contents in &contents {
        transaction.push(Operation::push_serialized::<C>(contents)?);
    }
    Ok((transaction, contents))
}

/// Joins the results of a transaction of inserts with the inserted contents.
#[twin(optional)]
#[cfg_attr(not(feature = "access"), allow(unused_variables, clippy::unused_async))]
async fn pushed_documents_async<C: SerializedCollection>(
    results: Vec<OperationResult>,
    contents: Vec<C::Contents>,
    connection: &impl AsyncConnection,
) -> Result<Vec<CollectionDocument<C>>> {
    let mut documents = Vec::with_capacity(contents.len());
    for (result, contents) in results.into_iter().zip(contents) {
        if let OperationResult::DocumentUpdated { header, .. } = result {
            let header = header.try_into()?;
            documents.push(CollectionDocument::new(header, contents));
        }
    }
    #[cfg(feature = "access")]
    if C::HAS_VALIDATOR {
        read_back::documents_async(&mut documents, connection).await;
    }
    Ok(documents)
}
