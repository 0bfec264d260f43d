//! The persisted checkpoint of an index (its *cursor*): the document id that its initial build has reached, and its
//! position in the collection's change log. Indexing resumes there.

use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{LogIndex, Read, Scope, Snapshot};

use crate::documents::change_log::{self, ChangePosition};
use crate::tables::{change_log_table, continue_if, table_name};
use crate::{Error, Result, varint};

/// The position that an index has reached.
///
/// Invariant: every [scanned](Self::has_scanned) document whose last change precedes `next_change` is indexed as of that change or a later one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexPosition {
    /// During a build, the least id that is not scanned yet.
    pub scan_from: Option<Vec<u8>>,
    /// The first change that is not applied yet.
    pub next_change: ChangePosition,
}

impl IndexPosition {
    /// Returns the cursor of a build that scans all documents, and so needs no change up to `index`.
    pub fn restart(index: LogIndex) -> Self {
        Self {
            scan_from: Some(Vec::new()),
            next_change: ChangePosition::after(index),
        }
    }

    /// Returns whether a build has yet to scan its first document.
    pub fn is_at_start(&self) -> bool {
        self.scan_from.as_ref().is_some_and(Vec::is_empty)
    }

    /// Returns whether the build has passed the document with this id.
    pub fn has_scanned(&self, id: &[u8]) -> bool {
        self.scan_from.as_deref().is_none_or(|from| id < from)
    }

    /// Counts the unscanned documents and, for a lazy index, the unapplied changes, up to `limit`.
    pub fn documents_behind(
        &self,
        snapshot: &Snapshot,
        collection: &CollectionName,
        is_lazy: bool,
        limit: u64,
    ) -> Result<u64> {
        let mut lag = 0;
        let mut add = |count| {
            lag += count;
            Ok::<_, Error>(continue_if(lag < limit))
        };
        if let Some(from) = &self.scan_from
            && let Some(documents) = snapshot.find_table(&table_name(collection), Scope::Replicated)
        {
            snapshot
                .range_from(documents, from)?
                .visit_all(|_, _| add(1))?;
        }
        if is_lazy
            && let Some(log) = snapshot.find_table(&change_log_table(collection), Scope::Node)
        {
            change_log::visit(snapshot, log, self.next_change, |_, change| {
                add(u64::from(self.has_scanned(change.id)))
            })?;
        }
        Ok(lag.min(limit))
    }

    /// Appends the stored form: the length of the scan position + 1, or 0 without one (varint), the position, and the next change (16 bytes).
    pub fn push(&self, bytes: &mut Vec<u8>) {
        let from = self.scan_from.as_deref();
        varint::push(from.map_or(0, |id| id.len() as u64 + 1), bytes);
        bytes.extend_from_slice(from.unwrap_or_default());
        bytes.extend_from_slice(&self.next_change.encode());
    }

    /// Takes the scan position off the front of the stored form, or returns `None` if it is corrupt.
    #[allow(clippy::option_option)] // The position itself is optional.
    pub fn split_scan_position(bytes: &mut &[u8]) -> Option<Option<Vec<u8>>> {
        match varint::split_length(bytes)? {
            0 => Some(None),
            length => Some(Some(bytes.split_off(..length - 1)?.to_vec())),
        }
    }
}

impl AsMut<Self> for IndexPosition {
    fn as_mut(&mut self) -> &mut Self {
        self
    }
}
