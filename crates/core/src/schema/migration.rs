//! Converting the documents of previous versions for good, step by step.
//!
//! A step reads some documents, looks at the versions that they begin with, and writes those that are older than the
//! program in one transaction. It fails if another writer was first; then the same documents are read again. What a
//! document is told by is its version, so a migration may end after any step, and be repeated.

use std::marker::PhantomData;

use bonsaidb_macros::twin;

use crate::Error;
#[cfg(feature = "async")]
use crate::connection::AsyncConnection;
use crate::connection::{Bound, Connection, DamagedDocument, Page, Range, Selection, Sort};
use crate::document::{CollectionDocument, DocumentId, OwnedDocument};
use crate::schema::{SerializedCollection, versions};
use crate::transaction::Transaction;

/// How much one step is to read, so that other writers get through and little is in memory.
const STEP_BYTES: usize = 512 * 1024;
/// How many documents a step reads at most.
const STEP_MAX: u32 = 1_024;
/// How many errors are kept.
const ERRORS_MAX: usize = 1_000;

/// What a migration has done.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Migrated<PrimaryKey> {
    /// How many documents were converted and stored.
    pub converted: u64,
    /// How many were of the present version.
    pub current: u64,
    /// How many could not be read, and were left as they are: damaged ones, and those that a newer program wrote.
    pub unreadable: u64,
    /// Why, and which ones; the first 1,000 of them.
    pub errors: Vec<(PrimaryKey, Error)>,
}

impl<PrimaryKey> Migrated<PrimaryKey> {
    /// Returns how many documents were looked at.
    #[must_use]
    pub const fn documents(&self) -> u64 {
        self.converted + self.current + self.unreadable
    }
}

impl<PrimaryKey> Default for Migrated<PrimaryKey> {
    fn default() -> Self {
        Self {
            converted: 0,
            current: 0,
            unreadable: 0,
            errors: Vec::new(),
        }
    }
}

/// Converts the documents of `Cl` that are of previous versions, from
/// [`SerializedCollection::migrate_async`].
///
/// [`run`](Self::run) does all of it. With [`step`](Self::step), the program sees how far it is, and may stop.
#[must_use = "nothing happens before `run` or `step`"]
#[twin(optional)]
pub struct AsyncMigration<'a, Cn, Cl: SerializedCollection> {
    connection: &'a Cn,
    /// The first document of the next step.
    next: Bound<DocumentId>,
    /// How many documents the next step reads at most. Fewer are less likely to meet another writer.
    limit: u32,
    migrated: Migrated<Cl::PrimaryKey>,
    collection: PhantomData<fn() -> Cl>,
}

#[twin(optional)]
impl<'a, Cn: AsyncConnection, Cl: SerializedCollection> AsyncMigration<'a, Cn, Cl> {
    pub(crate) fn new(connection: &'a Cn) -> Self {
        Self {
            connection,
            next: Bound::Unbounded,
            limit: STEP_MAX,
            migrated: Migrated::default(),
            collection: PhantomData,
        }
    }

    /// Returns what was done so far.
    pub const fn migrated(&self) -> &Migrated<Cl::PrimaryKey> {
        &self.migrated
    }

    /// Converts all documents.
    ///
    /// # Errors
    ///
    /// As [`step`](Self::step).
    pub async fn run(mut self) -> Result<Migrated<Cl::PrimaryKey>, Error> {
        while self.step().await? {}
        Ok(self.migrated)
    }

    /// Looks at the next documents, and converts those that need it in one transaction. Returns false behind the last
    /// document.
    ///
    /// # Errors
    ///
    /// Whatever reading and writing documents fails with. What was done by the steps before stays.
    pub async fn step(&mut self) -> Result<bool, Error> {
        let ids = Range {
            start: self.next.clone(),
            end: Bound::Unbounded,
        };
        let Page {
            documents, damaged, ..
        } = self.read(ids).await?;
        let ids = documents.last().map(|document| &document.header.id);
        let Some(last) = ids.max(damaged.last().map(|damaged| &damaged.id)) else {
            return Ok(false);
        };
        let next = Bound::Excluded(last.clone());
        let mut outcome = Outcome::<Cl>::default();
        for document in &documents {
            outcome.add(document)?;
        }
        for DamagedDocument { id, error, .. } in damaged {
            outcome.add_unreadable(&id, error);
        }
        let shards = self.connection.count_shards().await?;
        for transaction in outcome.transaction.split_by_shard(shards) {
            let written = self.connection.apply_transaction(transaction).await;
            if let Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) = written {
                self.limit = self.limit.div_ceil(4);
                return Ok(true);
            }
            written?;
        }
        self.next = next;
        self.limit = STEP_MAX.min(2 * self.limit);
        self.migrated.add(outcome.migrated);
        Ok(true)
    }

    /// Returns the first of the documents, as many as one step may have.
    async fn read(&self, ids: Range<DocumentId>) -> Result<Page, Error> {
        let selection = Selection::Documents {
            collection: Cl::collection_name(),
            ids,
            order: Sort::Ascending,
            limit: Some(self.limit),
            with_contents: true,
        };
        let mut pages = self.connection.read_in_pages(selection).await?;
        let (mut read, mut bytes) = (Page::default(), 0);
        while bytes < STEP_BYTES
            && let Some(page) = pages.next_page().await?
        {
            let lengths = page.documents.iter();
            bytes += lengths
                .map(|document| document.contents.len())
                .sum::<usize>();
            read.documents.extend(page.documents);
            read.damaged.extend(page.damaged);
        }
        Ok(read)
    }
}

/// What one step comes to, once its transaction is applied.
struct Outcome<Cl: SerializedCollection> {
    transaction: Transaction,
    migrated: Migrated<Cl::PrimaryKey>,
}

impl<Cl: SerializedCollection> Default for Outcome<Cl> {
    fn default() -> Self {
        Self {
            transaction: Transaction::new(),
            migrated: Migrated::default(),
        }
    }
}

impl<Cl: SerializedCollection> Outcome<Cl> {
    fn add(&mut self, document: &OwnedDocument) -> Result<(), Error> {
        let (version, _) = versions::split(&document.contents);
        if version == Cl::version() {
            self.migrated.current += 1;
            return Ok(());
        }
        match CollectionDocument::<Cl>::try_from(document) {
            Ok(document) => {
                document.update_in_transaction(&mut self.transaction)?;
                self.migrated.converted += 1;
            }
            Err(error) => self.add_unreadable(&document.header.id, error),
        }
        Ok(())
    }

    fn add_unreadable(&mut self, id: &DocumentId, error: Error) {
        self.migrated.unreadable += 1;
        if let Ok(id) = id.deserialize::<Cl::PrimaryKey>() {
            self.migrated.errors.push((id, error));
        }
    }
}

impl<PrimaryKey> Migrated<PrimaryKey> {
    fn add(&mut self, step: Self) {
        self.converted += step.converted;
        self.current += step.current;
        self.unreadable += step.unreadable;
        let room = ERRORS_MAX.saturating_sub(self.errors.len());
        self.errors.extend(step.errors.into_iter().take(room));
    }
}
