//! The generators of random documents, operations and queries for the model-based test.

use super::*;

impl Run {
    pub fn collection(&mut self) -> CollectionName {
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

    /// Returns an id that is likely to be in use.
    pub fn id(&mut self, collection: &CollectionName) -> DocumentId {
        if *collection != Holder::collection_name() {
            let id = self.random.below(25);
            return DocumentId::new::<u64, u64>(&id).unwrap();
        }
        // Take the maximum id early, so that later pushes get lower ids.
        let id = match self.random.below(26) {
            25 => u8::MAX,
            other => u8::try_from(other).unwrap(),
        };
        DocumentId::new::<u8, u8>(&id).unwrap()
    }

    /// Returns a header that is usually current, and otherwise stale or of a missing document.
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

    pub fn operation(&mut self) -> Operation {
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

    /// A key that the view holds, or that some document could emit.
    pub fn key(&mut self, view: &ViewName) -> Bytes {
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

    pub fn bound<T>(&mut self, value: T) -> connection::Bound<T> {
        match self.random.below(5) {
            0 => connection::Bound::Unbounded,
            1 | 2 => connection::Bound::Included(value),
            _ => connection::Bound::Excluded(value),
        }
    }

    pub fn filter(&mut self, view: &ViewName) -> Option<SerializedQueryKey> {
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

    pub fn sort_and_limit(&mut self) -> (Sort, Option<u32>) {
        let sort = *self.random.pick(&[Sort::Ascending, Sort::Descending]);
        let limit = self.random.one_in(2).then(|| self.random.below(12));
        (sort, limit.map(|limit| u32::try_from(limit).unwrap()))
    }
}
