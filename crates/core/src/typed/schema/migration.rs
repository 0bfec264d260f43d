//! Online migration: rewriting documents of previous versions, in batches.
//!
//! A step reads a batch and rewrites its outdated documents in one transaction. On a conflict, it reads them again.
//! Each document carries its version, so a migration is idempotent and may stop after any step.

use std::marker::PhantomData;

use bonsaidb_macros::twin;

use crate::catalog::versions;
use crate::request::page::{DamagedDocument, Page, Selection};
use crate::request::write::Transaction;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::{Bound, Connection, Range, Sort};
use crate::typed::document::{CollectionDocument, DocumentId};
use crate::typed::schema::SerializedCollection;
use crate::{Error, Result};

/// The target size of a batch, which bounds memory and the delay for other writers.
const STEP_BYTES: usize = 512 * 1024;
/// The maximum number of documents in a batch.
const STEP_MAX: u32 = 1_024;
/// The maximum number of errors reported.
const ERRORS_MAX: usize = 1_000;

/// The progress of a migration.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Migrated<PrimaryKey> {
    /// The number of documents converted and stored.
    pub converted: u64,
    /// The number that already had the current version.
    pub current: u64,
    /// The number left unchanged because they are unreadable: damaged, or written by a newer program.
    pub unreadable: u64,
    /// The ids and errors of the first 1,000 unreadable documents.
    pub errors: Vec<(PrimaryKey, Error)>,
}

impl<PrimaryKey> Migrated<PrimaryKey> {
    /// Returns the number of documents examined.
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
/// [`run`](Self::run) converts everything. With [`step`](Self::step), a program can report progress and stop early.
#[must_use = "nothing happens before `run` or `step`"]
#[twin(optional)]
pub struct AsyncMigration<'a, Cn, Cl: SerializedCollection> {
    connection: &'a Cn,
    /// The first document of the next step.
    next: Bound<DocumentId>,
    /// The size of the next batch, in documents. Smaller batches conflict less often.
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

    /// Returns the progress so far.
    pub const fn migrated(&self) -> &Migrated<Cl::PrimaryKey> {
        &self.migrated
    }

    /// Converts all documents.
    ///
    /// # Errors
    ///
    /// As [`step`](Self::step).
    pub async fn run(mut self) -> Result<Migrated<Cl::PrimaryKey>> {
        while self.step().await? {}
        Ok(self.migrated)
    }

    /// Converts the next batch in one transaction. Returns false after the last document.
    ///
    /// # Errors
    ///
    /// Any error of reading or writing documents. Earlier steps stay committed.
    pub async fn step(&mut self) -> Result<bool> {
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
        let (mut step, mut transaction) = (Migrated::default(), Transaction::new());
        for document in &documents {
            if versions::split(&document.contents).0 == Cl::version() {
                step.current += 1;
                continue;
            }
            match CollectionDocument::<Cl>::try_from(document) {
                Ok(document) => {
                    document.update_in_transaction(&mut transaction)?;
                    step.converted += 1;
                }
                Err(error) => step.add_unreadable(document.header.id.deserialize().ok(), error),
            }
        }
        for DamagedDocument { id, error, .. } in damaged {
            step.add_unreadable(id.deserialize().ok(), error);
        }
        let shards = self.connection.count_shards().await?;
        for transaction in transaction.split_by_shard(shards) {
            let written = self.connection.apply_transaction(transaction).await;
            if let Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) = written {
                self.limit = self.limit.div_ceil(4);
                return Ok(true);
            }
            written?;
        }
        self.next = next;
        self.limit = STEP_MAX.min(2 * self.limit);
        self.migrated.add(step);
        Ok(true)
    }

    /// Reads the next batch.
    async fn read(&self, ids: Range<DocumentId>) -> Result<Page> {
        let (collection, limit) = (Cl::collection_name(), Some(self.limit));
        let selection = Selection::documents(&collection, ids, Sort::Ascending, limit, true);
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

impl<PrimaryKey> Migrated<PrimaryKey> {
    fn add(&mut self, step: Self) {
        self.converted += step.converted;
        self.current += step.current;
        self.unreadable += step.unreadable;
        let capacity = ERRORS_MAX.saturating_sub(self.errors.len());
        self.errors.extend(step.errors.into_iter().take(capacity));
    }

    fn add_unreadable(&mut self, id: Option<PrimaryKey>, error: Error) {
        self.unreadable += 1;
        self.errors.extend(id.map(|id| (id, error)));
    }
}
