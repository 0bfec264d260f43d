//! Point reads, range scans and counts of documents in one snapshot.

use std::ops::{Bound, ControlFlow};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::connection;
use bonsaidb_core::connection::{Range, Sort};
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::request::page::{DamagedDocument, FlatDocuments, Page};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{self as store, Direction, KeyGap, Read};

use crate::documents::Collection;
use crate::documents::packed::{self, REVISION_BYTES};
use crate::limits::{Budget, PageCapacity};
use crate::tables::{ABSENT, continue_if};
use crate::{Error, Result};

/// The documents of a collection in one snapshot, or in a plan.
pub struct Documents<'a, R> {
    /// The snapshot or plan.
    pub reader: &'a R,
    /// The collection.
    pub collection: &'a Collection,
}

/// The cursor of a range scan: the documents that remain to be read.
pub struct List {
    ids: Range<DocumentId>,
    order: Sort,
    limit: usize,
    /// The documents to omit.
    pub hidden: Option<Hidden>,
}

/// A predicate that selects the ids of documents which a scan must omit.
pub type Hidden = Box<dyn Fn(&[u8]) -> Result<bool> + Send + Sync>;

impl List {
    /// Starts a scan of at most `limit` documents.
    pub fn new(ids: Range<DocumentId>, order: Sort, limit: Option<u64>) -> Self {
        let limit = limit.and_then(|limit| usize::try_from(limit).ok());
        Self {
            ids,
            order,
            limit: limit.unwrap_or(usize::MAX),
            hidden: None,
        }
    }

    /// Advances past `count` documents, to `next`.
    fn advance(&mut self, count: usize, next: DocumentId) {
        let next = connection::Bound::Included(next);
        match self.order {
            Sort::Ascending => self.ids.start = next,
            Sort::Descending => self.ids.end = next,
        }
        self.limit -= count;
    }
}

impl<R: Read> Documents<'_, R> {
    /// Reads a document by id.
    pub fn get(&self, id: &DocumentId) -> Result<Option<OwnedDocument>> {
        self.visit_value(id, |bytes, id| self.document(bytes, id))
    }

    fn document(&self, bytes: &[u8], id: DocumentId) -> Result<OwnedDocument> {
        packed::document(self.reader, &self.collection.packing, bytes, id)
    }

    fn header(&self, bytes: &[u8], id: DocumentId) -> Result<Header> {
        packed::header(self.reader, &self.collection.packing, bytes, id)
    }

    /// Returns the header and the decoded size of a document.
    pub fn header_and_size(&self, id: &DocumentId) -> Result<Option<(Header, usize)>> {
        self.visit_value(id, |bytes, id| {
            let length = packed::length(bytes, &id)?;
            Ok((self.header(bytes, id)?, length))
        })
    }

    fn visit_value<T>(
        &self,
        id: &DocumentId,
        decode: impl Fn(&[u8], DocumentId) -> Result<T>,
    ) -> Result<Option<T>> {
        if self.collection.documents == ABSENT {
            return Ok(None);
        }
        let mut decoded = None;
        self.reader
            .visit_value(self.collection.documents, id, &mut |bytes| {
                decoded = Some(decode(bytes, id.clone()));
            })?;
        decoded.transpose()
    }

    /// Returns the next page of a scan, including its damaged documents.
    pub fn list(&self, list: &mut List, capacity: &mut PageCapacity) -> Result<Page> {
        let mut page = Page::default();
        let is_flat = capacity.flat_bytes.is_some();
        page.flat = FlatDocuments::with_capacity(capacity.flat_bytes.unwrap_or(0));
        self.scan(list, capacity, packed::length, |bytes, key| {
            let document = match bytes {
                Ok(bytes) if is_flat => {
                    let append = |contents: &mut _| {
                        packed::append_contents(
                            self.reader,
                            &self.collection.packing,
                            bytes,
                            key.try_into()?,
                            contents,
                        )
                    };
                    let Err(error) = page.flat.push(append) else {
                        return Ok(());
                    };
                    Err(error)
                }
                bytes => bytes.and_then(|bytes| self.document(bytes, DocumentId::try_from(key)?)),
            };
            self.add(&mut page, key, document)
        })?;
        Ok(page)
    }

    /// Adds a document, or its damage, to a page.
    fn add(&self, page: &mut Page, id: &[u8], document: Result<OwnedDocument>) -> Result<()> {
        match document {
            Ok(document) => page.documents.push(document),
            Err(error) => {
                let id = DocumentId::try_from(id)?;
                page.damaged.push(DamagedDocument {
                    error: describe_damage(&self.collection.name, &id, error)?,
                    id,
                    after: page.documents.len() + page.flat.count(),
                });
            }
        }
        Ok(())
    }

    /// Returns the next page of documents without their contents. It fails at a damaged one.
    pub fn headers(&self, list: &mut List, capacity: &mut PageCapacity) -> Result<Page> {
        let mut page = Page::default();
        let length = |_: &[u8], id: &[u8]| Ok(REVISION_BYTES + id.len());
        self.scan(list, capacity, length, |bytes, key| {
            page.documents.push(OwnedDocument {
                header: self.header(bytes?, DocumentId::try_from(key)?)?,
                contents: Vec::new().into(),
            });
            Ok(())
        })?;
        Ok(page)
    }

    /// Counts the documents that remain of a scan. O(n).
    pub fn count(&self, list: &List) -> Result<u64> {
        if self.collection.documents == ABSENT {
            return Ok(0);
        }
        let documents = self.collection.documents;
        let mut entries = self
            .reader
            .range(documents, bounds(&list.ids), Direction::Ascending)?;
        let Some(hidden) = &list.hidden else {
            return Ok(entries.count_rows()?.min(list.limit as u64));
        };
        let mut count = 0;
        entries.visit(|id, _| {
            count += u64::from(!hidden(id)?);
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        Ok(count.min(list.limit as u64))
    }

    /// Calls `add` with each row and its id until the page is full. A damaged row counts as empty.
    fn scan(
        &self,
        list: &mut List,
        capacity: &mut PageCapacity,
        length: impl Fn(&[u8], &[u8]) -> Result<usize>,
        mut add: impl FnMut(Result<&[u8]>, &[u8]) -> Result<()>,
    ) -> Result<()> {
        if list.limit == 0 || self.collection.documents == ABSENT {
            return Ok(());
        }
        let (ids, order) = (bounds(&list.ids), direction(list.order));
        let mut entries = self
            .reader
            .range_past_damage(self.collection.documents, ids, order)?;
        if capacity.bypasses_cache {
            entries.bypass_cache();
        }
        let (mut found, mut next) = (0, None);
        entries.visit_all(|key, bytes| {
            if let Some(hidden) = &list.hidden
                && !matches!(bytes, Err(store::Error::DamagedPage { .. }))
                && hidden(key)?
            {
                return Ok(ControlFlow::Continue(()));
            }
            let taken = bytes
                .as_ref()
                .ok()
                .and_then(|bytes| length(bytes, key).ok());
            if !capacity.take(taken.unwrap_or(0)) {
                next = Some(DocumentId::try_from(key)?);
                return Ok::<_, Error>(ControlFlow::Break(()));
            }
            add(bytes.map_err(Error::from), key)?;
            found += 1;
            Ok(continue_if(found != list.limit))
        })?;
        if let Some(next) = next {
            list.advance(found, next);
        }
        Ok(())
    }
}

impl Documents<'_, store::Snapshot> {
    /// Returns the existing documents in id order, once for each occurrence of their id.
    pub fn get_multiple(
        &self,
        ids: &[DocumentId],
        mut budget: Budget,
    ) -> Result<Vec<OwnedDocument>> {
        let mut ids = ids.to_vec();
        ids.sort_unstable();
        let (mut documents, mut repeated) = (Vec::new(), Budget::REPEATED);
        // For a few ids, the multi-get of `get_all` takes more instructions than this loop.
        for same in ids.chunk_by(DocumentId::eq) {
            if let Some(document) = self.get(&same[0])? {
                budget.spend(document.contents.len())?;
                repeated.spend(document.contents.len().saturating_mul(same.len() - 1))?;
                documents.extend(std::iter::repeat_n(document, same.len()));
            }
        }
        Ok(documents)
    }

    /// Returns the existing documents for sorted `ids`, including damaged ones.
    pub fn get_all(&self, ids: &[DocumentId]) -> Result<Page> {
        let mut page = Page::default();
        if self.collection.documents != ABSENT {
            page.documents.reserve(ids.len());
            let keys = ids.iter().map(|id| &id[..]).collect_vec();
            self.reader
                .visit_many(self.collection.documents, &keys, |position, stored| {
                    let document = stored
                        .map_err(Error::from)
                        .and_then(|stored| self.document(stored, ids[position].clone()));
                    self.add(&mut page, keys[position], document)
                })?;
        }
        Ok(page)
    }
}

/// Returns the error that names a damaged document. Fails with `error` if that is not damage.
pub(crate) fn describe_damage(
    collection: &CollectionName,
    id: &DocumentId,
    error: Error,
) -> Result<core::Error> {
    Ok(core::Error::damaged(match error {
        Error::Store(store::Error::DamagedPage { keys, .. }) => lost(collection, &keys),
        Error::Store(store::Error::Corrupted { .. }) => display::damaged_unwritable(collection, id),
        _ if error.is_damaged_data() => display::damaged(collection, id),
        _ => return Err(error),
    }))
}

/// Describes the documents of a damaged page by the ids of their neighbours.
pub fn lost(collection: &CollectionName, keys: &KeyGap) -> String {
    let ids = [&keys.after, &keys.before].map(|key| DocumentId::try_from(key.as_deref()?).ok());
    display::lost(collection, [ids[0].as_ref(), ids[1].as_ref()])
}

fn bounds(ids: &Range<DocumentId>) -> (Bound<&[u8]>, Bound<&[u8]>) {
    let bytes = |bound| Bound::<&DocumentId>::from(bound).map(|id| &**id);
    (bytes(&ids.start), bytes(&ids.end))
}

/// Returns the scan direction for a sort order.
pub const fn direction(order: Sort) -> Direction {
    match order {
        Sort::Ascending => Direction::Ascending,
        Sort::Descending => Direction::Descending,
    }
}
