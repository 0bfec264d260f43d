//! The map step of indexing: it runs a view's map function on documents to produce index entries, in parallel for
//! batches.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{BorrowedDocument, DocumentId, OwnedDocument, Revision};
use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::{self, map};
use bonsaidb_store::KEY_BYTES_MAX;

use crate::context::Context;
use crate::documents::packed::{UNKNOWN, with_hash};
use crate::documents::replaced::SHORT_BYTES_MAX;
use crate::index::Changed;
use crate::user_code;
use crate::views::ViewIndex;
use crate::views::entry::Layout;
use crate::{Error, Result, parallel};

/// A key up to this length fits, whatever its escaping and document id.
const LONG_KEY_BYTES: usize = KEY_BYTES_MAX / 4;

/// Below this many documents per thread, another thread and its allocator arena cost more than they save.
const DOCUMENTS_PER_THREAD_MIN: usize = 1_024;

/// The mappings of one document, sorted by encoded key. Values of one key are in emission order.
#[derive(Debug, Default)]
pub struct Emissions {
    mappings: Vec<map::Serialized>,
    /// Set if the document cannot be read, so that it emits nothing: its revision and the reason.
    unreadable: Option<(Revision, String)>,
    /// Whether the document is short enough for its keys to be derived again.
    pub is_short: bool,
}

impl Emissions {
    pub const fn new(mappings: Vec<map::Serialized>) -> Self {
        Self {
            mappings,
            unreadable: None,
            is_short: false,
        }
    }

    pub const fn of_unreadable(revision: Revision, reason: String) -> Self {
        Self {
            mappings: Vec::new(),
            unreadable: Some((revision, reason)),
            is_short: false,
        }
    }

    /// Returns a message if a key is too long to be indexed.
    pub fn key_limit_error(&self, layout: Layout, id: &DocumentId) -> Option<String> {
        let is_too_long = |key: &&[u8]| {
            key.len() > LONG_KEY_BYTES && layout.entry_key(key, id).len() > KEY_BYTES_MAX
        };
        let length = self.keys().find(is_too_long)?.len();
        let id = display::Id(id);
        Some(format!(
            "a key that document {id} emits has {length} bytes, which is over the limit of \
             {KEY_BYTES_MAX} bytes with the id"
        ))
    }

    pub fn unreadable(&self) -> Option<(Revision, &str)> {
        let (revision, reason) = self.unreadable.as_ref()?;
        Some((*revision, reason))
    }

    /// Whether the document needs a row in the [reverse index](super::emitted).
    pub const fn has_row(&self, derives_keys: bool) -> bool {
        self.unreadable.is_some() || !(self.mappings.is_empty() || derives_keys && self.is_short)
    }

    pub fn iter(&self) -> impl Iterator<Item = &map::Serialized> {
        self.mappings.iter()
    }

    /// Returns the mappings grouped by key, one group for each entry.
    pub fn entries(&self) -> impl Iterator<Item = &[map::Serialized]> {
        self.mappings
            .chunk_by(|one, next| one.key[..] == next.key[..])
    }

    /// Returns the distinct keys, ascending.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.entries().map(|mappings| mappings[0].key.as_slice())
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        let found = self
            .mappings
            .binary_search_by(|mapping| mapping.key.as_slice().cmp(key));
        found.is_ok()
    }
}

/// Maps one document.
pub fn map(
    view: &dyn view::Serialized,
    name: &ViewName,
    document: &BorrowedDocument<'_>,
) -> Result<Emissions> {
    let id = display::Id(&document.header.id);
    let kind = match view.kind() {
        ViewKind::Custom => "the map function of view",
        ViewKind::Index | ViewKind::CountingIndex => "the index",
    };
    let what = format_args!("{kind} `{name}`, for document {id}");
    let mut mappings = user_code::call(what, || view.map(document))?;
    for mapping in &mut mappings {
        // A mapping belongs to the document that emitted it, whatever header it carries.
        mapping.source.clone_from(&document.header);
        if view.kind() != ViewKind::Custom {
            mapping.source.revision = UNKNOWN;
        }
    }
    if mappings.len() > 1 {
        mappings.sort_by(|one, other| one.key.as_slice().cmp(&other.key));
    }
    Ok(Emissions {
        is_short: document.contents.len() <= SHORT_BYTES_MAX,
        ..Emissions::new(mappings)
    })
}

/// Maps all of `documents`, in parallel, and keeps their order. Those that cannot be read emit nothing.
pub fn map_all(
    index: &ViewIndex,
    context: &Context,
    documents: &[Changed],
) -> Result<Vec<(DocumentId, Emissions)>> {
    let view = context.schematic.view_by_name(&index.name)?;
    let threads = context.options.parallelization;
    let push = |mapped: &mut Vec<_>, id, emissions| mapped.push((id, emissions));
    let chunks = map_chunks(view, index, documents, threads, push)?;
    Ok(chunks.into_iter().flatten().collect_vec())
}

/// Maps `documents` on up to `threads` threads, each with its own accumulator. Returns the accumulators in document
/// order. The documents are borrowed, because freeing them on other threads would contend for the allocator.
pub fn map_chunks<T: Default + Send>(
    view: &dyn view::Serialized,
    index: &ViewIndex,
    documents: &[Changed],
    threads: usize,
    add: impl Fn(&mut T, DocumentId, Emissions) + Sync,
) -> Result<Vec<T>> {
    let map_chunk = |chunk: &[Changed]| {
        let mut mapped = T::default();
        for document in chunk {
            let emissions = map_changed(view, index, document)?;
            add(&mut mapped, document.id().clone(), emissions);
        }
        Ok::<_, Error>(mapped)
    };
    let threads = threads
        .min(documents.len() / DOCUMENTS_PER_THREAD_MIN)
        .max(1);
    if threads == 1 {
        return Ok(vec![map_chunk(documents)?]);
    }
    let chunk = documents.len().div_ceil(threads);
    parallel::map(documents.chunks(chunk), map_chunk)
        .into_iter()
        .try_collect_vec()
}

fn map_changed(
    view: &dyn view::Serialized,
    index: &ViewIndex,
    document: &Changed,
) -> Result<Emissions> {
    let (header, reason) = match document {
        Changed::Deleted(_) => return Ok(Emissions::default()),
        Changed::Damaged(header) => (
            header.clone(),
            display::damaged(&index.name.collection, &header.id),
        ),
        Changed::Present(OwnedDocument { header, contents }) => {
            let mut document = BorrowedDocument {
                header: header.clone(),
                contents: contents[..].into(),
            };
            if index.kind == ViewKind::Custom {
                document.header.revision = with_hash(header.revision, contents);
            }
            let reason = match map(view, &index.name, &document) {
                Ok(emissions) => match emissions.key_limit_error(index.layout, &header.id) {
                    // One document must not block the indexing of all others.
                    Some(reason) => reason,
                    None => return Ok(emissions),
                },
                // Only an unreadable document is skipped. Any other error fails the update.
                Err(error) => {
                    let reason = index.skipped.reason(view, &document).ok_or(error);
                    reason.inspect_err(|_| index.counters.add_error())?
                }
            };
            document.header.revision = with_hash(document.header.revision, contents);
            (document.header, reason)
        }
    };
    index.counters.add_error();
    Ok(index.skipped.report(&header, &reason))
}
