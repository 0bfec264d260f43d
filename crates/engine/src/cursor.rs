//! [`Cursor`]: the server-side cursor of a collection scan or an index query, which returns results in batches from one
//! MVCC snapshot.
//!
//! Between two pages a cursor holds only the snapshot and its position: no thread and no lock. Until it ends, the space of data
//! that was overwritten since cannot be reused.

use std::collections::BTreeSet;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::page::{Binding, Page, Selection};
use bonsaidb_core::internal::request::query::{Projection, Yields};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_store::Snapshot;

use crate::Result;
use crate::callers::PageCheck;
use crate::database::Engine;
use crate::documents::Documents;
use crate::documents::packed::UNKNOWN;
use crate::limits::PageCapacity;
use crate::query::{IdScan, Prepared, Scanner};
use crate::views::{Query, Reads, ViewIndex, ViewSnapshot};

/// The unread part of a selection.
pub struct Cursor {
    source: Option<Source>,
    /// The caller, if it may miss fields of the documents.
    pub(crate) reader: Option<Box<PageCheck>>,
}

/// The scan behind a cursor. The flag says whether pages have the contents of the documents.
enum Source {
    List(IdScan, bool),
    View(Arc<ViewIndex>, ViewSnapshot, Query, Binding, bool),
    Find(Box<(Prepared, Scanner)>),
}

impl Cursor {
    /// Takes the snapshot. A view is first updated according to the access policy.
    pub(crate) fn open(engine: &Arc<Engine>, selection: Selection) -> Result<Self> {
        if let (Some(ids), Selection::Find { projection, .. }) = (selection.as_list(), &selection) {
            let with_contents = matches!(projection, Projection::Documents);
            let scan = IdScan::open(engine, ids)?;
            return Ok(Self::of(Source::List(scan, with_contents)));
        }
        Ok(Self::of(match selection {
            Selection::Find { query, projection } => {
                let prepared = engine.prepare(*query, Yields::Rows(&projection))?;
                let scanner = Scanner::new(engine, &prepared, &projection)?;
                Source::Find(Box::new((prepared, scanner)))
            }
            Selection::Mappings {
                query,
                with_documents,
            } => {
                let reads = reads(with_documents);
                let view = engine.view(&query.view)?;
                let snapshot = view.with_snapshot(engine, &query, reads, |now| Ok(now.clone()))?;
                let binding = Binding::of_view(&query, &engine.schematic);
                let query = view.select_query(engine, &snapshot, &query)?;
                Source::View(Arc::clone(view), snapshot, query, binding, with_documents)
            }
        }))
    }

    const fn of(source: Source) -> Self {
        Self {
            source: Some(source),
            reader: None,
        }
    }

    /// Reads a whole selection. A view query borrows its snapshot, which is cheaper than a cursor that owns it.
    #[inline]
    pub(crate) fn read_all(engine: &Arc<Engine>, selection: Selection) -> Result<Page> {
        let repairer = &engine.housekeeper.repairer;
        let Selection::Mappings {
            ref query,
            with_documents,
        } = selection
        else {
            return repairer.run_once(|| {
                Ok(Self::open(engine, selection)?
                    .next(engine, PageCapacity::unlimited())?
                    .unwrap_or_default())
            });
        };
        let (view, mut page) = (engine.view(&query.view)?, Page::default());
        repairer.retry(|| {
            view.with_snapshot(engine, query, reads(with_documents), |snapshot| {
                let capacity = &mut PageCapacity::unlimited();
                let query = &mut view.select_query(engine, snapshot, query)?;
                page = mappings(engine, view, snapshot, query, with_documents, capacity)?;
                Ok(())
            })
        })?;
        Ok(page)
    }

    /// Returns the next page, or `None` after the last one or an error. A damaged document is part of its page.
    pub fn next(
        &mut self,
        engine: &Arc<Engine>,
        mut capacity: PageCapacity,
    ) -> Result<Option<Page>> {
        let Some(source) = &mut self.source else {
            return Ok(None);
        };
        let page = match &self.reader {
            None => source.next_page(engine, &mut capacity),
            Some(reader) => {
                capacity.flat_bytes = None;
                let page = source.next_page(engine, &mut capacity);
                page.and_then(|page| reader.check(&page).map(|()| page))
            }
        };
        if page.is_err() || !capacity.is_full {
            self.source = None;
        }
        let has_more = capacity.is_full;
        Ok(Some(Page { has_more, ..page? }))
    }
}

impl Source {
    fn next_page(&mut self, engine: &Arc<Engine>, capacity: &mut PageCapacity) -> Result<Page> {
        match self {
            Self::List(scan, with_contents) => scan.next_page(engine, *with_contents, capacity),
            Self::Find(find) => find.1.next_page(engine, &find.0, capacity),
            Self::View(view, snapshot, query, binding, with_documents) => Ok(Page {
                binding: *binding,
                ..mappings(engine, view, snapshot, query, *with_documents, capacity)?
            }),
        }
    }
}

/// Returns the next page of mappings.
#[inline]
fn mappings(
    engine: &Arc<Engine>,
    view: &ViewIndex,
    snapshot: &ViewSnapshot,
    query: &mut Query,
    with_documents: bool,
    capacity: &mut PageCapacity,
) -> Result<Page> {
    let mut page = Page::default();
    if with_documents {
        page = mappings_with_documents(engine, view, snapshot, query, capacity)?;
    } else {
        page.mappings = view.mappings_with_revisions(engine, snapshot, query, capacity)?;
    }
    page.snapshot = engine.transaction_log.snapshot_id(&snapshot.documents);
    Ok(page)
}

/// Returns the next page of mappings with their documents, including damaged ones.
fn mappings_with_documents(
    engine: &Arc<Engine>,
    view: &ViewIndex,
    snapshot: &ViewSnapshot,
    query: &mut Query,
    capacity: &mut PageCapacity,
) -> Result<Page> {
    let collection = &view.name.collection;
    let documents = documents(engine, &snapshot.documents, collection)?;
    let is_unlimited = capacity.is_unlimited();
    let mut counted = BTreeSet::new();
    let mut mappings = view.mappings(&snapshot.index, query, capacity, |mapping| {
        if is_unlimited && snapshot.is_consistent {
            return Ok(Some(0));
        }
        let id = &mapping.source.id;
        let length = match source_bytes(engine, view, snapshot, &documents, mapping) {
            Err(error) if error.is_damaged_data() => Some(0),
            length => length?,
        };
        let Some(length) = length else {
            return Ok(None);
        };
        // The first document is free, so that each mapping of a large document does not need its own page.
        let counts = !is_unlimited && counted.insert(id.clone()) && counted.len() > 1;
        Ok(Some(if counts { length } else { 0 }))
    })?;
    let ids = distinct(
        mappings
            .iter()
            .map(|mapping| mapping.source.id.clone())
            .collect_vec(),
    );

    let page = documents.get_all(&ids)?;
    for Serialized { source, .. } in mappings
        .iter_mut()
        .filter(|mapping| mapping.source.revision == UNKNOWN)
    {
        if let Ok(position) = page
            .documents
            .binary_search_by(|document| document.header.id.cmp(&source.id))
        {
            source.revision = page.documents[position].header.revision;
        }
    }
    Ok(Page { mappings, ..page })
}

/// Returns the size of a mapping's document, or `None` if the document no longer emits the mapping.
fn source_bytes(
    engine: &Arc<Engine>,
    view: &ViewIndex,
    snapshot: &ViewSnapshot,
    documents: &Documents<'_, Snapshot>,
    mapping: &Serialized,
) -> Result<Option<usize>> {
    let source = &mapping.source;
    let Some((header, length)) = documents.header_and_size(&source.id)? else {
        return Ok(None);
    };
    let is_current = match source.revision {
        UNKNOWN if snapshot.is_consistent => true,
        UNKNOWN => documents.get(&source.id)?.map_or(Ok(false), |document| {
            view.still_emits(engine, &snapshot.index, document, mapping)
        })?,
        revision => revision == header.revision,
    };
    Ok(is_current.then_some(length))
}

#[inline]
pub(crate) fn documents<'a>(
    engine: &'a Engine,
    reader: &'a Snapshot,
    collection: &CollectionName,
) -> Result<Documents<'a, Snapshot>> {
    let collection = engine.collection(collection)?;
    Ok(Documents { reader, collection })
}

pub(crate) fn distinct(mut ids: Vec<DocumentId>) -> Vec<DocumentId> {
    ids.sort_unstable();
    ids.dedup();
    ids
}

const fn reads(with_documents: bool) -> Reads<'static> {
    if with_documents {
        Reads::Documents
    } else {
        Reads::Mappings
    }
}
