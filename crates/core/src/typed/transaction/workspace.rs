//! The private workspace of one attempt at a transaction: its read set, its cached documents and its buffered writes. It does no I/O.
//!
//! Invariants:
//! 1. The read set covers the stored revision of each cached document, by its id or by a query, unless its id was reserved.
//! 2. A document is cached before it is written.
//! 3. An attempt that has failed stays failed, even if the closure ignores the error.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::lent::Lent;
use crate::request::write::reads::{ClosureRead, QueryRead, Read, ReadResult, ReadSet, ReadSets};
use crate::request::write::{Operation, Write};
use crate::typed::document::{DocumentId, Header, OwnedDocument, Revision};
use crate::typed::schema::{CollectionName, Schematic};
use crate::value::names::RustType;
use crate::{Error, Result};

#[derive(Default)]
pub(super) struct Workspace {
    collections: BTreeMap<CollectionName, CollectionWorkspace>,
    /// The number of reads so far.
    pub reads: u64,
    /// The document of the last `get_mut`, until the next operation.
    pub lent: Option<Lent>,
    /// The error that has ended this attempt.
    pub failure: Option<Error>,
}

/// The part of a workspace that is in one collection.
#[derive(Default)]
pub(super) struct CollectionWorkspace {
    reads: Arc<ReadSet>,
    documents: BTreeMap<DocumentId, Cached>,
    /// The documents written since the last query.
    unsent: BTreeSet<DocumentId>,
    /// The type of the call that is using the collection.
    user: Option<&'static RustType>,
}

#[derive(Default)]
struct Cached {
    /// The revision in the database.
    stored: Option<Revision>,
    /// The document as the transaction sees it.
    current: Option<OwnedDocument>,
    /// Whether it was written with a time that has passed. The commit still stores it, so that the database's clock decides.
    has_expired: bool,
    /// Whether it was deleted. A new document under its id inherits nothing.
    was_deleted: bool,
    /// The type that has written `current`.
    writer: Option<&'static RustType>,
}

impl Workspace {
    pub fn collection(&mut self, name: &CollectionName) -> &mut CollectionWorkspace {
        let part = self.collections.entry(name.clone()).or_default();
        part.user = name.rust_type();
        part
    }

    /// Buffers the write of the lent document, and fails if the attempt has failed.
    pub fn flush(&mut self) -> Result<()> {
        if let Some(lent) = self.lent.take() {
            match (lent.serialize)(&lent.id, &*lent.contents) {
                Ok(after) => {
                    let part = self.collection(&lent.collection);
                    let stored = lent
                        .before
                        .and_then(|read| Some((read, part.get(&lent.id)?)));
                    let contents = match stored {
                        Some((read, stored)) => read.keep(&stored.contents, after),
                        None => after,
                    };
                    part.put(lent.id, contents);
                }
                Err(error) => self.failure = Some(error),
            }
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Returns all reads so far.
    fn read_sets(&self) -> ReadSets {
        let mut sets = Vec::new();
        for (collection, CollectionWorkspace { reads, .. }) in &self.collections {
            if !(reads.documents.is_empty() && reads.queries.is_empty()) {
                sets.push((collection.clone(), Arc::clone(reads)));
            }
        }
        ReadSets(sets)
    }

    /// Returns the write that only confirms the reads.
    pub fn confirmation(&self) -> Write {
        Write {
            reads: self.read_sets(),
            ..Write::default()
        }
    }

    /// Returns the request for a read. A query gets the writes that it must see.
    pub fn request(&mut self, collection: &CollectionName, read: &mut Read) -> ClosureRead {
        if let Read::Query(query) = read {
            let part = self.collection(collection);
            query.writes = part
                .unsent
                .iter()
                .map(|id| (id.clone(), part.get(id).cloned()))
                .collect();
        }
        ClosureRead {
            earlier: self.read_sets(),
            collection: collection.clone(),
            read: read.clone(),
        }
    }

    /// Adds a read to the read set, and returns the output of a query.
    pub fn record(
        &mut self,
        collection: &CollectionName,
        read: Read,
        result: ReadResult,
    ) -> Vec<u8> {
        let part = self.collection(collection);
        match read {
            Read::Documents(ids) => part.record_documents(ids, result.documents),
            Read::Query(query) => part.record_query(*query, result.digest),
            Read::NewIds(_) => {}
        }
        for part in self.collections.values_mut() {
            Arc::make_mut(&mut part.reads).version = result.version;
        }
        self.reads += 1;
        result.output.into_vec()
    }

    /// Returns the write with the reads, and one operation for each document that differs from the stored one.
    pub fn into_commit(self) -> Write {
        let mut write = self.confirmation();
        for (collection, part) in self.collections {
            for (
                id,
                Cached {
                    stored,
                    current,
                    was_deleted,
                    writer,
                    ..
                },
            ) in part.documents
            {
                let collection = collection.clone().with_type(writer);
                write.operations.push(match (stored, current) {
                    (None, Some(new)) => Operation::insert(collection, Some(id), new.contents),
                    (Some(revision), None) => {
                        Operation::delete(collection, Header { id, revision })
                    }
                    (Some(revision), Some(new)) if new.header.revision == revision => continue,
                    (Some(revision), Some(new)) if was_deleted => {
                        Operation::update(collection, Header { id, revision }, new.contents)
                    }
                    (Some(revision), Some(new)) => {
                        Operation::save(collection, id, Some(revision), new.contents)
                    }
                    (None, None) => continue,
                });
            }
        }
        write
    }
}

impl CollectionWorkspace {
    /// Whether the document, or its absence, is cached.
    pub fn is_cached(&self, id: &DocumentId) -> bool {
        self.documents.contains_key(id)
    }

    pub fn get(&self, id: &DocumentId) -> Option<&OwnedDocument> {
        self.documents.get(id)?.current.as_ref()
    }

    /// Like [`visible`](Self::visible), for a change in place. The commit has one type for each document.
    pub fn to_change(
        &self,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<&OwnedDocument> {
        let writer = self.documents.get(id).and_then(|cached| cached.writer);
        if (writer.zip(self.user)).is_some_and(|(one, other)| (one.id)() != (other.id)()) {
            return Err(Error::invalid_request(format!(
                "one transaction changes a document of `{collection}` through two types"
            )));
        }
        let not_found = || Error::DocumentNotFound(collection.clone(), Box::new(id.clone()));
        self.visible(id).ok_or_else(not_found)
    }

    /// Like [`get`](Self::get), without the writes that have expired.
    pub fn visible(&self, id: &DocumentId) -> Option<&OwnedDocument> {
        self.documents
            .get(id)
            .filter(|cached| !cached.has_expired)?
            .current
            .as_ref()
    }

    /// Hides the written documents among `ids` that have expired. The database hides the stored ones.
    pub fn hide_expired(
        &mut self,
        schematic: &Schematic,
        collection: &CollectionName,
        ids: &[DocumentId],
    ) {
        for id in ids {
            if let Some(cached) = self.documents.get_mut(id)
                && let Some(written) = &cached.current
                && cached.stored != Some(written.header.revision)
            {
                cached.has_expired = schematic.has_expired(collection, written);
            }
        }
    }

    /// Caches a stored document, unless its id is cached.
    pub fn cache(&mut self, document: OwnedDocument) {
        self.documents
            .entry(document.header.id.clone())
            .or_insert(Cached {
                stored: Some(document.header.revision),
                current: Some(document),
                ..Cached::default()
            });
    }

    /// Buffers a write, and returns the document with the revision that the commit will give it.
    pub fn put(&mut self, id: DocumentId, contents: Vec<u8>) -> &OwnedDocument {
        self.unsent.insert(id.clone());
        let cached = self.documents.entry(id.clone()).or_default();
        (cached.has_expired, cached.writer) = (false, self.user);
        let mut revision = Revision::new(&contents);
        if let Some(stored) = cached.stored {
            revision.id = stored
                .id
                .saturating_add((stored.sha256 != revision.sha256).into());
        }
        cached.current.insert(OwnedDocument {
            header: Header { id, revision },
            contents: contents.into(),
        })
    }

    /// Buffers a deletion, and returns the document.
    pub fn delete(&mut self, id: &DocumentId) -> Option<OwnedDocument> {
        let cached = self.documents.get_mut(id)?;
        let document = cached.current.take()?;
        cached.was_deleted = true;
        self.unsent.insert(id.clone());
        Some(document)
    }

    fn record_documents(&mut self, ids: Vec<DocumentId>, found: Vec<OwnedDocument>) {
        for document in found {
            self.cache(document);
        }
        for id in ids {
            let stored = self.documents.entry(id.clone()).or_default().stored;
            Arc::make_mut(&mut self.reads).documents.insert(id, stored);
        }
    }

    fn record_query(&mut self, query: QueryRead, digest: [u8; 32]) {
        self.unsent.clear();
        Arc::make_mut(&mut self.reads).queries.push((query, digest));
    }
}
