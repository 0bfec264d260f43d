//! A model-based test: random transactions, queries and reopens, compared with an in-memory reference model.
//!
//! The model is a sorted map of documents. It computes each view result by mapping all documents again. A failure
//! prints its seed, which reproduces it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{
    self, AccessPolicy, Connection, LowLevelConnection, Range, SerializedQueryKey, Sort,
};
use bonsaidb_core::connection::{Selection, ViewQuery};
use bonsaidb_core::document::{
    BorrowedDocument, CollectionDocument, DocumentId, Emit, Header, OwnedDocument, Revision,
};
use bonsaidb_core::key::NextValueError;
use bonsaidb_core::schema::view::map;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, ReduceResult, Schema, SerializedCollection,
    View, ViewMapResult, ViewMappedValue, ViewName, ViewSchema,
};
use bonsaidb_core::transaction::{Command, Operation, OperationResult, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Debug, Schema)]
#[schema(name = "model", collections = [Item, Holder, Draft])]
struct Everything;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items", views = [ByGroup, ByTag, ByGroupEagerly, Texts])]
struct Item {
    group: i8,
    tags: Vec<String>,
    text: String,
}

/// Has a key that runs out.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "holders", primary_key = u8, views = [ByName])]
struct Holder {
    name: String,
    number: u8,
}

/// Some drafts cannot be read.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "drafts", views = [ByText])]
struct Draft {
    text: String,
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Draft, key = String, value = u64)]
struct ByText;

impl CollectionMapReduce for ByText {
    fn map<'doc>(&self, document: CollectionDocument<Draft>) -> ViewMapResult<'doc, Self> {
        let Draft { text } = document.contents;
        document.header.emit_key_and_value(text, 1)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = i8, value = u64)]
struct ByGroup;

impl CollectionMapReduce for ByGroup {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { group, text, .. } = document.contents;
        document.header.emit_key_and_value(group, text.len() as u64)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = i8, value = u64)]
#[view_schema(policy = Eager)]
struct ByGroupEagerly;

impl CollectionMapReduce for ByGroupEagerly {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { group, text, .. } = document.contents;
        document.header.emit_key_and_value(group, text.len() as u64)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

/// A note may emit a tag twice, and has none or many. No reduce.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = String, value = u64)]
struct ByTag;

impl CollectionMapReduce for ByTag {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let header = document.header;
        let tags = document.contents.tags.into_iter().zip(0..);
        tags.map(|(tag, position)| header.emit_key_and_value(tag, position))
            .collect()
    }
}

/// No two notes share a key, and reduce depends on the order of keys.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = (i8, u64), value = String)]
struct Texts;

impl CollectionMapReduce for Texts {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { group, text, .. } = document.contents;
        let key = (group, document.header.id);
        document.header.emit_key_and_value(key, text)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        let texts = mappings.iter().map(|mapping| mapping.value.as_str());
        Ok(texts.collect())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Holder, key = String, value = u8)]
#[view_schema(policy = Unique)]
struct ByName;

impl CollectionMapReduce for ByName {
    fn map<'doc>(&self, document: CollectionDocument<Holder>) -> ViewMapResult<'doc, Self> {
        let Holder { name, number } = document.contents;
        document.header.emit_key_and_value(name, number)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        let numbers = mappings.iter().map(|mapping| mapping.value);
        Ok(numbers.max().unwrap_or_default())
    }
}

fn views() -> [ViewName; 6] {
    [
        ByGroup.view_name(),
        ByGroupEagerly.view_name(),
        ByTag.view_name(),
        Texts.view_name(),
        ByName.view_name(),
        ByText.view_name(),
    ]
}

/// Choices that follow from a seed.
struct Choices(Random);

impl Choices {
    fn below(&mut self, bound: u64) -> u64 {
        self.0.number() % bound
    }

    fn one_in(&mut self, bound: u64) -> bool {
        self.below(bound) == 0
    }

    fn pick<'a, T>(&mut self, among: &'a [T]) -> &'a T {
        let at = self.below(among.len() as u64);
        &among[usize::try_from(at).unwrap()]
    }
}

#[derive(Clone)]
struct Stored {
    revision: Revision,
    contents: Bytes,
}

/// One collection: its documents, and the greatest id it ever had.
#[derive(Clone, Default)]
struct Documents {
    stored: BTreeMap<DocumentId, Stored>,
    greatest: Option<DocumentId>,
    /// The longest gap that there was between greatest ids: its length, and the id before it.
    gap: (u64, u64),
    /// The last id that was assigned below the greatest.
    last_below: Option<u64>,
}

impl Documents {
    fn header(&self, id: &DocumentId) -> Option<Header> {
        let stored = self.stored.get(id)?;
        Some(Header {
            id: id.clone(),
            revision: stored.revision,
        })
    }
}

type Change = (CollectionName, DocumentId, bool);

#[derive(Clone, Default)]
struct Model {
    collections: BTreeMap<CollectionName, Documents>,
    executed: Vec<Vec<Change>>,
}

impl Model {
    fn new() -> Self {
        let mut model = Self::default();
        for name in [
            Item::collection_name(),
            Holder::collection_name(),
            Draft::collection_name(),
        ] {
            model.collections.insert(name, Documents::default());
        }
        model
    }

    fn apply(&mut self, transaction: &Transaction) -> Result<Vec<OperationResult>, Error> {
        let known = |operation: &Operation| self.collections.contains_key(&operation.collection);
        if !transaction.operations.iter().all(known) {
            return Err(Error::CollectionNotFound);
        }
        let mut after = self.clone();
        let mut changes = Vec::new();
        let mut results = Vec::new();
        for operation in &transaction.operations {
            results.push(after.execute(operation, &mut changes)?);
        }
        after.check_unique()?;
        if !transaction.operations.is_empty() {
            after.executed.push(changes);
        }
        *self = after;
        Ok(results)
    }

    fn execute(
        &mut self,
        Operation {
            collection,
            command,
        }: &Operation,
        changes: &mut Vec<Change>,
    ) -> Result<OperationResult, Error> {
        let assigned = match command {
            Command::Insert { id: None, .. } => Some(self.next_id(collection)?),
            _ => None,
        };
        let documents = &self.collections[collection];
        let current = |id: &DocumentId, revision: Option<&Revision>| {
            let Some(stored) = documents.header(id) else {
                let id = Box::new(id.clone());
                return Err(Error::DocumentNotFound(collection.clone(), id));
            };
            match revision {
                Some(revision) if *revision != stored.revision => Err(Error::DocumentConflict(
                    collection.clone(),
                    Box::new(stored),
                )),
                _ => Ok(stored),
            }
        };
        let (id, contents, stored) = match command {
            Command::Check { id, revision } => {
                current(id, revision.as_ref())?;
                return Ok(OperationResult::Success);
            }
            Command::Delete { header } => {
                current(&header.id, Some(&header.revision))?;
                let collection = collection.clone();
                let id = header.id.clone();
                let documents = self.collections.get_mut(&collection).unwrap();
                documents.stored.remove(&id);
                changes.push((collection.clone(), id.clone(), true));
                return Ok(OperationResult::DocumentDeleted { collection, id });
            }
            Command::Insert { id, contents } => {
                let id = id.clone().or(assigned).unwrap();
                if let Some(stored) = documents.header(&id) {
                    return Err(Error::DocumentConflict(
                        collection.clone(),
                        Box::new(stored),
                    ));
                }
                (id, contents, None)
            }
            Command::Update { header, contents } => {
                let stored = current(&header.id, Some(&header.revision))?;
                (header.id.clone(), contents, Some(stored.revision))
            }
            Command::Overwrite { id, contents } => {
                let stored = documents.header(id).map(|header| header.revision);
                (id.clone(), contents, stored)
            }
        };
        let revision = match stored {
            None => Revision::new(contents),
            Some(stored) => stored.next_revision(contents).unwrap_or(stored),
        };
        let header = Header { id, revision };
        self.put(collection, &header, contents);
        changes.push((collection.clone(), header.id.clone(), false));
        Ok(OperationResult::DocumentUpdated {
            collection: collection.clone(),
            header,
        })
    }

    /// The id after the greatest one; if that is the last, the next free one, beginning with the longest gap.
    fn next_id(&mut self, collection: &CollectionName) -> Result<DocumentId, Error> {
        let documents = self.collections.get_mut(collection).unwrap();
        let last = if *collection == Holder::collection_name() {
            u64::from(u8::MAX)
        } else {
            u64::MAX
        };
        let greatest = documents.greatest.as_ref();
        let greatest = greatest.map_or(0, |id| number(collection, id));
        if greatest < last {
            return Ok(id_of(collection, greatest + 1));
        }
        let before = documents.last_below.unwrap_or(documents.gap.1);
        let mut all = (before + 1..=last).chain(1..=before);
        let free = all.find(|id| !documents.stored.contains_key(&id_of(collection, *id)));
        documents.last_below = free.or(documents.last_below);
        let wraps = Error::DocumentPush(collection.clone(), NextValueError::WouldWrap);
        free.map(|id| id_of(collection, id)).ok_or(wraps)
    }

    fn put(&mut self, collection: &CollectionName, header: &Header, contents: &Bytes) {
        let documents = self.collections.get_mut(collection).unwrap();

        let greatest = documents.greatest.take();
        if greatest.as_ref() < Some(&header.id) {
            let id = number(collection, &header.id);
            // The first id that is assigned is 1.
            let before = greatest.as_ref().map(|id| number(collection, id));
            let length = id.saturating_sub(before.unwrap_or(1));
            if length > documents.gap.0.max(1) {
                documents.gap = (length, before.unwrap_or(0));
            }
        }
        documents.greatest = greatest.max(Some(header.id.clone()));
        let stored = Stored {
            revision: header.revision,
            contents: contents.clone(),
        };
        documents.stored.insert(header.id.clone(), stored);
    }

    /// Fails if two holders have one name.
    fn check_unique(&self) -> Result<(), Error> {
        let (holders, mut names) = (
            &self.collections[&Holder::collection_name()],
            BTreeMap::new(),
        );
        for (id, stored) in &holders.stored {
            let name = <Holder as SerializedCollection>::deserialize(&stored.contents)?.name;
            if let Some(other) = names.insert(name, id) {
                let [conflicting_document, existing_document] =
                    [id, other].map(|id| Box::new(holders.header(id).unwrap()));
                return Err(Error::UniqueKeyViolation {
                    view: ByName.view_name(),
                    conflicting_document,
                    existing_document,
                });
            }
        }
        Ok(())
    }

    /// What the view must hold, by key and then by id.
    fn mappings(&self, db: &Database, view: &ViewName) -> Vec<map::Serialized> {
        let serialized = db.schematic().view_by_name(view).unwrap();
        let mut mappings = Vec::new();
        let documents = &self.collections[&view.collection];
        for (id, stored) in &documents.stored {
            let mut document = BorrowedDocument::new(id.clone(), stored.contents.as_slice());
            document.header.revision = stored.revision;
            if serialized.check_document(&document).is_err() {
                continue;
            }
            mappings.extend(serialized.map(&document).unwrap());
        }
        mappings.sort_by_key(|mapping| mapping.key.to_vec());
        mappings
    }

    /// How many documents a view cannot index.
    fn unreadable(&self, db: &Database, view: &ViewName) -> u64 {
        let serialized = db.schematic().view_by_name(view).unwrap();
        let documents = self.collections[&view.collection].stored.iter();
        let documents = documents
            .map(|(id, stored)| BorrowedDocument::new(id.clone(), stored.contents.as_slice()));
        documents
            .filter(|document| serialized.check_document(document).is_err())
            .count() as u64
    }
}

fn number(collection: &CollectionName, id: &DocumentId) -> u64 {
    if *collection == Holder::collection_name() {
        u64::from(id.deserialize::<u8>().unwrap())
    } else {
        id.deserialize().unwrap()
    }
}

fn id_of(collection: &CollectionName, number: u64) -> DocumentId {
    if *collection == Holder::collection_name() {
        DocumentId::new::<u8, u8>(&u8::try_from(number).unwrap()).unwrap()
    } else {
        DocumentId::from_u64(number)
    }
}

fn matches(filter: Option<&SerializedQueryKey>, key: &Bytes) -> bool {
    match filter {
        None => true,
        Some(SerializedQueryKey::Matches(wanted)) => wanted == key,
        Some(SerializedQueryKey::Multiple(wanted)) => wanted.contains(key),
        Some(SerializedQueryKey::Range(range)) => is_within(range, key),
    }
}

fn is_within<T: Ord>(range: &Range<T>, value: &T) -> bool {
    let after_start = match &range.start {
        connection::Bound::Unbounded => true,
        connection::Bound::Included(start) => value >= start,
        connection::Bound::Excluded(start) => value > start,
    };
    after_start
        && match &range.end {
            connection::Bound::Unbounded => true,
            connection::Bound::Included(end) => value <= end,
            connection::Bound::Excluded(end) => value < end,
        }
}

/// The database under test, what it must be like, and the dice.
struct Run {
    random: Choices,
    model: Model,
    folder: TempDir,
    is_in_memory: bool,
    db: Database,
}

fn open(folder: &TempDir, is_in_memory: bool) -> Database {
    let mut configuration = StorageConfiguration::new(folder.path());
    if is_in_memory {
        configuration = configuration.memory_only();
    }
    Database::open::<Everything>(configuration).unwrap()
}

impl Run {
    fn new(seed: u64, is_in_memory: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let db = open(&folder, is_in_memory);
        Self {
            random: Choices(Random::new(seed)),
            model: Model::new(),
            folder,
            is_in_memory,
            db,
        }
    }

    fn reopen(self) -> Self {
        let Self {
            random,
            model,
            folder,
            is_in_memory,
            db,
        } = self;
        drop(db);
        let db = open(&folder, is_in_memory);
        Self {
            random,
            model,
            folder,
            is_in_memory,
            db,
        }
    }

    fn step(mut self) -> Self {
        match self.random.below(40) {
            0..30 => self.transaction(),
            30..33 => self.delete_by_view(),
            33 => self.db.compact().unwrap(),
            34 | 35 if !self.is_in_memory => self = self.reopen(),
            _ => {}
        }
        self.compare_documents();
        self.compare_views();
        if self.random.one_in(10) {
            self.compare_executed();
        }
        self
    }

    fn collection(&mut self) -> CollectionName {
        match self.random.below(6) {
            0 | 1 => Holder::collection_name(),
            2 => Draft::collection_name(),
            _ => Item::collection_name(),
        }
    }

    fn contents(&mut self, collection: &CollectionName) -> Bytes {
        let random = &mut self.random;
        let text = |random: &mut Choices| -> String {
            let letters = random.below(4);
            (0..letters)
                .map(|_| *random.pick(&['a', 'b', '\0', 'é']))
                .collect()
        };
        let bytes = if *collection == Draft::collection_name() {
            if random.one_in(4) {
                return Bytes::from(text(random).into_bytes());
            }
            let text = text(random);
            <Draft as SerializedCollection>::serialize(&Draft { text })
        } else if *collection == Item::collection_name() {
            let tags = random.below(4);
            <Item as SerializedCollection>::serialize(&Item {
                group: *random.pick(&[i8::MIN, -2, -1, 0, 1, 2, i8::MAX]),
                tags: (0..tags).map(|_| text(random)).collect(),
                text: text(random),
            })
        } else {
            let number = *random.pick(&[0, 1, 2]);
            let name = text(random);
            <Holder as SerializedCollection>::serialize(&Holder { name, number })
        };
        Bytes::from(bytes.unwrap())
    }

    /// An id that may well be in use.
    fn id(&mut self, collection: &CollectionName) -> DocumentId {
        if *collection != Holder::collection_name() {
            let id = self.random.below(25);
            return DocumentId::new::<u64, u64>(&id).unwrap();
        }
        // The last one early enough that others are given the ids below it.
        let id = match self.random.below(26) {
            25 => u8::MAX,
            other => u8::try_from(other).unwrap(),
        };
        DocumentId::new::<u8, u8>(&id).unwrap()
    }

    /// A header that is current as a rule, and otherwise stale or of no document.
    fn header(&mut self, collection: &CollectionName) -> Header {
        let documents = &self.model.collections[collection];
        let ids: Vec<_> = documents.stored.keys().cloned().collect();
        if ids.is_empty() || self.random.one_in(10) {
            let id = self.id(collection);
            let contents = self.contents(collection);
            let revision = Revision::new(&contents);
            return Header { id, revision };
        }
        let id = self.random.pick(&ids).clone();
        let documents = &self.model.collections[collection];
        let mut header = documents.header(&id).unwrap();
        if self.random.one_in(15) {
            header.revision.id += 1;
        }
        header
    }

    fn operation(&mut self) -> Operation {
        if self.random.one_in(80) {
            let unknown = bonsaidb_core::schema::Qualified::private("unknown");
            return Operation::insert(unknown, None, Vec::new());
        }
        let name = self.collection();
        let contents = self.contents(&name);
        match self.random.below(12) {
            0..3 => Operation::insert(name, None, contents),
            3..5 => Operation::insert(name.clone(), Some(self.id(&name)), contents),
            5..8 => Operation::update(name.clone(), self.header(&name), contents),
            8..10 => Operation::overwrite(name.clone(), self.id(&name), contents),
            10 => Operation::delete(name.clone(), self.header(&name)),
            _ => {
                let Header { id, revision } = self.header(&name);
                let revision = self.random.one_in(2).then_some(revision);
                let command = Command::Check { id, revision };
                Operation {
                    collection: name,
                    command,
                }
            }
        }
    }

    fn transaction(&mut self) {
        let mut transaction = Transaction::new();
        // Short ones have a chance to succeed.
        let most = *self.random.pick(&[1, 1, 2, 8]);
        for _ in 0..=self.random.below(most) {
            let operation = self.operation();
            transaction.push(operation);
        }
        let expected = self.model.apply(&transaction);
        let seen = self.db.apply_transaction(transaction.clone());
        let context = format!("{transaction:?}");
        assert_same(&seen, &expected, &context);
    }

    fn delete_by_view(&mut self) {
        let view = self.random.pick(&views()).clone();
        let filter = Some(
            self.filter(&view)
                .unwrap_or(SerializedQueryKey::Multiple(vec![])),
        );
        let sources = self.model.mappings(&self.db, &view).into_iter();
        let sources: BTreeMap<_, _> = sources
            .filter(|mapping| matches(filter.as_ref(), &mapping.key))
            .map(|mapping| (mapping.source.id.clone(), mapping.source))
            .collect();
        let count = sources.len() as u64;
        if count > 0 {
            let mut transaction = Transaction::new();
            for header in sources.into_values() {
                transaction.push(Operation::delete(view.collection.clone(), header));
            }
            self.model.apply(&transaction).unwrap();
        }
        let policy = AccessPolicy::UpdateBefore;
        let query = ViewQuery {
            skip_unreadable: true,
            ..ViewQuery::new(&view, filter, policy)
        };
        let deleted = self.db.delete_selected(query).unwrap();
        assert_eq!(deleted, count);
    }

    /// A key that the view holds, or that some document could emit.
    fn key(&mut self, view: &ViewName) -> Bytes {
        loop {
            let mappings = if self.random.one_in(2) {
                self.model.mappings(&self.db, view)
            } else {
                let id = self.id(&view.collection);
                let contents = self.contents(&view.collection);
                let document = BorrowedDocument::new(id, contents.as_slice());
                let view = self.db.schematic().view_by_name(view).unwrap();
                view.map(&document).unwrap_or_default()
            };
            if !mappings.is_empty() {
                return self.random.pick(&mappings).key.clone();
            }
        }
    }

    fn bound<T>(&mut self, value: T) -> connection::Bound<T> {
        match self.random.below(5) {
            0 => connection::Bound::Unbounded,
            1 | 2 => connection::Bound::Included(value),
            _ => connection::Bound::Excluded(value),
        }
    }

    fn filter(&mut self, view: &ViewName) -> Option<SerializedQueryKey> {
        match self.random.below(4) {
            0 => None,
            1 => Some(SerializedQueryKey::Matches(self.key(view))),
            2 => {
                let (start, end) = (self.key(view), self.key(view));
                let start = self.bound(start);
                let end = self.bound(end);
                Some(SerializedQueryKey::Range(Range { start, end }))
            }
            _ => {
                let keys = self.random.below(5);
                let keys = (0..keys).map(|_| self.key(view)).collect();
                Some(SerializedQueryKey::Multiple(keys))
            }
        }
    }

    fn sort_and_limit(&mut self) -> (Sort, Option<u32>) {
        let sort = *self.random.pick(&[Sort::Ascending, Sort::Descending]);
        let limit = self.random.one_in(2).then(|| self.random.below(12));
        (sort, limit.map(|limit| u32::try_from(limit).unwrap()))
    }

    fn compare_documents(&mut self) {
        let name = self.collection();
        let (start, end) = (self.id(&name), self.id(&name));
        let range = Range {
            start: self.bound(start),
            end: self.bound(end),
        };
        let (sort, limit) = self.sort_and_limit();
        let documents = &self.model.collections[&name];
        let within: Vec<_> = documents
            .stored
            .iter()
            .filter(|(id, _)| is_within(&range, *id))
            .map(|(id, stored)| OwnedDocument {
                header: documents.header(id).unwrap(),
                contents: stored.contents.clone(),
            })
            .collect();
        let count = self.db.count_from_collection(range.clone(), &name).unwrap();
        assert_eq!(count, within.len() as u64, "{range:?}");
        let expected = apply_order_and_limit(within, sort, limit);
        let seen = self
            .db
            .list_from_collection(range.clone(), sort, limit, &name)
            .unwrap();
        assert_eq!(
            outline(&seen),
            outline(&expected),
            "{range:?} {sort:?} {limit:?}"
        );
        let headers = self
            .db
            .list_headers_from_collection(range, sort, limit, &name)
            .unwrap();
        let expected: Vec<_> = expected
            .into_iter()
            .map(|document| document.header)
            .collect();
        assert_eq!(headers, expected);

        let id = self.id(&name);
        let seen = self.db.get_from_collection(id.clone(), &name).unwrap();
        let expected = self.model.collections[&name].header(&id);
        assert_eq!(seen.map(|document| document.header), expected);
    }

    fn compare_views(&mut self) {
        let view = self.random.pick(&views()).clone();
        let filter = self.filter(&view);
        let policy = self
            .db
            .schematic()
            .view_by_name(&view)
            .unwrap()
            .update_policy();
        let policy = if policy.is_eager() && self.random.one_in(2) {
            AccessPolicy::NoUpdate
        } else {
            AccessPolicy::UpdateBefore
        };
        let (sort, limit) = self.sort_and_limit();
        let mut expected = self.model.mappings(&self.db, &view);
        expected.retain(|mapping| matches(filter.as_ref(), &mapping.key));
        let context = format!("{view} {filter:?} {sort:?} {limit:?} {policy:?}");

        let seen = self
            .db
            .query_by_name(&view, filter.clone(), sort, limit, policy);
        let unreadable = self.model.unreadable(&self.db, &view);
        if unreadable > 0 {
            assert!(
                matches!(seen, Err(Error::IncompleteView(view)) if view.count == unreadable),
                "{context}"
            );
            let query = ViewQuery {
                order: sort,
                limit,
                skip_unreadable: true,
                ..ViewQuery::new(&view, filter, policy)
            };
            let mut pages = self
                .db
                .read_in_pages(Selection::Mappings {
                    query,
                    with_documents: false,
                })
                .unwrap();
            let seen =
                std::iter::from_fn(|| pages.next_page().unwrap()).flat_map(|page| page.mappings);
            assert_same_mappings(&seen.collect::<Vec<_>>(), &expected, sort, limit, &context);
            return self.compare_unreadable();
        }
        let seen = seen.unwrap();
        assert_same_mappings(&seen, &expected, sort, limit, &context);
        let with_documents = self
            .db
            .query_by_name_with_docs(&view, filter.clone(), sort, limit, policy)
            .unwrap();
        assert_same_mappings(&with_documents.mappings, &expected, sort, limit, &context);
        let sources: BTreeSet<_> = with_documents
            .mappings
            .iter()
            .map(|mapping| mapping.source.clone())
            .map(|source| (source.id, source.revision.sha256))
            .collect();
        let documents: BTreeSet<_> = with_documents
            .documents
            .into_iter()
            .map(|(id, document)| (id, document.header.revision.sha256))
            .collect();
        assert_eq!(documents, sources, "{context}");
        self.compare_reductions(&view, filter, policy, &expected);
        if view == ByText.view_name() {
            self.compare_unreadable();
        }
    }

    /// What the view of drafts leaves out is known as well.
    fn compare_unreadable(&self) {
        let drafts = &self.model.collections[&Draft::collection_name()].stored;
        let unreadable = drafts.iter().filter(|(_, draft)| {
            <Draft as SerializedCollection>::deserialize(&draft.contents).is_err()
        });
        let expected = unreadable.map(|(id, draft)| (id.clone(), draft.revision));
        let seen = self.db.unreadable_documents().unwrap().into_iter();
        let seen = seen.map(|document| (document.header.id, document.header.revision));
        assert_eq!(seen.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    }

    fn compare_reductions(
        &self,
        name: &ViewName,
        filter: Option<SerializedQueryKey>,
        policy: AccessPolicy,
        mappings: &[map::Serialized],
    ) {
        let context = format!("{name} {filter:?} {policy:?}");
        let reduced = self.db.reduce_by_name(name, filter.clone(), policy);
        let grouped = self.db.reduce_grouped_by_name(name, filter, policy);
        if *name == ByTag.view_name() {
            assert!(
                matches!(reduced, Err(Error::ReduceUnimplemented)),
                "{context}"
            );
            return;
        }
        let view = self.db.schematic().view_by_name(name).unwrap();
        let groups: Vec<(Vec<u8>, Vec<u8>)> = mappings
            .chunk_by(|one, next| one.key == next.key)
            .map(|group| {
                let values: Vec<_> = group
                    .iter()
                    .map(|mapping| (mapping.key.as_slice(), mapping.value.as_slice()))
                    .collect();
                (group[0].key.to_vec(), view.reduce(&values, false).unwrap())
            })
            .collect();
        let seen: Vec<_> = grouped
            .unwrap()
            .iter()
            .map(|group| (group.key.to_vec(), group.value.to_vec()))
            .collect();
        assert_eq!(seen, groups, "{context}");
        let expected = match groups.as_slice() {
            [(_, only)] => only.clone(),
            groups => {
                let groups: Vec<_> = groups
                    .iter()
                    .map(|(key, value)| (key.as_slice(), value.as_slice()))
                    .collect();
                view.reduce(&groups, true).unwrap()
            }
        };
        assert_eq!(reduced.unwrap(), expected, "{context}");
    }

    fn compare_executed(&self) {
        let mut seen = Vec::new();
        let mut next = None;
        loop {
            let executed = self.db.list_executed_transactions(next, Some(97)).unwrap();
            let Some(last) = executed.last() else { break };
            next = Some(last.id + 1);
            for executed in executed {
                let changes = executed.changes.documents().unwrap();
                seen.push(
                    changes
                        .iter()
                        .map(|(name, change)| (name.clone(), change.id.clone(), change.deleted))
                        .collect::<Vec<_>>(),
                );
            }
        }
        assert_eq!(seen.len(), self.model.executed.len());
        for (seen, expected) in seen.iter().zip(&self.model.executed) {
            assert_eq!(normalize_order(seen), normalize_order(expected));
        }
    }
}

/// In which order a view's documents are deleted is open.
fn normalize_order(changes: &[Change]) -> Vec<Change> {
    let mut changes = changes.to_vec();
    if changes.iter().all(|(_, _, deleted)| *deleted) {
        changes.sort();
    }
    changes
}

fn apply_order_and_limit<T>(mut ascending: Vec<T>, sort: Sort, limit: Option<u32>) -> Vec<T> {
    if matches!(sort, Sort::Descending) {
        ascending.reverse();
    }
    if let Some(limit) = limit {
        ascending.truncate(limit as usize);
    }
    ascending
}

fn outline(documents: &[OwnedDocument]) -> Vec<(&Header, &[u8])> {
    let outlines = documents.iter();
    outlines
        .map(|document| (&document.header, document.contents.as_slice()))
        .collect()
}

fn assert_same<T: Debug>(seen: &Result<T, Error>, expected: &Result<T, Error>, context: &str) {
    // Of several violations, any may be named.
    let is_violation =
        |result: &Result<T, Error>| matches!(result, Err(Error::UniqueKeyViolation { .. }));
    if !(is_violation(seen) && is_violation(expected)) {
        assert_eq!(format!("{seen:?}"), format!("{expected:?}"), "{context}");
    }
}

fn assert_same_mappings(
    seen: &[map::Serialized],
    expected: &[map::Serialized],
    sort: Sort,
    limit: Option<u32>,
    context: &str,
) {
    let parts = |mapping: &map::Serialized| {
        (
            mapping.key.to_vec(),
            mapping.source.clone(),
            mapping.value.to_vec(),
        )
    };
    let expected = apply_order_and_limit(expected.iter().map(parts).collect(), sort, limit);
    assert_eq!(
        seen.iter().map(parts).collect::<Vec<_>>(),
        expected,
        "{context}"
    );
}

fn run(seed: u64, steps: usize, is_in_memory: bool) {
    let mut run = Run::new(seed, is_in_memory);
    for _ in 0..steps {
        run = run.step();
    }
    run.compare_executed();
    assert!(
        run.model.executed.len() > steps / 8,
        "it did next to nothing"
    );
}

#[test]
fn in_memory() {
    with_seeds(1, |seed| run(seed, 300, true));
}

#[test]
fn on_disk_with_reopening() {
    with_seeds(1, |seed| run(seed + 100, 150, false));
}
