//! The private workspace of one attempt at a transaction: its cached documents and its buffered writes. It does no I/O.
//!
//! Invariants:
//! 1. The read set of the attempt covers the stored revision of each cached document, by its id or by a query, unless its id was
//!    reserved.
//! 2. A document is cached before it is written.
//! 3. An attempt that has failed stays failed, even if the closure ignores the error.

use std::cell::Cell;
use std::collections::{BTreeSet, VecDeque};

use bonsaidb_collections::IteratorExt;
use foldhash::HashMap;

use crate::catalog::reference_field::OnDelete;
use crate::catalog::versions;
use crate::request::write::reads::{
    Attempt, AttemptId, Before, Known, NEW_IDS_MAX, OwnWrite, ReadResult, Reads,
};
use crate::request::write::{Command, Operation, Write};
use crate::typed::document::{DocumentId, Header, OwnedDocument, Revision};
use crate::typed::schema::{CollectionName, Schematic};
use crate::value::key::timestamp::Timestamp;
use crate::value::names::RustType;
use crate::{Error, Result};

/// The most documents that a repeated attempt fetches in advance.
const PREFETCHED_MAX: usize = 256;
/// The number of consecutive ids that one request checks for inserts.
const READ_AHEAD: usize = 16;
/// The number of new ids for each one that is reserved before it is needed.
const IDS_PER_SPARE: usize = 32;

/// A document's place: its collection, with the type of the caller, and its id.
pub(super) type Key = (CollectionName, DocumentId);

#[derive(Default)]
pub(super) struct Workspace {
    parts: Vec<Part>,
    /// In the order of their first uses.
    documents: Vec<Cached>,
    /// The position of each, by the position of its part and its id.
    positions: HashMap<(usize, DocumentId), usize>,
    /// The position that was found last. A call uses its document several times.
    recent: Cell<usize>,
    /// The attempt, once a read has begun it.
    running: Option<Running>,
    /// The attempt before this one.
    failed: Option<AttemptId>,
    /// The documents that it has read by id, if each read is a round trip.
    pub prefetch: Vec<Key>,
    /// The error that has ended this attempt.
    pub failure: Option<Error>,
    /// The number of writes so far.
    writes: u64,
    /// The documents that a get-or-insert has found since the first deletion, if there is one.
    found: Option<BTreeSet<Key>>,
    /// The former state of each write since the oldest open savepoint, with the position of its document.
    undo: Vec<(usize, Cached)>,
    savepoints: usize,
    /// The number of nested transactions that are running.
    pub depth: usize,
}

struct Running {
    id: AttemptId,
    /// The collection of its first read.
    collection: CollectionName,
    is_confirmed: bool,
    /// The time by which documents expire, as they do for its queries.
    began: Timestamp,
    reads: u64,
}

/// The part of a workspace that is in one collection.
struct Part {
    name: CollectionName,
    /// The positions of the documents written since the last query.
    unsent: Vec<usize>,
    /// The reserved ids that are not used yet.
    new_ids: VecDeque<DocumentId>,
    /// The number of all reserved ids.
    reserved: usize,
}

#[derive(Clone, Default)]
struct Cached {
    /// The position of its part.
    part: usize,
    id: DocumentId,
    /// The revision in the database.
    stored: Option<Revision>,
    before: Before,
    /// The document as the transaction sees it.
    current: Option<OwnedDocument>,
    /// Whether it was read by its id.
    was_fetched: bool,
    /// The number of its last write, or 0.
    written_at: u64,
    /// The number of its first write, or 0.
    first_written_at: u64,
    /// Whether a write has replaced it without requiring it. That states its references again.
    is_overwritten: bool,
    /// The number of the write that first deleted the stored document, or 0. A new document under its id inherits nothing.
    deleted_at: u64,
    is_unsent: bool,
    source: Source,
    /// The type that has written `current`.
    writer: Option<&'static RustType>,
}

/// The origin of written contents, which decides whether the commit keeps the stored fields that they lack.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Source {
    #[default]
    Typed,
    /// A typed value in an operation that was serialized.
    Relayed,
    Bytes,
}

impl Workspace {
    /// Fails if the attempt has failed.
    pub fn check(&self) -> Result<()> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Returns the attempt for the next read.
    pub fn next_read(&mut self, is_read_only: bool) -> Attempt {
        match &mut self.running {
            Some(running) => {
                running.reads += 1;
                Attempt::Continue(running.id.clone(), running.reads)
            }
            None if is_read_only => Attempt::BeginReadOnly,
            None => Attempt::Begin(self.failed.clone()),
        }
    }

    /// Takes the attempt that a read of `collection` has begun.
    pub fn begin(&mut self, collection: &CollectionName, result: &mut ReadResult) {
        if let Some(id) = result.attempt.take() {
            self.running = Some(Running {
                id,
                collection: collection.clone(),
                is_confirmed: result.is_confirmed,
                began: Timestamp::now(),
                reads: 0,
            });
        }
    }

    /// Whether a read has begun the attempt.
    pub const fn has_begun(&self) -> bool {
        self.running.is_some()
    }

    /// Whether the snapshot, if there is one, is known to be durable and current.
    pub fn is_confirmed(&self) -> bool {
        (self.running.as_ref()).is_none_or(|running| running.is_confirmed)
    }

    /// Returns the write that ends the attempt without a change, unless dropping the workspace does that.
    pub fn confirmation(&self) -> Option<Write> {
        let running = self.running.as_ref()?;
        (!running.is_confirmed || running.id.state.is_none())
            .then(|| self.write(Vec::new(), Vec::new()))
    }

    /// Returns the write that commits the attempt, if it has changed anything. Only what the next attempt needs stays.
    pub fn take_commit(&mut self) -> Option<Write> {
        if self.writes == 0 {
            return None;
        }
        let mut all = self.documents.iter();
        let has_recreated = all.any(|cached| cached.deleted_at > 0 && cached.current.is_some());
        let mut changes = Vec::with_capacity(self.documents.len());
        for (position, cached) in self.documents.iter().enumerate() {
            let [deletion, write] = cached.numbers(has_recreated);
            changes.extend(deletion.map(|number| (number, position, true)));
            changes.extend(write.map(|number| (number, position, false)));
        }
        if changes.is_empty() {
            return None;
        }
        // Rules and validators see the operations before each, and a deletion cascades to what referred to its id before it.
        changes.sort_unstable();
        let mut found = self.found.take().unwrap_or_default();
        found.retain(|(name, id)| self.get(name, id).is_some());
        let mut operations = Vec::with_capacity(changes.len());
        let mut known = Vec::with_capacity(changes.len());
        for (_, position, is_deletion) in changes {
            let cached = &mut self.documents[position];
            let name = self.parts[cached.part].name.clone();
            if let Some(taken) = cached.take_operation(name, is_deletion, has_recreated) {
                operations.push(taken.0);
                known.push(taken.1);
            }
        }
        let check = |(name, id)| Operation::check_document_id_exists(name, id);
        operations.extend(found.into_iter().map(check));
        Some(self.write(operations, known))
    }

    fn write(&self, operations: Vec<Operation>, known: Vec<Known>) -> Write {
        let reads = |one: &Running| {
            Box::new(Reads::Attempt(
                one.collection.clone(),
                one.id.clone(),
                known,
            ))
        };
        Write {
            operations,
            reads: self.running.as_ref().map(reads),
            ..Write::default()
        }
    }

    /// Returns the workspace of the attempt that follows this one.
    pub fn into_next(self) -> Self {
        let failed = self.running.map(|running| running.id);
        let is_remote = failed.as_ref().is_some_and(|id| id.state.is_none());
        let fetched = (self.documents.iter()).filter(|one| is_remote && one.was_fetched);
        let fetched = fetched.map(|one| (self.parts[one.part].name.clone(), one.id.clone()));
        Self {
            prefetch: fetched.take(PREFETCHED_MAX).collect_vec(),
            failed,
            ..Self::default()
        }
    }

    /// Returns the ids to read ahead before an insert, if that follows the insert of the id before it, and each read is a round trip.
    pub fn ids_ahead(&self, name: &CollectionName, id: &DocumentId) -> Option<Vec<Key>> {
        (self.running.as_ref())
            .filter(|one| one.id.state.is_none() && !self.is_cached(name, id))?;
        let (&last, start) = id.split_last()?;
        let with_last = |last: u8| DocumentId::try_from(&[start, &[last]].concat()[..]).ok();
        let before = self.cached(name, &with_last(last.checked_sub(1)?)?)?;
        let ids = (last..=u8::MAX).take(READ_AHEAD).filter_map(with_last);
        (before.stored.is_none() && before.written_at > 0)
            .then(|| ids.map(|id| (name.clone(), id)).collect_vec())
    }

    fn position(&mut self, name: &CollectionName) -> usize {
        let found = self.parts.iter().rposition(|part| part.name == *name);
        found.unwrap_or_else(|| {
            self.parts.push(Part {
                name: name.clone(),
                unsent: Vec::new(),
                new_ids: VecDeque::new(),
                reserved: 0,
            });
            self.parts.len() - 1
        })
    }

    #[inline]
    fn find(&self, name: &CollectionName, id: &DocumentId) -> Option<usize> {
        let recent = self.documents.get(self.recent.get());
        if !recent.is_some_and(|one| one.id == *id && self.parts[one.part].name == *name) {
            let part = self.parts.iter().rposition(|part| part.name == *name)?;
            self.recent.set(*self.positions.get(&(part, id.clone()))?);
        }
        Some(self.recent.get())
    }

    fn cached(&self, name: &CollectionName, id: &DocumentId) -> Option<&Cached> {
        self.documents.get(self.find(name, id)?)
    }

    /// Returns the position of a document in a part. Unless it is cached, `read` returns its state in the database, if that is known.
    fn cache(
        &mut self,
        part: usize,
        id: &DocumentId,
        read: impl FnOnce() -> (Before, Option<OwnedDocument>),
    ) -> usize {
        // A closure with more than a few documents mostly has dozens.
        if self.documents.len() == 4 {
            self.documents.reserve(44);
            self.positions.reserve(44);
        }
        let position = *self.positions.entry((part, id.clone())).or_insert_with(|| {
            let (before, current) = read();
            self.documents.push(Cached {
                part,
                id: id.clone(),
                stored: current.as_ref().map(|stored| stored.header.revision),
                before,
                current,
                ..Cached::default()
            });
            self.documents.len() - 1
        });
        self.recent.set(position);
        position
    }

    /// Whether the document, or its absence, is cached.
    pub fn is_cached(&self, name: &CollectionName, id: &DocumentId) -> bool {
        self.cached(name, id).is_some()
    }

    /// Returns a cached document, even if the transaction has given it a time that has passed.
    pub fn get(&self, name: &CollectionName, id: &DocumentId) -> Option<&OwnedDocument> {
        self.cached(name, id)?.current.as_ref()
    }

    /// Like [`get`](Self::get), without the writes that have expired. The commit still stores those, so that the database's clock
    /// decides.
    pub fn visible(
        &self,
        schematic: &Schematic,
        name: &CollectionName,
        id: &DocumentId,
    ) -> Option<&OwnedDocument> {
        let cached = self.cached(name, id)?;
        let began = self.running.as_ref().map(|running| running.began);
        let is_live =
            |written: &&_| cached.written_at == 0 || !schematic.has_expired(name, written, began);
        cached.current.as_ref().filter(is_live)
    }

    /// Like [`visible`](Self::visible), for a change. The commit has one type for each document.
    pub fn to_change(
        &self,
        schematic: &Schematic,
        name: &CollectionName,
        id: &DocumentId,
    ) -> Result<&OwnedDocument> {
        let writer = self.cached(name, id).and_then(|cached| cached.writer);
        if (writer.zip(name.rust_type())).is_some_and(|(one, other)| (one.id)() != (other.id)()) {
            return Err(Error::invalid_request(format!(
                "one transaction changes a document of `{name}` through two types"
            )));
        }
        let not_found = || Error::DocumentNotFound(name.clone(), Box::new(id.clone()));
        self.visible(schematic, name, id).ok_or_else(not_found)
    }

    /// Caches what a read by id has found.
    pub fn cache_fetched(
        &mut self,
        name: &CollectionName,
        id: &DocumentId,
        document: Option<OwnedDocument>,
    ) {
        let part = self.position(name);
        let position = self.cache(part, id, || as_read(document));
        self.documents[position].was_fetched = true;
    }

    /// Caches the rows of a query, unless their ids are cached.
    pub fn cache_rows(&mut self, name: &CollectionName, rows: &[OwnedDocument]) {
        let part = self.position(name);
        for row in rows {
            self.cache(part, &row.header.id, || as_read(Some(row.clone())));
        }
    }

    /// Buffers a write, and returns the header that the commit will give the document.
    pub fn put(
        &mut self,
        schematic: &Schematic,
        (name, id): (&CollectionName, &DocumentId),
        contents: Vec<u8>,
        source: Source,
    ) -> Result<Header> {
        let contents = match schematic.collection(name) {
            Ok(definition) => definition.with_id(id, contents)?,
            Err(_) => contents, // The database may know the collection.
        };
        let mut revision = Revision::new(&contents);
        let cached = self.change(name, id);
        if let Some(stored) = cached.replaced() {
            let has_changed = stored.sha256 != revision.sha256;
            revision.id = stored.id.saturating_add(has_changed.into());
        }
        let (id, contents) = (id.clone(), contents.into());
        let header = Header { id, revision };
        (cached.source, cached.writer) = (source, name.rust_type());
        cached.current = Some(OwnedDocument {
            header: header.clone(),
            contents,
        });
        Ok(header)
    }

    /// Records that the last write of a document did not require it.
    pub fn mark_overwritten(&mut self, name: &CollectionName, id: &DocumentId) {
        if let Some(position) = self.find(name, id) {
            self.documents[position].is_overwritten = true;
        }
    }

    /// Records that a get-or-insert has found a document. The commit checks that no earlier deletion cascades to it.
    pub fn mark_found(&mut self, schematic: &Schematic, name: &CollectionName, id: &DocumentId) {
        let mut keys = schematic.foreign_keys().iter();
        if let Some(found) = &mut self.found
            && keys.any(|key| {
                key.index.collection == *name && matches!(key.on_delete, OnDelete::Cascade)
            })
        {
            found.insert((name.clone(), id.clone()));
        }
    }

    /// Buffers a deletion.
    pub fn delete(&mut self, name: &CollectionName, id: &DocumentId) {
        self.found.get_or_insert_default();
        let cached = self.change(name, id);
        (cached.current, cached.writer) = (None, None);
        if cached.stored.is_some() && cached.deleted_at == 0 {
            cached.deleted_at = cached.written_at;
        }
    }

    fn change(&mut self, name: &CollectionName, id: &DocumentId) -> &mut Cached {
        let position = self.find(name, id).unwrap_or_else(|| {
            let part = self.position(name);
            self.cache(part, id, || (Before::Unknown, None))
        });
        let cached = &mut self.documents[position];
        if self.savepoints > 0 {
            self.undo.push((position, cached.clone()));
        }
        if !std::mem::replace(&mut cached.is_unsent, true) {
            self.parts[cached.part].unsent.push(position);
        }
        self.writes += 1;
        cached.written_at = self.writes;
        if cached.first_written_at == 0 {
            cached.first_written_at = self.writes;
        }
        cached
    }

    /// Returns the writes that the next query of a collection must bring.
    pub fn unsent(&mut self, name: &CollectionName) -> Vec<OwnWrite> {
        let part = self.position(name);
        let write = |position: &usize| {
            let cached = &self.documents[*position];
            let current = cached.current.as_ref();
            OwnWrite {
                id: cached.id.clone(),
                new: current.map(|new| (new.header.revision, new.contents.clone())),
                is_stored: cached.stored.is_some(),
            }
        };
        self.parts[part].unsent.iter().map(write).collect_vec()
    }

    /// Records that a query has brought those writes.
    pub fn mark_sent(&mut self, name: &CollectionName) {
        let part = self.position(name);
        for position in self.parts[part].unsent.drain(..) {
            self.documents[position].is_unsent = false;
        }
    }

    /// Adds reserved ids, and takes the first one that no document of the transaction has.
    pub fn new_id(&mut self, name: &CollectionName, more: Vec<DocumentId>) -> Option<DocumentId> {
        let part = self.position(name);
        self.parts[part].reserved += more.len();
        let new_ids = &mut self.parts[part].new_ids;
        new_ids.extend(more);
        let is_free = |id: &DocumentId| {
            let cached = (self.positions.get(&(part, id.clone()))).map(|at| &self.documents[*at]);
            cached.is_none_or(|cached| cached.written_at == 0 && cached.current.is_none())
        };
        std::iter::from_fn(|| new_ids.pop_front()).find(is_free)
    }

    /// Returns the number of ids to reserve at once. It grows with those so far, since the unused ones leave a gap.
    pub fn ids_to_reserve(&mut self, name: &CollectionName) -> usize {
        let part = self.position(name);
        (self.parts[part].reserved / IDS_PER_SPARE).min(NEW_IDS_MAX)
    }

    /// Opens a savepoint, and returns its place.
    pub const fn open_savepoint(&mut self) -> usize {
        self.savepoints += 1;
        self.undo.len()
    }

    /// Closes the newest savepoint. Unless it `keeps` the writes since then, they are undone. The reads stay.
    pub fn close_savepoint(&mut self, place: usize, keeps: bool) {
        while !keeps
            && self.undo.len() > place
            && let Some((position, mut former)) = self.undo.pop()
        {
            let cached = &mut self.documents[position];
            if !cached.is_unsent {
                self.parts[cached.part].unsent.push(position);
            }
            former.is_unsent = true;
            *cached = former;
        }
        self.savepoints = self.savepoints.saturating_sub(1);
        if self.savepoints == 0 {
            self.undo.clear();
        }
    }
}

impl Cached {
    /// Returns the revision that its write replaces.
    fn replaced(&self) -> Option<Revision> {
        self.stored.filter(|_| self.deleted_at == 0)
    }

    /// Returns the revision that its write requires. Only an overwrite keeps a document from the cascade of a recreated target. Its
    /// revision is in the read set.
    fn required(&self, has_recreated: bool) -> Option<Revision> {
        (self.replaced()).filter(|_| !(has_recreated && self.is_overwritten))
    }

    /// Returns the numbers of the deletion and of the write that turn the stored document into the current one, if it needs them.
    fn numbers(&self, has_recreated: bool) -> [Option<u64>; 2] {
        let current = self.current.as_ref().filter(|_| self.written_at > 0);
        let changed =
            current.filter(|one| self.required(has_recreated) != Some(one.header.revision));
        // The writes after an insert may depend on it, also if the document is changed again.
        let number = match self.replaced() {
            None if !has_recreated => self.first_written_at,
            _ => self.written_at,
        };
        [
            (self.deleted_at > 0).then_some(self.deleted_at),
            changed.map(|_| number),
        ]
    }

    /// Returns one of these two operations, with what is known of it.
    fn take_operation(
        &mut self,
        name: CollectionName,
        is_deletion: bool,
        has_recreated: bool,
    ) -> Option<(Operation, Known)> {
        let (name, id) = (name.with_type(self.writer), self.id.clone());
        if is_deletion {
            let revision = self.stored?;
            return Some((
                Operation::delete(name, Header { id, revision }),
                Known::default(),
            ));
        }
        let OwnedDocument { header, contents } = self.current.take()?;
        let operation = match (self.replaced(), self.required(has_recreated), self.source) {
            (None, ..) => Operation::insert(name, Some(id), contents),
            (_, Some(revision), Source::Bytes) => {
                Operation::update(name, Header { id, revision }, contents)
            }
            (_, None, Source::Bytes) => Operation::overwrite(name, id, contents),
            (_, revision, source) => Operation {
                collection: name,
                command: Command::Save {
                    id,
                    revision,
                    contents,
                    is_relayed: source == Source::Relayed,
                },
            },
        };
        let known = Known {
            sha256: header.revision.sha256,
            before: if self.deleted_at == 0 {
                self.before
            } else {
                Before::Unknown
            },
        };
        Some((operation, known))
    }
}

fn as_read(document: Option<OwnedDocument>) -> (Before, Option<OwnedDocument>) {
    let before = document
        .as_ref()
        .map_or(Before::Absent, |one| Before::Stored {
            bytes: one.contents.len(),
            version: versions::split(&one.contents).0,
        });
    (before, document)
}
