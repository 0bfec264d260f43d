//! The batches of a migration: each rewrites the documents whose stored names or version differ from those that the type writes.
//!
//! Invariants:
//! 1. A rewritten document decodes to the same value. So validators do not run, and expired documents are rewritten too.
//! 2. The other types are released only after a pass over all documents, which has left none as it was.
//! 3. A [fill](crate::documents::Fill) maintains no eager index, which may not be built from unfilled values. It restarts them.

use std::collections::BTreeSet;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::connection::{Bound, Range, Sort};
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument, Revision};
use bonsaidb_core::internal::catalog::keep::{Keeper, nearest};
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::request::migration::{MigratedBatch, MigrationStep};
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::value::types::{Change, DocumentType, Type, compare};
use bonsaidb_store::{Plan, Read, Snapshot};

use super::Writer;
use super::collection::CollectionPlanner;
use super::read_back::ReadBack;
use super::transaction::TransactionPlanner;
use crate::context::Context;
use crate::documents::{Collection, Documents, Fill, List, RecordedTypes, Release, packed};
use crate::limits::PageCapacity;
use crate::sync::WaitPolicy;
use crate::{Error, Result, user_code};

/// The target size of a batch, which bounds memory and the delay for other writers.
const BATCH_BYTES: usize = 512 << 10;
/// The most documents in a batch.
const BATCH_DOCUMENTS: u64 = 1_024;
/// The most unknown fields that a migration lists. With so many, it releases no type.
const UNKNOWN_MAX: usize = 100;

/// The reason for a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MigrationKind {
    Requested,
    Fill,
    /// A fill that rewrites only the documents whose field with `#[generated_id]` differs from their id.
    IdFill,
}

/// Whether a rewrite has failed although its document is readable.
pub(crate) const fn is_refused_rewrite(error: &core::Error) -> bool {
    matches!(
        error,
        core::Error::NewerDocument(_) | core::Error::InvalidDocument { .. }
    )
}

/// The conversion of stored contents into those that the program's type writes.
pub(super) struct Rewriter<'a> {
    context: &'a Context,
    collection: &'a Collection,
    recorded: Arc<RecordedTypes>,
}

impl<'a> Rewriter<'a> {
    pub fn new(
        context: &'a Context,
        collection: &'a Collection,
        reader: &dyn Read,
    ) -> Result<Self> {
        Ok(Self {
            context,
            collection,
            recorded: collection.recorded_types(reader)?,
        })
    }

    /// Returns the new contents, if they differ, and adds the paths of the unknown fields that they keep.
    pub fn rewrite(
        &self,
        stored: &[u8],
        unknown: &mut BTreeSet<String>,
    ) -> Result<Option<Vec<u8>>> {
        let (name, own) = (&self.collection.name, &self.collection.document_type);
        let definition = self.context.schematic.collection(name)?;
        let is_current = versions::split(stored).0 == own.version;
        if !definition.has_names() && is_current {
            let check = || self.context.schematic.check_document(name, None, stored);
            return user_code::call("deserialization", check).map(|()| None);
        }
        let others = self.recorded.all().filter(|one| one.version == own.version);
        let others = others.map(|one| &one.contents).collect_vec();
        let round_trip = |contents: &[u8]| definition.reencode(contents);
        let later = self.recorded.later_than(own).collect_vec();
        let keeper = Keeper::new(own, &round_trip).beside(&others).before(&later);
        let kept = user_code::call("deserialization", || keeper.rewrite(stored))?;
        if !kept.misread.is_empty() || !kept.lost.is_empty() {
            let fields = kept.misread.into_iter().chain(kept.lost);
            return Err(core::Error::NewerDocument(Box::new(core::NewerDocument {
                collection: name.clone(),
                id: None,
                stored_version: own.version,
                known_version: own.version,
                unknown_fields: fields.take(UNKNOWN_MAX).collect_vec(),
                reason: None,
            }))
            .into());
        }
        if versions::split(&kept.contents).0 != own.version {
            // The caller then converts it.
            let text = "a database converts versions only with `#[derive(Collection)]`";
            return Err(core::Error::unsupported(text).into());
        }
        let read_back = ReadBack {
            context: self.context,
            collection: self.collection,
            writer: Some(own),
            contents: &kept.contents,
        };
        read_back.check(&|| Some(stored.to_vec()))?;
        for field in kept.unknown {
            if unknown.len() < UNKNOWN_MAX {
                unknown.insert(field.path);
            }
        }
        Ok(Some(kept.contents).filter(|contents| contents != stored))
    }

    /// Returns the contents that a migration stores, if it changes the document. They may still lack their generated id.
    fn migrate(
        &self,
        OwnedDocument { header, contents }: &OwnedDocument,
        unknown: &mut BTreeSet<String>,
        kind: MigrationKind,
    ) -> Result<Option<Vec<u8>>> {
        if kind != MigrationKind::IdFill
            && let Some(rewritten) = self.rewrite(contents, unknown)?
        {
            return Ok(Some(rewritten));
        }
        let Some(id) = &self.collection.generated_id else {
            return Ok(None);
        };
        let edited = user_code::call("deserialization", || (id.write)(&header.id, contents))?;
        Ok(edited.map(|_| contents.to_vec()))
    }

    /// Names the document in an error.
    fn blame(&self, id: &DocumentId, error: Error) -> (DocumentId, core::Error) {
        let (name, error) = (&self.collection.name, core::Error::from(error));
        let subject = if is_refused_rewrite(&error) {
            display::Document(name, id).to_string()
        } else {
            display::unreadable(name, id)
        };
        let mut error = error.context(|| subject);
        if let core::Error::NewerDocument(newer) = &mut error {
            newer.id = Some(id.clone());
        }
        (id.clone(), error)
    }
}

impl CollectionPlanner<'_> {
    /// Returns the contents with their computed defaults, if they come from a writer that may lack these. That converts an
    /// earlier version.
    #[inline(never)]
    pub fn fill_foreign(
        &self,
        plan: &mut Plan<'_>,
        fill: &Fill,
        contents: &[u8],
    ) -> Result<Option<Vec<u8>>> {
        let own = &self.collection.document_type;
        let may_lack = |writer: &Arc<DocumentType>| {
            writer.fingerprint() != own.fingerprint() && fill.fields.lacked_by(writer).is_some()
        };
        let decide = || self.is_restore || self.writer.is_none_or(may_lack);
        let version = versions::split(contents).0;
        if !*self.lacks_defaults.get_or_init(decide) || !fill.fields.has_version(version) {
            return Ok(None);
        }
        let rewriter = Rewriter::new(self.context, self.collection, plan)?;
        // The types of a backup are held by now. Its earlier versions stay, unless they need a fill.
        let is_complete =
            || self.is_restore && fill.fields.lacked_by_held(&rewriter.recorded).is_none();
        if version != own.version && is_complete() {
            return Ok(None);
        }
        let filled = match rewriter.rewrite(contents, &mut BTreeSet::new()) {
            Err(Error::Core(core::Error::InvalidDocument { .. })) if is_complete() => None,
            Err(Error::Core(error)) if is_refused_rewrite(&error) => return Err(error.into()),
            // A document that does not decode shows no value, but may to a later type.
            Err(_) => return Fill::record_unreadable(plan, self.collection).map(|()| None),
            Ok(filled) => filled,
        };
        if filled.is_some() {
            self.collection.types.hold(plan, Some(own))?;
        }
        Ok(filled)
    }
}

impl Writer {
    /// Migrates the next batch, and waits for its commit.
    pub(crate) fn migrate(
        &self,
        mut step: MigrationStep,
        kind: MigrationKind,
    ) -> Result<MigratedBatch> {
        let (context, position) = (&*self.context, &mut step.position);
        let collection = context.stored_collection(&step.collection)?;
        let own = &collection.document_type;
        if position.after.is_none()
            && kind != MigrationKind::IdFill
            && (collection.recorded_types(&context.store.snapshot()?)?).holds_other_than(own)
        {
            let begun = context
                .store
                .transact(|plan| collection.types.begin_release(plan));
            position.release = Some(begun?.0.0);
        }
        let (page, rewriter) = {
            // A snapshot pins memtables, so it ends before the write.
            let reader = &context.store.snapshot()?;
            let page = read_batch(&Documents { reader, collection }, position.after.as_ref())?;
            (page, Rewriter::new(context, collection, reader)?)
        };
        let last = page.documents.last().map(|document| &document.header.id);
        position.after = last.max(page.damaged.last().map(|one| &one.id)).cloned();
        if position.after.is_none() {
            self.finish_migration(collection, &step, kind)?;
            return Ok(MigratedBatch::default());
        }
        let (mut batch, mut outdated) = (MigratedBatch::default(), Vec::new());
        for document in page.documents {
            match rewriter.migrate(&document, &mut position.unknown_fields, kind) {
                Ok(Some(contents)) => outdated.push((document.header, contents)),
                Ok(None) => batch.current += 1,
                Err(error) => batch
                    .errors
                    .push(rewriter.blame(&document.header.id, error)),
            }
        }
        batch
            .errors
            .extend(page.damaged.into_iter().map(|one| (one.id, one.error)));
        if !outdated.is_empty() {
            let unknown = &mut position.unknown_fields;
            let mut written = self.store_rewritten(&rewriter, &outdated, unknown, kind)?;
            batch.converted = written.converted;
            batch.current += written.current;
            batch.errors.append(&mut written.errors);
        }
        position.release = position.release.filter(|_| batch.errors.is_empty());
        batch.next = Some(step);
        Ok(batch)
    }

    /// Stores the new contents of documents. Those that have changed since their header was read are rewritten again.
    fn store_rewritten(
        &self,
        rewriter: &Rewriter<'_>,
        documents: &[(Header, Vec<u8>)],
        unknown: &mut BTreeSet<String>,
        kind: MigrationKind,
    ) -> Result<MigratedBatch> {
        let (collection, mut writes) = (rewriter.collection, TransactionPlanner::new(self, None));
        let (views, own) = (
            self.eager_views(&collection.name),
            &collection.document_type,
        );
        let mut planner = match kind {
            MigrationKind::Requested => CollectionPlanner::new(
                &self.context,
                collection,
                Some(own),
                views,
                self.constraints.get(&collection.name),
            ),
            MigrationKind::Fill | MigrationKind::IdFill => {
                CollectionPlanner::new(&self.context, collection, Some(own), &[], None)
            }
        };
        planner.eager.keeps_keys = true;
        writes.collections.push(planner);
        let pending = writes.submit(WaitPolicy::Block, |writes, plan| {
            let mut batch = MigratedBatch::default();
            for (header, contents) in documents {
                let id = &header.id;
                let Some(row) = plan.get_guarded(collection.documents, id)? else {
                    continue;
                };
                let mut again = None;
                if packed::revision(plan, &collection.packing, &row, id)? != header.revision {
                    let stored = packed::document(plan, &collection.packing, &row, id.clone())?;
                    match rewriter.migrate(&stored, unknown, kind) {
                        Ok(Some(contents)) => again = Some(contents),
                        Ok(None) => batch.current += 1,
                        Err(error) => batch.errors.push(rewriter.blame(id, error)),
                    }
                    if again.is_none() {
                        continue;
                    }
                }
                let contents = again.as_ref().unwrap_or(contents);
                let with_id = writes.collections[0].with_id(plan, id, contents)?;
                let contents = with_id.as_ref().unwrap_or(contents);
                let first = Revision::new(contents);
                writes.collections[0].replace(plan, id.clone(), &row, first, contents)?;
                writes.record_change(0, id, false);
                batch.converted += 1;
            }
            if batch.converted > 0 {
                for view in views.iter().filter(|_| kind != MigrationKind::Requested) {
                    view.restart_build(plan)?;
                }
                writes.finish(plan)?;
            }
            Ok(batch)
        });
        pending?.wait()
    }

    /// Releases the types that no stored name needs any more.
    fn finish_migration(
        &self,
        collection: &Collection,
        step: &MigrationStep,
        kind: MigrationKind,
    ) -> Result<()> {
        let (own, unknown) = (&collection.document_type, &step.position.unknown_fields);
        // Opening cannot check a path into an opaque part.
        for path in &own.removed {
            if let Some((near, true)) = nearest(path, unknown) {
                tracing::warn!(
                    db.collection.name = %collection.name,
                    "`migrate` has kept the field `{near:.200}`, although `removed` lists `{path}`"
                );
            }
        }
        let release = step
            .position
            .release
            .filter(|_| unknown.len() < UNKNOWN_MAX);
        if release.is_none() && kind == MigrationKind::Requested {
            return Ok(());
        }
        let has_names = self
            .context
            .schematic
            .collection(&collection.name)?
            .has_names();
        let finished = self.context.store.transact(|plan| {
            if let (MigrationKind::Fill, Some(fill)) = (kind, &collection.fill) {
                fill.finish(plan, collection, step.position.release.is_some())?;
            }
            if let Some(id) = &collection.generated_id
                && kind != MigrationKind::Requested
            {
                id.record(plan, collection);
            }
            let Some(release) = release else {
                return Ok(());
            };
            let recorded = collection.recorded_types(plan)?;
            let has = |ty: &DocumentType, path: &String| has_more(ty, own).contains(path);
            // A field that no description has may be in the opaque part of any type.
            let has_opaque = recorded.held().any(|ty| ty.contents == Type::Opaque);
            let is_stray = |path| !recorded.held().any(|ty| has(ty, path));
            let has_strays = unknown.iter().any(is_stray);
            let is_needed = |ty: &DocumentType| {
                [0, own.version].contains(&ty.version)
                    && (!has_names
                        || has_strays && (!has_opaque || ty.contents == Type::Opaque)
                        || has_more(ty, own).iter().any(|path| unknown.contains(path)))
            };
            collection
                .types
                .finish_release(plan, Release(release), &is_needed)
        });
        finished.map(drop)
    }
}

/// Reads the documents after an id.
fn read_batch(documents: &Documents<'_, Snapshot>, after: Option<&DocumentId>) -> Result<Page> {
    let ids = Range {
        start: after.cloned().map_or(Bound::Unbounded, Bound::Excluded),
        end: Bound::Unbounded,
    };
    let mut list = List::new(ids, Sort::Ascending, Some(BATCH_DOCUMENTS));
    let mut page = documents.list(&mut list, &mut PageCapacity::of(BATCH_BYTES))?;
    // An earlier batch has reported a damaged page that begins before it.
    page.damaged.retain(|one| Some(&one.id) > after);
    Ok(page)
}

/// Returns the paths of the fields and variants that `other` stores, and `own` does not read.
fn has_more(other: &DocumentType, own: &DocumentType) -> Vec<String> {
    if other.version != own.version {
        return Vec::new();
    }
    let differences = compare(&other.contents, &own.contents).into_iter();
    let paths = differences.filter_map(|one| match &one.change {
        Change::FieldRemoved | Change::FieldReplaced(_) | Change::VariantCaptured => {
            Some(one.field())
        }
        Change::FieldRenamedByWriter(name) | Change::VariantRenamedByWriter(name) => {
            Some(match one.field().rsplit_once('.') {
                Some((parent, _)) => format!("{parent}.{name}"),
                None => name.to_string(),
            })
        }
        _ => None,
    });
    paths.collect_vec()
}
