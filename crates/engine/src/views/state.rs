//! The persistent metadata row of each view: its version, update policy, current set of tables (*generation*) and
//! indexing progress.
//!
//! Format `06` ‖ version, 8 ‖ policy, 1 ‖ generation, 4 ‖ [cursor](IndexProgress::push). Numbers are little-endian. Other
//! formats:
//!
//! - `01` has four table ids of 4 bytes after the generation.
//! - `01` and `02` point into an obsolete change log, so a lazy view rescans.
//! - `04` is `03` with unlisted skipped documents, so any view rescans.
//! - Before `05`, a key that one document emitted repeatedly kept only its last value.
//! - Before `06`, all entries had revisions.
//! - `07` is `06` during an in-place comparison with a new document version.

use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::{ViewKind, ViewUpdatePolicy};
use bonsaidb_store::{self as store, Read, Snapshot, TableId};

use crate::documents::changes::ChangePosition;
use crate::index::IndexProgress;
use crate::{Error, Result};

/// The node-local table with the states of lazy views.
pub const LAZY_VIEWS_TABLE: &str = "views/lazy";

/// The replicated table with the states of eager views.
pub const EAGER_VIEWS_TABLE: &str = "views/strict";

const FORMAT: u8 = 6;
const REVALIDATING: u8 = 7;
const WITH_REVISIONS: u8 = 5;
/// With one value for each key of a document.
const DEDUPLICATED: u8 = 3;
/// With skipped documents that are not listed.
const UNLISTED: u8 = 4;
/// With a position in an obsolete change log.
const OLD_LOG: u8 = 2;
/// With table ids as well.
const WITH_TABLE_IDS: u8 = 1;

/// The state of one view's index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    pub version: u64,
    pub policy: ViewUpdatePolicy,
    /// The number of the current set of tables.
    pub generation: u32,
    pub cursor: IndexProgress,
    pub format: EntryFormat,
}

/// The oldest format that the entries of an index may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryFormat {
    /// They may lack values of repeated keys.
    Deduplicated,
    /// Even the entries of an `#[index]` have revisions.
    WithRevisions,
    Current,
    /// The current format, during a comparison with a new document version. Only differences are written.
    Revalidating,
}

impl EntryFormat {
    /// Whether the index has to be rebuilt.
    pub fn is_outdated(self, kind: ViewKind) -> bool {
        self == Self::Deduplicated || (self == Self::WithRevisions && kind != ViewKind::Custom)
    }
}

impl AsMut<IndexProgress> for State {
    fn as_mut(&mut self) -> &mut IndexProgress {
        &mut self.cursor
    }
}

impl State {
    /// Restarts the cursor, so that all documents are indexed again.
    pub(super) fn rescan(self, snapshot: &Snapshot) -> Self {
        Self {
            cursor: IndexProgress::restart(snapshot.index()),
            ..self
        }
    }

    /// The key of a view's row.
    pub fn key(view: &ViewName) -> Vec<u8> {
        format!("{view:#}").into_bytes()
    }

    /// Reads the state under the key of a view.
    pub fn read(reader: &(impl Read + ?Sized), views: TableId, key: &[u8]) -> Result<Option<Self>> {
        let stored = match reader.get(views, key) {
            // A read-only storage cannot create the table.
            Err(store::Error::TableMissing { .. }) => None,
            stored => stored?,
        };
        stored
            .map(|value| Self::decode(&value).ok_or_else(|| damaged(key)))
            .transpose()
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![match self.format {
            EntryFormat::Deduplicated => DEDUPLICATED,
            EntryFormat::WithRevisions => WITH_REVISIONS,
            EntryFormat::Current => FORMAT,
            EntryFormat::Revalidating => REVALIDATING,
        }];
        bytes.extend_from_slice(&self.version.to_le_bytes());
        bytes.push(match self.policy {
            ViewUpdatePolicy::Lazy => 0,
            ViewUpdatePolicy::Eager => 1,
            ViewUpdatePolicy::Unique => 2,
        });
        bytes.extend_from_slice(&self.generation.to_le_bytes());
        self.cursor.push(&mut bytes);
        bytes
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (format, rest) = bytes.split_first()?;
        let (version, rest) = rest.split_first_chunk()?;
        let (policy, rest) = rest.split_first()?;
        let (generation, rest) = rest.split_first_chunk()?;
        let mut rest = match *format {
            FORMAT | REVALIDATING | WITH_REVISIONS | DEDUPLICATED | UNLISTED | OLD_LOG => rest,
            WITH_TABLE_IDS => rest.get(16..)?,
            _ => return None,
        };
        let mut scan_from = IndexProgress::split_scan_position(&mut rest)?;
        let policy = match policy {
            0 => ViewUpdatePolicy::Lazy,
            1 => ViewUpdatePolicy::Eager,
            2 => ViewUpdatePolicy::Unique,
            _ => return None,
        };
        let next_change = if *format > OLD_LOG {
            if *format == UNLISTED {
                scan_from = Some(Vec::new());
            }
            ChangePosition::decode(rest)?
        } else {
            if !policy.is_eager() {
                scan_from = Some(Vec::new());
            }
            ChangePosition::of(u64::from_be_bytes(*rest.first_chunk()?))
        };
        let is_scanning = scan_from.is_some();
        Some(Self {
            version: u64::from_le_bytes(*version),
            policy,
            generation: u32::from_le_bytes(*generation),
            cursor: IndexProgress {
                scan_from,
                next_change,
            },
            format: match *format {
                REVALIDATING if is_scanning => EntryFormat::Revalidating,
                FORMAT | REVALIDATING => EntryFormat::Current,
                WITH_REVISIONS => EntryFormat::WithRevisions,
                _ => EntryFormat::Deduplicated,
            },
        })
    }
}

fn damaged(key: &[u8]) -> Error {
    let view = String::from_utf8_lossy(key);
    Error::damaged(format!("the state of view `{view}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_round_trip() {
        for scan_from in [None, Some(Vec::new()), Some(vec![1; 200])] {
            let state = State {
                version: 7,
                policy: ViewUpdatePolicy::Unique,
                generation: 3,
                cursor: IndexProgress {
                    scan_from,
                    next_change: ChangePosition::of(9),
                },
                format: EntryFormat::Deduplicated,
            };
            let bytes = state.encode();
            assert_eq!(State::decode(&bytes).unwrap(), state);
            let current = State {
                format: EntryFormat::Current,
                ..state.clone()
            };
            assert_eq!(State::decode(&current.encode()).unwrap(), current);
            assert!(State::decode(&bytes[..14]).is_none());
            assert!(State::decode(&[&[9], &bytes[1..]].concat()).is_none());
            let unlisted = State {
                cursor: IndexProgress {
                    scan_from: Some(Vec::new()),
                    ..state.cursor.clone()
                },
                ..state.clone()
            };
            let bytes_before = [&[UNLISTED], &bytes[1..]].concat();
            assert_eq!(State::decode(&bytes_before).unwrap(), unlisted);
            let former = [&[OLD_LOG], &bytes[1..bytes.len() - 8]].concat();
            assert_eq!(State::decode(&former).unwrap(), state);
            let first = [&[WITH_TABLE_IDS], &former[1..14], &[7; 16], &former[14..]].concat();
            assert_eq!(State::decode(&first).unwrap(), state);
        }
    }

    #[test]
    fn a_lazy_view_with_an_obsolete_change_log_rescans() {
        let state = State {
            version: 0,
            policy: ViewUpdatePolicy::Lazy,
            generation: 0,
            cursor: IndexProgress {
                scan_from: None,
                next_change: ChangePosition::of(9),
            },
            format: EntryFormat::Deduplicated,
        };
        let bytes = state.encode();
        let former = [&[OLD_LOG], &bytes[1..bytes.len() - 8], b"id"].concat();
        assert_eq!(
            State::decode(&former).unwrap().cursor.scan_from,
            Some(Vec::new())
        );
    }
}
