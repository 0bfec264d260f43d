//! The part of a transaction that writes one collection: inserts, updates and deletions with their index updates,
//! change log rows and id assignment.
//!
//! It reads the latest admitted state, and adds the rows that its results depend on to the read set.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::sync::Arc;

use arc_bytes::serde::CowBytes;
use bonsaidb_core::arc_bytes;
use bonsaidb_core::document::{BorrowedDocument, DocumentId, Header, Revision};
use bonsaidb_core::internal::expr::evaluate::ChangedFields;
use bonsaidb_core::internal::request::write::reads::Before;
use bonsaidb_core::internal::value::types::DocumentType;
use bonsaidb_core::transaction::{Command, OperationResult};
use bonsaidb_pot::Dictionary;
use bonsaidb_store::{Plan, Read, Snapshot};

use super::Writer;
use super::charges::{Charges, Payer};
use super::constraints::{Constraints, Deferred};
use super::revisions::next_revision;
use crate::changeset::Changeset;
use crate::context::Context;
use crate::documents::IdAssigner;
use crate::documents::change_log::{ChangeList, LoggedChange};
use crate::documents::{Collection, expiry_default, overflow, packed};
use crate::views::{DocumentWrite, EagerUpdates, ViewIndex};
use crate::{Error, Result};

/// The origin of the contents that are being stored.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// The program's own type has rewritten them, outside of any command.
    Rewrite,
    /// A command that the writer's type may have serialized.
    Writer,
    /// A command that replaces a document with raw bytes.
    Raw,
}

/// The part of a transaction that is on one collection.
pub(super) struct CollectionPlanner<'a> {
    pub context: &'a Context,
    pub collection: &'a Collection,
    /// The type that has serialized the contents of the operations, if it is known.
    pub writer: Option<&'a Arc<DocumentType>>,
    /// Whether the documents come from a backup, whose types are held in place of the writer.
    pub is_restore: bool,
    /// Whether the revisions in the operations were validated as the reads of a closure. Only this plan can have changed them since.
    pub is_validated: bool,
    /// The document that the next command replaces, as the closure has read it.
    pub before: Before,
    pub source: Source,
    /// Whether this attempt has held the program's own type, and the writer.
    has_held: [bool; 2],
    /// Whether the contents of the operations may lack a computed default, once that is known.
    pub lacks_defaults: OnceCell<bool>,
    /// Set if the result of a typed whole write must be checked to decode. Before its merge, it may lack a required field.
    pub checker: Option<&'a Writer>,
    pub eager: EagerUpdates<'a>,
    pub ids: IdAssigner,
    pub payer: Option<Payer<'a>>,
    pub charges: Option<Box<Charges>>,
    /// Set if the collection has expiry or foreign keys.
    pub deferred: Option<Box<Deferred<'a>>>,
    changes: ChangeList,
    /// The number of changes that this attempt adds to the change log.
    logged: u64,
    /// The field names, if this plan has needed more than are cached.
    names: Option<Dictionary>,
    /// The before-images, if history is enabled.
    pub before_images: Option<Changeset>,
}

impl<'a> CollectionPlanner<'a> {
    pub fn new(
        context: &'a Context,
        collection: &'a Collection,
        writer: Option<&'a Arc<DocumentType>>,
        eager: &'a [Arc<ViewIndex>],
        constraints: Option<&'a Constraints>,
    ) -> Self {
        Self {
            context,
            collection,
            writer,
            is_restore: false,
            is_validated: false,
            before: Before::Unknown,
            source: Source::Rewrite,
            has_held: [false; 2],
            lacks_defaults: OnceCell::new(),
            checker: None,
            eager: EagerUpdates::new(eager),
            ids: IdAssigner::default(),
            payer: None,
            charges: None,
            deferred: constraints.map(|constraints| Box::new(Deferred::new(constraints))),
            changes: ChangeList::default(),
            logged: 0,
            names: None,
            before_images: context
                .transaction_log
                .history
                .map(|_| Changeset::default()),
        }
    }

    /// Starts another attempt.
    pub fn begin(&mut self) {
        self.ids.rewind();
        self.changes.clear();
        self.logged = 0;
        self.charges = None;
        self.names = None;
        self.has_held = [false; 2];
        self.eager.clear();
        if let Some(deferred) = &mut self.deferred {
            **deferred = Deferred::new(deferred.constraints);
        }
        if let Some(before_images) = &mut self.before_images {
            before_images.clear();
        }
    }

    /// Plans the unique views, id counters and change log, after the last operation.
    pub fn finish(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        self.eager.finish(plan, self.context, self.is_restore)?;
        self.ids.finish(plan, self.collection);
        self.changes
            .append_to(plan, self.collection.changes, self.collection.replaced);
        Ok(())
    }

    /// Plans one operation. `revision` is the revision that its contents would have in a new document.
    pub fn plan(
        &mut self,
        plan: &mut Plan<'_>,
        command: &Command,
        revision: Option<Revision>,
    ) -> Result<OperationResult> {
        self.source = match command {
            Command::Update { .. } | Command::Overwrite { .. } => Source::Raw,
            _ => Source::Writer,
        };
        let result = match self.plan_blind(plan, command, revision) {
            Ok(None) => self.plan_command(plan, command, revision),
            Ok(Some(result)) => Ok(result),
            Err(error) => Err(error),
        };
        self.source = Source::Rewrite;
        result
    }

    #[inline]
    fn plan_command(
        &mut self,
        plan: &mut Plan<'_>,
        command: &Command,
        revision: Option<Revision>,
    ) -> Result<OperationResult> {
        let first = || revision.ok_or(Error::InternalCommunication);
        match command {
            Command::Insert { id, contents } => {
                let id = match id {
                    Some(id) => id.clone(),
                    None => self.next_id(plan)?,
                };
                match self.read_row(plan, &id)? {
                    Some(stored) => Err(self.conflict(plan, id, &stored)?),
                    None => self.insert(plan, id, first()?, contents),
                }
            }
            Command::Update { header, contents } => {
                let stored = self.read_existing(plan, &header.id)?;
                self.check_revision(plan, &header.id, &stored, &header.revision)?;
                self.check_expiry(contents)?;
                let (id, found) = (header.id.clone(), header.revision);
                self.replace_revision(plan, id, &stored, found, first()?, contents)
            }
            Command::Overwrite { id, contents } => match self.read_row(plan, id)? {
                Some(stored) => {
                    self.check_expiry(contents)?;
                    self.replace(plan, id.clone(), &stored, first()?, contents)
                }
                None => self.insert(plan, id.clone(), first()?, contents),
            },
            Command::Save {
                id,
                revision,
                contents,
                is_relayed,
            } => self.save(plan, id, revision.as_ref(), first()?, contents, *is_relayed),
            Command::Delete { header } => {
                let stored = self.read_existing(plan, &header.id)?;
                self.check_revision(plan, &header.id, &stored, &header.revision)?;
                self.delete(plan, &header.id, &stored)?;
                Ok(OperationResult::DocumentDeleted {
                    collection: self.collection.name.clone(),
                    id: header.id.clone(),
                })
            }
            Command::Check { id, revision } => {
                let stored = self.read_existing(plan, id)?;
                if let Some(revision) = revision {
                    self.check_revision(plan, id, &stored, revision)?;
                }
                Ok(OperationResult::Success)
            }
            // The transaction plans them.
            Command::Modify(_) | Command::Upsert(_) => Err(Error::InternalCommunication),
        }
    }

    /// Assigns the id of a new document.
    #[inline]
    pub fn next_id(&mut self, plan: &mut Plan<'_>) -> Result<DocumentId> {
        self.ids.next(
            plan,
            self.collection,
            self.context.id_share(self.collection),
        )
    }

    /// Returns the eager views that a write may read or change.
    #[inline]
    pub fn affected_views(&self) -> &'a [Arc<ViewIndex>] {
        self.deferred.as_ref().map_or(self.eager.views, |deferred| {
            &deferred.constraints.affected_views
        })
    }

    /// Raises the id counter as if `id` had been inserted.
    #[cold]
    pub fn raise_id_counter(&mut self, plan: &mut Plan<'_>, id: &DocumentId) -> Result<()> {
        if self.collection.ids.is_sequential(id) {
            self.ids.record_insert(plan, self.collection, id)?;
        }
        Ok(())
    }

    /// Deletes a document, which must be unchanged since `snapshot`. Returns whether the snapshot has it.
    pub fn delete_as_of(
        &mut self,
        plan: &mut Plan<'_>,
        snapshot: &Snapshot,
        id: &DocumentId,
    ) -> Result<bool> {
        let Some(seen) = snapshot.get(self.collection.documents, id)? else {
            return Ok(false);
        };
        if self.is_expired(plan, id)? {
            return Ok(false);
        }
        let stored = self.read_existing(plan, id)?;
        self.check_revision(
            plan,
            id,
            &stored,
            &packed::revision(snapshot, &self.collection.packing, &seen, id)?,
        )?;
        self.delete(plan, id, &stored)?;
        Ok(true)
    }

    /// Deletes a document, given its guarded row.
    pub fn delete(&mut self, plan: &mut Plan<'_>, id: &DocumentId, stored: &[u8]) -> Result<()> {
        self.record_before_image(plan, id, Some(stored))?;
        plan.delete(self.collection.documents, id.to_vec());
        self.refund(id, stored)?;
        let before = packed::overflow_length(stored, id)?;
        overflow::replace(
            plan,
            self.collection.packing.overflow,
            id,
            before,
            Vec::new(),
        );
        let (stored, fields) = (Some(stored), ChangedFields::ALL);
        self.record_change(id, stored, fields);
        let write = DocumentWrite {
            id,
            stored,
            document: None,
            fields,
        };
        self.index(plan, &write)
    }

    /// Updates the eager indexes.
    #[inline]
    fn index(&mut self, plan: &mut Plan<'_>, write: &DocumentWrite<'_>) -> Result<()> {
        let (context, collection) = (self.context, self.collection);
        match &mut self.deferred {
            Some(deferred) => deferred.index(plan, &mut self.eager, context, collection, write),
            None => self
                .eager
                .plan(plan, context, collection, write, &mut |_, _, _| Ok(())),
        }
    }

    /// Stores a typed value, merged with the stored document.
    fn save(
        &mut self,
        plan: &mut Plan<'_>,
        id: &DocumentId,
        expected: Option<&Revision>,
        first: Revision,
        contents: &[u8],
        is_relayed: bool,
    ) -> Result<OperationResult> {
        let stored = self.read_replaced(plan, id, expected)?;
        let contents = self.keep_whole(plan, id, stored.as_deref(), contents)?;
        if let Some(row) = stored.as_ref().filter(|_| is_relayed) {
            self.check_relayed(plan, id, row, &contents)?;
        }
        let first = match &contents {
            Cow::Borrowed(_) => first,
            Cow::Owned(merged) => Revision::new(merged),
        };
        let id = id.clone();
        match (stored, expected) {
            (Some(row), Some(found)) => {
                self.replace_revision(plan, id, &row, *found, first, &contents)
            }
            (Some(row), None) => self.replace(plan, id, &row, first, &contents),
            (None, _) => self.insert(plan, id, first, &contents),
        }
    }

    /// Stores a new document.
    pub(super) fn insert(
        &mut self,
        plan: &mut Plan<'_>,
        id: DocumentId,
        first: Revision,
        contents: &[u8],
    ) -> Result<OperationResult> {
        self.check_expiry(contents)?;
        let with_id = self.with_id(plan, &id, contents)?;
        let first = with_id
            .as_deref()
            .map_or(first, |own| Revision::with_id(first.id, own));
        let contents = with_id.as_deref().unwrap_or(contents);
        self.ids.record_insert(plan, self.collection, &id)?;
        self.record_before_image(plan, &id, None)?;
        self.store(plan, id, first, contents, None)
    }

    /// Fails if new contents would expire at once, by the default of their field.
    #[inline]
    fn check_expiry(&self, contents: &[u8]) -> Result<()> {
        if !self.collection.has_expired_default || self.is_restore {
            return Ok(());
        }
        let definition = self.context.schematic.collection(&self.collection.name)?;
        expiry_default::check(definition, self.writer.map(Arc::as_ref), contents)
    }

    /// Replaces a document, unless its contents are identical and intact.
    pub fn replace(
        &mut self,
        plan: &mut Plan<'_>,
        id: DocumentId,
        stored: &[u8],
        first: Revision,
        contents: &[u8],
    ) -> Result<OperationResult> {
        let found = packed::revision(plan, &self.collection.packing, stored, &id)?;
        self.replace_revision(plan, id, stored, found, first, contents)
    }

    /// Like [`replace`](Self::replace), given the stored revision, which costs a hash of the document.
    fn replace_revision(
        &mut self,
        plan: &mut Plan<'_>,
        id: DocumentId,
        stored: &[u8],
        found: Revision,
        first: Revision,
        contents: &[u8],
    ) -> Result<OperationResult> {
        let before = packed::overflow_length(stored, &id)?;
        let mut with_id = None;
        if self.collection.generated_id.is_some() && found.sha256 != first.sha256 {
            self.check_replacement(plan, &id, stored, contents)?;
            with_id = self.with_id(plan, &id, contents)?;
        }
        let first = with_id.as_deref().map_or(first, Revision::new);
        let contents = with_id.as_deref().unwrap_or(contents);
        if found.sha256 == first.sha256
            && overflow::is_intact(plan, self.collection.packing.overflow, &id, before)?
        {
            return Ok(self.updated(Header {
                id,
                revision: found,
            }));
        }
        self.check_replacement(plan, &id, stored, contents)?;
        let revision = next_revision(&id, found, first)?;
        self.record_before_image(plan, &id, Some(stored))?;
        self.store(plan, id, revision, contents, Some(stored))
    }

    /// Stores a document over the row `stored`.
    pub(super) fn store(
        &mut self,
        plan: &mut Plan<'_>,
        id: DocumentId,
        revision: Revision,
        contents: &[u8],
        stored: Option<&[u8]>,
    ) -> Result<OperationResult> {
        if self.collection.has_hidden_names && !self.is_restore {
            self.check_names(plan, &id, contents, stored)?;
        }
        self.hold_type(plan)?;
        let filled = match &self.collection.fill {
            Some(fill) if self.source != Source::Rewrite => {
                self.fill_foreign(plan, fill, contents)?
            }
            _ => None,
        };
        let (revision, contents) = match &filled {
            Some(filled) => (Revision::with_id(revision.id, filled), &filled[..]),
            None => (revision, contents),
        };
        let before = stored.map_or(Ok(0), |stored| packed::overflow_length(stored, &id))?;
        let packing = &self.collection.packing;
        let is_short = contents.len() <= overflow::INLINE_BYTES_MAX;
        let (mut inline, pieces) = match is_short.then(|| {
            packing
                .names
                .strip(&self.context.store, plan, &mut self.names, contents)
        }) {
            Some(Some(stripped)) => (
                packed::pack_stripped(packing, revision, contents.len(), &stripped),
                Vec::new(),
            ),
            _ => packed::pack(packing, revision, contents),
        };
        let is_indexed = self.collection.has_lazy_views || !self.eager.views.is_empty();
        let fields = stored
            .filter(|_| is_indexed)
            .map_or(ChangedFields::ALL, |stored| {
                self.collection.changed_fields(stored, &inline)
            });
        if self.payer.is_some() || stored.and_then(packed::payer).is_some() {
            self.charge(&id, contents.len(), &mut inline, stored)?;
        }
        plan.put_value(self.collection.documents, &id, inline);
        overflow::replace(plan, packing.overflow, &id, before, pieces);
        self.record_change(&id, stored, fields);
        let header = Header { id, revision };
        if !self.eager.views.is_empty() {
            let document = BorrowedDocument {
                header: header.clone(),
                contents: CowBytes::from(contents),
            };
            let write = DocumentWrite {
                id: &header.id,
                stored,
                document: Some(&document),
                fields,
            };
            self.index(plan, &write)?;
        }
        Ok(self.updated(header))
    }

    /// Holds the type that has serialized the contents that are being stored.
    #[inline]
    fn hold_type(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        let is_command = self.source != Source::Rewrite;
        let has_held = &mut self.has_held[usize::from(is_command)];
        let writer = match (std::mem::replace(has_held, true), is_command) {
            (false, false) => Some(&self.collection.document_type),
            (false, true) if !self.is_restore => self.writer,
            _ => return Ok(()),
        };
        self.collection.types.hold(plan, writer)
    }

    /// Adds the document to the change log.
    fn record_change(&mut self, id: &DocumentId, stored: Option<&[u8]>, fields: ChangedFields) {
        if self.collection.has_lazy_views {
            // On a full disk, a deletion must need little space.
            let is_kept =
                self.collection.keeps_replaced_row(fields) && !self.context.store.is_disk_full();
            let change = LoggedChange::new(id, stored, fields);
            self.changes.push(change, stored.filter(|_| is_kept));
            self.logged += 1;
        }
    }

    /// Returns whether a write would have to wait for the indexes.
    pub fn has_full_backlog(&self) -> bool {
        let observer = self.context.observer();
        observer.is_some_and(|observer| observer.has_full_backlog(&self.collection.name))
    }

    /// Lets the indexes follow the changes of an admitted transaction. If it `may_wait`, it waits until they have room for more.
    pub fn add_to_backlog(&self, may_wait: bool) {
        if self.logged > 0
            && let Some(observer) = self.context.observer()
        {
            observer.on_logged(&self.collection.name, self.logged, may_wait);
        }
    }

    fn updated(&self, header: Header) -> OperationResult {
        OperationResult::DocumentUpdated {
            collection: self.collection.name.clone(),
            header,
        }
    }
}
