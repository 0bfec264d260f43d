//! The upsert builder: finds a document by its unique name, then updates or inserts it, with retries on conflicts.

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use crate::typed::awaitable::{Running, awaitable};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::document::CollectionDocument;
use crate::typed::schema::{NamedCollection, NamedReference, SerializedCollection};
use crate::{Error, Result};

/// The contents to insert when nothing is found.
pub trait EntryInsert<Col: SerializedCollection>: Send + Unpin {
    /// Returns the contents.
    fn call(self) -> Col::Contents;
}

impl<F, Col> EntryInsert<Col> for F
where
    F: FnOnce() -> Col::Contents + Send + Unpin,
    Col: SerializedCollection,
{
    fn call(self) -> Col::Contents {
        self()
    }
}

impl<Col: SerializedCollection> EntryInsert<Col> for () {
    fn call(self) -> Col::Contents {
        unreachable!("an entry without insert callback never inserts")
    }
}

/// The update to apply to an existing document.
pub trait EntryUpdate<Col: SerializedCollection>: Send + Unpin {
    /// Changes the contents.
    fn update(&mut self, doc: &mut Col::Contents);
}

impl<F, Col> EntryUpdate<Col> for F
where
    F: FnMut(&mut Col::Contents) + Send + Unpin,
    Col: NamedCollection + SerializedCollection,
{
    fn update(&mut self, doc: &mut Col::Contents) {
        self(doc);
    }
}

impl<Col: SerializedCollection> EntryUpdate<Col> for () {
    fn update(&mut self, _doc: &mut Col::Contents) {}
}

/// Finds a document and updates it, or inserts it; from
/// [`NamedCollection::entry_async`].
///
/// Without an update callback, an existing document is returned unchanged. Without an insert callback, a missing one
/// yields `None`.
#[must_use]
#[twin(optional)]
pub struct AsyncEntry<'a, 'name, Connection, Col, EI, EU>
where
    Col: NamedCollection + SerializedCollection,
    EI: EntryInsert<Col>,
    EU: EntryUpdate<Col>,
{
    name: Option<NamedReference<'name, Col::PrimaryKey>>,
    connection: &'a Connection,
    insert: Option<EI>,
    update: Option<EU>,
    retry_limit: usize,
    #[only(async)]
    running: Running<'a, Option<CollectionDocument<Col>>>,
}

#[twin(optional)]
impl<'a, 'name, Cn, Col> AsyncEntry<'a, 'name, Cn, Col, (), ()>
where
    Col: NamedCollection + SerializedCollection,
{
    pub(crate) const fn new(
        name: NamedReference<'name, Col::PrimaryKey>,
        connection: &'a Cn,
    ) -> Self {
        Self {
            name: Some(name),
            connection,
            insert: None,
            update: None,
            retry_limit: 0,
            #[only(async)]
            running: None,
        }
    }
}

#[twin(optional)]
impl<'a, 'name, Cn, Col, EI, EU> AsyncEntry<'a, 'name, Cn, Col, EI, EU>
where
    Cn: AsyncConnection,
    Col: NamedCollection + SerializedCollection + 'static,
    EI: EntryInsert<Col> + 'a,
    EU: EntryUpdate<Col> + 'a,
    'name: 'a,
{
    /// Inserts the result of `cb` if the document is missing.
    pub fn or_insert_with<F: EntryInsert<Col> + 'a + Unpin>(
        self,
        cb: F,
    ) -> AsyncEntry<'a, 'name, Cn, Col, F, EU> {
        AsyncEntry {
            name: self.name,
            connection: self.connection,
            insert: Some(cb),
            update: self.update,
            retry_limit: self.retry_limit,
            #[only(async)]
            running: None,
        }
    }

    /// Updates an existing document with `cb`.
    pub fn update_with<F: EntryUpdate<Col> + 'a + Unpin>(
        self,
        cb: F,
    ) -> AsyncEntry<'a, 'name, Cn, Col, EI, F> {
        AsyncEntry {
            name: self.name,
            connection: self.connection,
            insert: self.insert,
            update: Some(cb),
            retry_limit: self.retry_limit,
            #[only(async)]
            running: None,
        }
    }

    /// Sets the number of retries after an update conflict. The default is 0.
    pub const fn retry_limit(mut self, attempts: usize) -> Self {
        self.retry_limit = attempts;
        self
    }

    /// Finds, updates or inserts.
    /// @async Awaiting the entry does the same.
    ///
    /// # Errors
    ///
    /// The errors of loading, updating and pushing a document.
    pub async fn execute(mut self) -> Result<Option<CollectionDocument<Col>>> {
        let Some(name) = self.name.take() else {
            return Ok(None);
        };
        let Some(mut document) = Col::load_async(name, self.connection).await? else {
            return match self.insert {
                Some(insert) => Ok(Some(Col::push_async(insert.call(), self.connection).await?)),
                None => Ok(None),
            };
        };
        while let Some(update) = &mut self.update {
            update.update(&mut document.contents);
            match document.update_async(self.connection).await {
                Ok(()) => break,
                Err(Error::DocumentConflict(..)) if self.retry_limit > 0 => self.retry_limit -= 1,
                Err(error) => return Err(error),
            }
            match Col::get_async(&document.header.id, self.connection).await? {
                Some(reloaded) => document = reloaded,
                None => return Ok(None),
            }
        }
        Ok(Some(document))
    }
}

#[cfg(feature = "async")]
awaitable! {
    impl ['a, 'name, Cn, Col, EI, EU] for AsyncEntry<'a, 'name, Cn, Col, EI, EU>
        => Option<CollectionDocument<Col>>,
    |entry| Self {
        name: entry.name.take(),
        insert: entry.insert.take(),
        update: entry.update.take(),
        running: None,
        ..*entry
    }, execute
    where
        Cn: AsyncConnection,
        Col: NamedCollection + SerializedCollection + 'static,
        Col::PrimaryKey: Unpin,
        EI: EntryInsert<Col> + 'a,
        EU: EntryUpdate<Col> + 'a,
        'name: 'a,
}
