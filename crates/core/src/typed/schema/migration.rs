//! Online migration: rewriting the documents that are not stored as their type writes them, in batches.
//!
//! The database executes each step, in one transaction. A migration is idempotent, and may stop after any step.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

use crate::catalog::other_types::typed_name;
use crate::catalog::versions;
use crate::error::display;
use crate::request::Request;
use crate::request::migration::{MigratedBatch, MigrationStep};
use crate::request::write::{Operation, Transaction};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::schema::SerializedCollection;
use crate::value::document::Header;
use crate::{Error, Result};

/// The maximum number of errors reported.
const ERRORS_MAX: usize = 1_000;

/// The progress of a migration.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Migrated<PrimaryKey> {
    /// The number of documents converted and stored.
    pub converted: u64,
    /// The number that were stored as the type writes them already.
    pub current: u64,
    /// The number left unchanged because they are unreadable: damaged, not convertible, or written by a newer program.
    /// It includes those that would be unreadable as the type writes them.
    pub unreadable: u64,
    /// The ids and errors of the first 1,000 unreadable documents.
    pub errors: Vec<(PrimaryKey, Error)>,
    /// The paths of the stored fields that the type lacks, up to 100 for each shard. They are kept: to erase one, list it in
    /// `#[collection(removed = [..])]`.
    pub unknown_fields: BTreeSet<String>,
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
            unknown_fields: BTreeSet::new(),
        }
    }
}

/// Rewrites the documents of `Cl` that are not stored as the type writes them, from [`SerializedCollection::migrate_async`].
///
/// It converts earlier versions, stores defaults, replaces aliases by the present names, and erases the fields that
/// `#[collection(removed = [..])]` lists. It keeps other unknown fields. After a run without unreadable documents and
/// [unknown fields](Migrated::unknown_fields), the next release may drop the aliases, `removed` and the earlier types, unless an
/// older program has written since.
///
/// The database converts the documents by its own type, and runs no validator. Without `#[derive(Collection)]` or the default
/// format it cannot see names, and only versions are converted. Without the derive, the caller does that by ordinary updates.
///
/// [`run`](Self::run) converts everything. With [`step`](Self::step), a program can report progress and stop early.
#[must_use = "nothing happens before `run` or `step`"]
#[twin(optional)]
pub struct AsyncMigration<'a, Cn, Cl: SerializedCollection> {
    connection: &'a Cn,
    /// `None` after the last step.
    next: Option<MigrationStep>,
    migrated: Migrated<Cl::PrimaryKey>,
    collection: PhantomData<fn() -> Cl>,
}

#[twin(optional)]
impl<'a, Cn: AsyncConnection, Cl: SerializedCollection> AsyncMigration<'a, Cn, Cl> {
    pub(crate) fn new(connection: &'a Cn) -> Self {
        Self {
            connection,
            next: Some(MigrationStep::first(typed_name::<Cl>(), Cl::version())),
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
    /// [`Error::NewerDocument`] if the server has another type than `Cl`. [`Error::PermissionDenied`] without the permissions to
    /// list and update all documents, or under access rules. Any error of writing documents. Earlier steps stay committed.
    pub async fn step(&mut self) -> Result<bool> {
        let Some(step) = self.next.clone() else {
            return Ok(false);
        };
        let response = self
            .connection
            .execute_request(Request::Migrate(Box::new(step)));
        let mut batch = *Box::<MigratedBatch>::try_from(response.await?)?;
        match self.convert_rest(&mut batch).await {
            // The next step repeats the batch.
            Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) => return Ok(true),
            converted => converted?,
        }
        let migrated = &mut self.migrated;
        migrated.converted += batch.converted;
        migrated.current += batch.current;
        migrated.unreadable += batch.errors.len() as u64;
        for (id, error) in batch.errors {
            if let (Ok(id), ..ERRORS_MAX) = (id.deserialize(), migrated.errors.len()) {
                migrated.errors.push((id, error));
            }
        }
        self.next = batch.next;
        if let Some(next) = &self.next {
            let unknown = next.position.unknown_fields.iter().cloned();
            migrated.unknown_fields.extend(unknown);
        }
        Ok(self.next.is_some())
    }

    /// Converts the documents that the database has left, because it has no functions of a type without the derive.
    async fn convert_rest(&self, batch: &mut MigratedBatch) -> Result<()> {
        let left = (batch.errors).extract_if(.., |one| matches!(one.1, Error::Unsupported(_)));
        let ids = left.map(|(id, _)| id).collect_vec();
        if ids.is_empty() {
            return Ok(());
        }
        let (name, mut transaction) = (Cl::collection_name(), Transaction::new());
        let documents = self.connection.get_multiple_from_collection(&ids, &name);
        for document in documents.await? {
            if versions::split(&document.contents).0 == Cl::version() {
                batch.current += 1;
                continue;
            }
            let Header { id, revision } = document.header;
            match Cl::deserialize(&document.contents).and_then(|read| Cl::serialize(&read)) {
                Ok(new) => transaction.push(Operation::save(name.clone(), id, Some(revision), new)),
                Err(error) => {
                    let error = error.context(|| display::unreadable(&name, &id));
                    batch.errors.push((id, error));
                }
            }
        }
        if !transaction.operations.is_empty() {
            batch.converted += transaction.operations.len() as u64;
            self.connection.apply_transaction(transaction).await?;
        }
        Ok(())
    }
}
