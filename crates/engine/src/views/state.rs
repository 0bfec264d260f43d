//! The persistent metadata row of each view: its version, update policy, current set of tables (*generation*) and
//! indexing progress.
//!
//! Format `08`, or `09` if keys are derived ‖ version, 8 ‖ policy, 1 ‖ generation, 4 ‖ last log index read, 8 ‖
//! [cursor](IndexPosition::push). Numbers are little-endian.

use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_store::{self as store, LogIndex, Read, Snapshot, TableId};

use crate::documents::change_log::ChangePosition;
use crate::index::IndexPosition;
use crate::{Error, Result};

/// The node-local table with the states of lazy views.
pub const LAZY_VIEWS_TABLE: &str = "views/lazy";

/// The replicated table with the states of eager views.
pub const EAGER_VIEWS_TABLE: &str = "views/strict";

const FORMAT: u8 = 8;
const DERIVES_KEYS: u8 = 9;

/// The state of one view's index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    pub version: u64,
    pub policy: ViewUpdatePolicy,
    /// The number of the current set of tables.
    pub generation: u32,
    pub cursor: IndexPosition,
    /// Whether the former keys of short documents are [derived](crate::documents::replaced).
    pub derives_keys: bool,
    /// The last transaction whose documents may be indexed. Beyond the cursor, it is unknown which of them are.
    pub read_until: LogIndex,
}

impl AsMut<IndexPosition> for State {
    fn as_mut(&mut self) -> &mut IndexPosition {
        &mut self.cursor
    }
}

impl State {
    /// Restarts the cursor, so that all documents are indexed again.
    pub(super) fn rescan(self, snapshot: &Snapshot) -> Self {
        Self {
            cursor: IndexPosition::restart(snapshot.index()),
            ..self
        }
    }

    /// Records that documents were read at a log index.
    pub(super) fn read_at(&self, index: LogIndex) -> Self {
        Self {
            read_until: self.read_until.max(index),
            ..self.clone()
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
        let mut bytes = vec![if self.derives_keys {
            DERIVES_KEYS
        } else {
            FORMAT
        }];
        bytes.extend_from_slice(&self.version.to_le_bytes());
        bytes.push(match self.policy {
            ViewUpdatePolicy::Lazy => 0,
            ViewUpdatePolicy::Eager => 1,
            ViewUpdatePolicy::Unique => 2,
        });
        bytes.extend_from_slice(&self.generation.to_le_bytes());
        bytes.extend_from_slice(&self.read_until.as_u64().to_le_bytes());
        self.cursor.push(&mut bytes);
        bytes
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (&format, rest) = bytes.split_first()?;
        if ![FORMAT, DERIVES_KEYS].contains(&format) {
            return None;
        }
        let (version, rest) = rest.split_first_chunk()?;
        let (policy, rest) = rest.split_first()?;
        let (generation, rest) = rest.split_first_chunk()?;
        let (read_until, mut rest) = rest.split_first_chunk()?;
        let scan_from = IndexPosition::split_scan_position(&mut rest)?;
        let policy = match policy {
            0 => ViewUpdatePolicy::Lazy,
            1 => ViewUpdatePolicy::Eager,
            2 => ViewUpdatePolicy::Unique,
            _ => return None,
        };
        let next_change = ChangePosition::decode(rest)?;
        Some(Self {
            version: u64::from_le_bytes(*version),
            policy,
            generation: u32::from_le_bytes(*generation),
            cursor: IndexPosition {
                scan_from,
                next_change,
            },
            derives_keys: format == DERIVES_KEYS,
            read_until: u64::from_le_bytes(*read_until).into(),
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
                cursor: IndexPosition {
                    scan_from,
                    next_change: ChangePosition::of(9),
                },
                derives_keys: true,
                read_until: 11.into(),
            };
            let bytes = state.encode();
            assert_eq!(State::decode(&bytes).unwrap(), state);
            assert!(State::decode(&bytes[..14]).is_none());
            assert!(State::decode(&[&[7], &bytes[1..]].concat()).is_none());
        }
    }
}
