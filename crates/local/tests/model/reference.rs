//! The reference model of the model-based test: sorted maps of documents, with views recomputed for each query.

use super::*;

#[derive(Clone)]
pub struct Stored {
    pub revision: Revision,
    pub contents: Bytes,
}

/// One collection: its documents, and the greatest id it ever had.
#[derive(Clone, Default)]
pub struct Documents {
    pub stored: BTreeMap<DocumentId, Stored>,
    pub greatest: Option<DocumentId>,
    /// The longest gap between high-water marks: its length, and the id before it.
    pub gap: (u64, u64),
    /// The last id that was assigned below the greatest.
    pub last_below: Option<u64>,
}

impl Documents {
    pub fn header(&self, id: &DocumentId) -> Option<Header> {
        let stored = self.stored.get(id)?;
        Some(Header {
            id: id.clone(),
            revision: stored.revision,
        })
    }
}

pub type Change = (CollectionName, DocumentId, bool);

#[derive(Clone, Default)]
pub struct Model {
    pub collections: BTreeMap<CollectionName, Documents>,
    pub executed: Vec<Vec<Change>>,
}

impl Model {
    pub fn new() -> Self {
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

    pub fn apply(&mut self, transaction: &Transaction) -> Result<Vec<OperationResult>, Error> {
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
            Command::Modify(_) | Command::Save { .. } | Command::Upsert(_) => {
                unreachable!("the model generates none")
            }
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

    /// Returns the expected mappings, sorted by key and id.
    pub fn mappings(&self, db: &Database, view: &ViewName) -> Vec<map::Serialized> {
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
    pub fn unreadable(&self, db: &Database, view: &ViewName) -> u64 {
        let serialized = db.schematic().view_by_name(view).unwrap();
        let documents = self.collections[&view.collection].stored.iter();
        let documents = documents
            .map(|(id, stored)| BorrowedDocument::new(id.clone(), stored.contents.as_slice()));
        documents
            .filter(|document| serialized.check_document(document).is_err())
            .count() as u64
    }
}

pub fn number(collection: &CollectionName, id: &DocumentId) -> u64 {
    if *collection == Holder::collection_name() {
        u64::from(id.deserialize::<u8>().unwrap())
    } else {
        id.deserialize().unwrap()
    }
}

pub fn id_of(collection: &CollectionName, number: u64) -> DocumentId {
    if *collection == Holder::collection_name() {
        DocumentId::new::<u8, u8>(&u8::try_from(number).unwrap()).unwrap()
    } else {
        DocumentId::from_u64(number)
    }
}

pub fn matches(filter: Option<&SerializedQueryKey>, key: &Bytes) -> bool {
    match filter {
        None => true,
        Some(SerializedQueryKey::Matches(wanted)) => wanted == key,
        Some(SerializedQueryKey::Multiple(wanted)) => wanted.contains(key),
        Some(SerializedQueryKey::Range(range)) => is_within(range, key),
    }
}

pub fn is_within<T: Ord>(range: &Range<T>, value: &T) -> bool {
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
