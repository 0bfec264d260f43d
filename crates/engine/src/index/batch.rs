//! The input of an index build or catch-up: it reads the next batch of unindexed or changed documents, bounded in count
//! and in bytes.

use std::ops::ControlFlow;

use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_store::{Read, Snapshot, TableId};

use crate::documents::change_log::{self, Before, ChangePosition, LoggedChange};
use crate::documents::packed::UNKNOWN;
use crate::documents::replaced::ReplacedRows;
use crate::documents::{Collection, packed};
use crate::index::{IndexPosition, multi_get};
use crate::{Error, Result};

/// Returns the most documents in a batch. The byte limit is not enough: short and deleted documents take memory too.
fn documents_max(collection: &Collection) -> usize {
    (collection.batch_bytes / 256).min(8_192)
}

/// The most documents in one multi-get.
const MULTI_GET_MAX: usize = 1_024;
/// The size of the first multi-get, while document sizes are unknown.
const MULTI_GET_MIN: usize = 16;

/// The replaced rows that an index needs for each document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replaced {
    /// It needs none.
    None,
    /// That of its first change.
    First,
    /// Those of all its changes.
    All,
}

/// The part of the change log that an index reads.
pub struct Interest<'a> {
    /// Returns whether a change can affect the index.
    pub is_affected: &'a dyn Fn(LoggedChange<'_>) -> Result<bool>,
    /// The rows that it needs of these changes.
    pub replaced: Replaced,
}

/// Documents to index. `S` is the index's stored state, which contains its cursor.
#[derive(Debug)]
pub struct Batch<S> {
    /// The documents, in id order.
    pub documents: Vec<Changed>,
    /// Former short revisions of them, each `None` if it is gone.
    pub replaced: Vec<(DocumentId, Option<OwnedDocument>)>,
    /// If replaced rows are read, those whose first change is their insertion.
    pub inserted: Vec<DocumentId>,
    /// The state of the index after this batch.
    pub next: S,
    /// Whether the index is current with the snapshot after this batch.
    pub is_last: bool,
}

impl<S: AsMut<IndexPosition>> Batch<S> {
    /// Reads the next batch after the cursor of `state`.
    pub fn read(snapshot: &Snapshot, collection: &Collection, state: S) -> Result<Self> {
        let interest = Interest {
            is_affected: &|_| Ok(true),
            replaced: Replaced::None,
        };
        Self::read_for(snapshot, collection, state, &interest)
    }

    /// Like [`read`](Self::read), but skips the changes that are of no interest.
    pub fn read_for(
        snapshot: &Snapshot,
        collection: &Collection,
        mut state: S,
        interest: &Interest<'_>,
    ) -> Result<Self> {
        match state.as_mut().scan_from.clone() {
            Some(from) => Self::scan(snapshot, collection, state, &from),
            None => Self::changes(snapshot, collection, state, interest),
        }
    }

    /// Reads the next documents of a build's scan.
    fn scan(
        snapshot: &Snapshot,
        collection: &Collection,
        mut next: S,
        from: &[u8],
    ) -> Result<Self> {
        let mut documents = Vec::new();
        let mut bytes = 0;
        next.as_mut().scan_from = None;
        let mut entries = snapshot.range_from(collection.documents, from)?;
        entries.bypass_cache();
        entries.visit(|key, value| {
            if documents.len() >= documents_max(collection) || bytes >= collection.batch_bytes {
                next.as_mut().scan_from = Some(key.to_vec());
                return Ok::<_, Error>(ControlFlow::Break(()));
            }
            let id = DocumentId::try_from(key)?;
            let document = read(snapshot, collection, id, value)?;
            bytes += document.length();
            documents.push(document);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(Self {
            documents,
            replaced: Vec::new(),
            inserted: Vec::new(),
            next,
            // The changes since the start of the scan follow.
            is_last: false,
        })
    }

    /// Reads the next documents of the change log, each once.
    fn changes(
        snapshot: &Snapshot,
        collection: &Collection,
        mut next: S,
        interest: &Interest<'_>,
    ) -> Result<Self> {
        let (mut ids, mut replaced, mut inserted) =
            (foldhash::HashSet::default(), Vec::new(), Vec::new());
        let (mut rows, mut replaced_bytes) = (ReplacedRows::new(snapshot, collection.replaced), 0);
        let mut loader = DocumentLoader::default();
        let mut is_last = true;
        let from = next.as_mut().next_change;
        change_log::visit(snapshot, collection.changes, from, |at, change| {
            if !(interest.is_affected)(change)? {
                return Ok(ControlFlow::Continue(()));
            }
            if loader.is_full(collection) {
                loader.read(snapshot, collection)?;
            }
            if ids.len().max(replaced.len()) >= documents_max(collection)
                || loader.bytes + replaced_bytes >= collection.batch_bytes
            {
                next.as_mut().next_change = at;
                is_last = false;
                return Ok(ControlFlow::Break(()));
            }
            let id = DocumentId::try_from(change.id)?;
            let is_first = ids.insert(id.clone());
            let is_wanted = interest.replaced == Replaced::All
                || is_first && interest.replaced == Replaced::First;
            if is_wanted && change.before == Before::Short {
                let former = match rows
                    .get(at)?
                    .map(|row| read(snapshot, collection, id.clone(), row))
                    .transpose()?
                {
                    Some(Changed::Present(document)) => Some(document),
                    _ => None,
                };
                replaced_bytes += former.as_ref().map_or(0, |former| former.contents.len());
                replaced.push((id.clone(), former));
            }
            if is_first && is_wanted && change.before == Before::Absent {
                inserted.push(id.clone());
            }
            if is_first {
                loader.ids.push(id);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        loader.read(snapshot, collection)?;
        loader
            .documents
            .sort_by(|one, other| one.id().cmp(other.id()));
        if is_last {
            next.as_mut().next_change = ChangePosition::after(snapshot.index());
        }
        Ok(Self {
            documents: loader.documents,
            replaced,
            inserted,
            next,
            is_last,
        })
    }
}

/// Reads a batch of the documents whose ids are keys of `skipped`, starting at `from`. Also returns the next id, if
/// any.
pub fn read_skipped(
    snapshot: &Snapshot,
    collection: &Collection,
    skipped: TableId,
    from: &[u8],
) -> Result<(Vec<Changed>, Option<Vec<u8>>)> {
    let mut loader = DocumentLoader::default();
    let mut next = None;
    for row in snapshot.range_from(skipped, from)? {
        let (key, _) = row?;
        if loader.is_full(collection) {
            loader.read(snapshot, collection)?;
        }
        if loader.documents.len() >= documents_max(collection)
            || loader.bytes >= collection.batch_bytes
        {
            next = Some(key);
            break;
        }
        loader.ids.push(DocumentId::try_from(&key[..])?);
    }
    loader.read(snapshot, collection)?;
    Ok((loader.documents, next))
}

/// A reader of documents by id, in sorted groups.
#[derive(Default)]
struct DocumentLoader {
    /// The ids of the next group.
    ids: Vec<DocumentId>,
    documents: Vec<Changed>,
    /// The size of the contents read so far.
    bytes: usize,
}

impl DocumentLoader {
    /// Whether the group must be read now, so that the batch stays near its size limit.
    fn is_full(&self, collection: &Collection) -> bool {
        let group_size = match self.documents.len() {
            0 => MULTI_GET_MIN,
            count => {
                let average = self.bytes / count + 1;
                (collection.batch_bytes.saturating_sub(self.bytes) / average)
                    .clamp(1, MULTI_GET_MAX)
            }
        };
        self.ids.len() >= group_size
    }

    fn read(&mut self, snapshot: &Snapshot, collection: &Collection) -> Result<()> {
        let mut ids = std::mem::take(&mut self.ids);
        ids.sort_unstable();
        let values = multi_get::values(snapshot, collection.documents, &ids)?;
        for (id, value) in ids.into_iter().zip(values) {
            let document = match value {
                Some(value) => read(snapshot, collection, id, &value)?,
                None => Changed::Deleted(id),
            };
            self.bytes += document.length();
            self.documents.push(document);
        }
        Ok(())
    }
}

/// Decodes a document row.
fn read(
    snapshot: &Snapshot,
    collection: &Collection,
    id: DocumentId,
    value: &[u8],
) -> Result<Changed> {
    match packed::unhashed_document(snapshot, &collection.packing, value, id.clone()) {
        Err(error) if error.is_damaged_value() => {
            let revision = packed::revision(snapshot, &collection.packing, value, &id);
            let revision = revision.unwrap_or(UNKNOWN);
            Ok(Changed::Damaged(Header { id, revision }))
        }
        document => document.map(Changed::Present),
    }
}

/// The current state of a document to index.
#[derive(Debug)]
pub enum Changed {
    /// The document exists. The revision of a small one lacks its hash.
    Present(OwnedDocument),
    /// The document is unreadable; its revision may be unknown.
    Damaged(Header),
    /// The document is deleted.
    Deleted(DocumentId),
}

impl Changed {
    /// Reads one document.
    #[cfg(feature = "search")]
    pub fn read(snapshot: &Snapshot, collection: &Collection, id: &[u8]) -> Result<Self> {
        match snapshot.get(collection.documents, id)? {
            Some(value) => read(snapshot, collection, id.try_into()?, &value),
            None => Ok(Self::Deleted(id.try_into()?)),
        }
    }

    /// Returns the document id.
    pub const fn id(&self) -> &DocumentId {
        match self {
            Self::Present(document) => &document.header.id,
            Self::Damaged(header) => &header.id,
            Self::Deleted(id) => id,
        }
    }

    /// Returns the size of the contents.
    pub fn length(&self) -> usize {
        match self {
            Self::Present(document) => document.contents.len(),
            Self::Damaged(_) | Self::Deleted(_) => 0,
        }
    }
}
