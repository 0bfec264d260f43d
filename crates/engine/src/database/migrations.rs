//! The start of migrations: the steps that a caller asks for, and the [fills](crate::documents::Fill) that are due.
//!
//! An unreplicated database fills while it opens. In a cluster the leader fills in the background, and the requests that need the
//! collection are retried meanwhile.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::migration::{MigratedBatch, MigrationStep};
use bonsaidb_core::internal::value::types::{DocumentType, compare};
use bonsaidb_core::schema::{Name, ViewName};
use bonsaidb_core::{self as core, NewerDocument};

use super::Engine;
use crate::Result;
use crate::documents::{Collection, Fill};
use crate::progress::IndexingProgress;
use crate::sync::lock;
use crate::write::{MigrationKind, is_refused_rewrite};

/// The name under which a fill reports its progress, in place of a view's.
const PROGRESS_NAME: &str = "_fill";

impl Engine {
    /// Executes one step of a migration, on the node that takes writes. The caller must have the type of this program.
    pub fn migrate(
        &self,
        step: MigrationStep,
        caller: Option<&CallerTypes>,
    ) -> Result<MigratedBatch> {
        let own = &self.stored_collection(&step.collection)?.document_type;
        let is_same = |ty: &Arc<DocumentType>| {
            ty.removed == own.removed && compare(&ty.contents, &own.contents).is_empty()
        };
        let theirs = caller.and_then(|caller| caller.collections.get(&step.collection));
        if step.version != own.version || !theirs.is_none_or(is_same) {
            let reason = format!(
                "`migrate` rewrites `{}` by the type of the program that has the database, and \
                 this program has another one: update the older of the two (in a cluster, on \
                 every node)",
                step.collection
            );
            return Err(core::Error::NewerDocument(Box::new(NewerDocument {
                collection: step.collection,
                id: None,
                stored_version: own.version,
                known_version: step.version,
                unknown_fields: Vec::new(),
                reason: Some(reason),
            }))
            .into());
        }
        self.collection(&step.collection)?;
        self.writer.migrate(step, MigrationKind::Requested)
    }

    fn fills(&self) -> impl Iterator<Item = (&Collection, &Fill)> {
        let collections = self.collections.values();
        collections.filter_map(|collection| Some((collection, collection.fill.as_deref()?)))
    }

    /// Runs the fills that are due. A failure closes only its collection, since a program must be able to free a full disk.
    pub(super) fn fill_at_opening(&self) {
        for (collection, fill) in self.fills() {
            let _ = self.fill_if_due(collection, fill); // Each use of the collection reports it.
        }
    }

    /// Runs the fills that are due on a leader, or waits for them. Then it starts the work that they have held back.
    pub fn fill_as_leader(&self) -> Result<()> {
        let mut outcome = Ok(());
        for (collection, fill) in self.fills() {
            match self.fill_if_due(collection, fill) {
                Ok(true) => {
                    self.housekeeper.start();
                    self.writer.expiry_alarm.request(Duration::ZERO);
                }
                filled => outcome = outcome.and(filled.map(drop)),
            }
        }
        outcome
    }

    /// Starts the fills of a new leader.
    pub(super) fn start_fills(&self) {
        let is_due = |(collection, fill): (_, &Fill)| {
            fill.due(collection, &self.store)
                .is_ok_and(|field| field.is_some())
        };
        if self.fills().any(is_due) {
            let engine = lock(&self.current).clone();
            self.options.jobs.spawn_long(Instant::now(), move || {
                if let Some(engine) = engine.upgrade() {
                    let _ = engine.fill_as_leader(); // It is logged.
                }
            });
        }
    }

    /// Returns whether a fill was due. It logs a failure, and keeps it for the uses of the collection.
    fn fill_if_due(&self, collection: &Collection, fill: &Fill) -> Result<bool> {
        let name = &collection.name;
        let filled = self.run_fill(collection, fill).map_err(|error| {
            core::Error::from(error).context(|| format!("storing the new defaults of `{name}`"))
        });
        *lock(&fill.failure) = filled.as_ref().err().cloned();
        if let (Err(error), Ok(())) = (&filled, self.check_open()) {
            tracing::error!(
                db.namespace = self.name,
                db.collection.name = %name,
                %error,
                "storing the new defaults failed: the collection is unusable until that succeeds"
            );
        }
        Ok(filled?)
    }

    /// A fill that was interrupted begins again, and passes the documents that it has filled.
    fn run_fill(&self, collection: &Collection, fill: &Fill) -> Result<bool> {
        let mut reporter = self.options.progress.reporter();
        let _flight = self.fill_flight.begin(); // It ends before the reporter does.
        let Some(field) = fill.due(collection, &self.store)? else {
            return Ok(false);
        };
        let (name, version) = (&collection.name, collection.document_type.version);
        let (mut next, mut documents) = (Some(MigrationStep::first(name.clone(), version)), 0);
        let kind = if field.is_id {
            MigrationKind::IdFill
        } else {
            MigrationKind::Fill
        };
        while let Some(step) = next {
            self.check_open()?;
            let batch = self.writer.migrate(step, kind)?;
            documents += batch.converted + batch.current + batch.errors.len() as u64;
            // Such a document is readable, and would show another value at each read.
            let mut errors = batch.errors.iter().map(|(_, error)| error);
            if let Some(error) = errors.find(|error| is_refused_rewrite(error)) {
                return Err(error.clone().into());
            }
            if let Some((_, error)) = batch.errors.first() {
                if let Some(id) = &collection.generated_id {
                    id.note_unreadable();
                }
                tracing::warn!(
                    db.namespace = self.name,
                    count = batch.errors.len(),
                    %error,
                    "unreadable documents get no new defaults"
                );
            }
            next = batch.next;
            let is_complete = next.is_none();
            tracing::info!(
                db.namespace = self.name,
                db.collection.name = %name,
                field = field.path,
                documents,
                is_complete,
                "storing new defaults"
            );
            reporter.report(IndexingProgress {
                database: self.name.clone(),
                view: ViewName {
                    collection: name.clone(),
                    name: Name::new(PROGRESS_NAME),
                },
                documents,
                is_complete,
            });
        }
        Ok(true)
    }
}
