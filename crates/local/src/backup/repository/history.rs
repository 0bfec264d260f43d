//! The copying of a database's undo log (before-images) into an incremental backup, for point-in-time restore.
//!
//! The database's before-images are sorted by key in memory-sized batches, and each batch becomes a run. A value is the
//! transaction id (8 bytes, little-endian) and a tag: 0 for absent, 1 followed by the before-image, or 2 for damaged.

use std::collections::BTreeMap;

use bonsaidb_core::schema::Qualified;
use bonsaidb_engine::changes::gaps::Gap;
use bonsaidb_engine::changes::history;
use bonsaidb_engine::changeset::{KEYS, State, key_of, split_key};
use serde::{Deserialize, Serialize};

use super::dedup::DedupWriter;
use super::run::{Run, RunWriter};
use crate::Result;
use crate::backup::omissions::Omissions;
use crate::backup::source::Source;

/// The size of a sort batch.
const BATCH_BYTES: usize = 64 << 20;
/// The memory overhead of a change.
const CHANGE_BYTES: usize = 64;

/// The present names of renamed collections, by their former ones. Earlier before-images apply to their documents.
type NewNames = BTreeMap<String, String>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    /// The earliest restorable transaction: the one before the first in the history.
    pub since: u64,
    /// Oldest first.
    pub runs: Vec<Run>,
    /// The ids since then that belong to no state of this history.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
}

/// Copies the history of a database, if it keeps one. `backed_up` is the last transaction of the previous backup.
pub(super) fn copy(
    source: &Source,
    backed_up: Option<u64>,
    dedup: &mut DedupWriter<'_>,
    omissions: &mut Omissions,
) -> Result<Option<History>> {
    if !source.info().has_history {
        return Ok(None);
    }
    let last = source.info().transaction;
    let names = source.info().steps.former_names();
    let names = names.map(|(former, new)| (former.encoded(), new.encoded()));
    let new_names = names.collect::<NewNames>();
    let mut batch = Batch::default();
    let mut copied = History {
        since: last,
        runs: Vec::new(),
        gaps: source.info().gaps.clone(),
    };
    source.visit_history(&mut |transaction, changes| {
        copied.since = copied.since.min(transaction.saturating_sub(1));
        match changes.and_then(|changes| batch.push_all(transaction, &changes, &new_names)) {
            Err(error) if error.is_damaged_data() => {
                // The page cannot be trimmed, so later backups meet it again.
                if Some(transaction) > backed_up {
                    omissions.add(&error);
                }
                // Without these before-images, no earlier state can be restored.
                batch = Batch::default();
                copied.since = last;
                copied.runs.clear();
            }
            pushed => pushed?,
        }
        if batch.bytes >= BATCH_BYTES {
            copied.runs.extend(batch.store(transaction, dedup)?);
        }
        Ok(())
    })?;
    if let Some(gap) = copied.gaps.iter().find(|gap| gap.base == copied.since) {
        copied.since = gap.last;
    }
    // The backup includes buffered key-value changes, which belong to the next transaction.
    for row in source.dirty_keys() {
        let key = key_of(KEYS, row);
        match source.stored_entry(row) {
            Err(error) if error.is_damaged_data() => batch.push(key, last + 1, State::Damaged),
            entry => {
                let entry = entry?.map(|entry| entry.encode(None));
                batch.push(key, last + 1, entry.as_deref().into());
            }
        }
    }
    copied.runs.extend(batch.store(last, dedup)?);
    Ok(Some(copied))
}

/// A batch of changes, in transaction order.
#[derive(Default)]
struct Batch {
    changes: Vec<(Vec<u8>, Vec<u8>)>,
    bytes: usize,
}

impl Batch {
    fn push(&mut self, key: Vec<u8>, transaction: u64, before: State<&[u8]>) {
        let mut value = transaction.to_le_bytes().to_vec();
        match before {
            State::Absent => value.push(0),
            State::Value(before) => {
                value.push(1);
                value.extend_from_slice(before);
            }
            State::Damaged => value.push(2),
        }
        self.bytes += CHANGE_BYTES + key.len() + value.len();
        self.changes.push((key, value));
    }

    /// Adds the changeset of a transaction.
    fn push_all(&mut self, transaction: u64, changes: &[u8], new_names: &NewNames) -> Result<()> {
        for (mut key, before) in history::read(changes)? {
            if let Some((container, id)) = split_key(&key)
                && let Some(new) = new_names.get(container)
            {
                key = key_of(new, id);
            }
            self.push(key, transaction, before);
        }
        Ok(())
    }

    fn store(&mut self, transaction: u64, dedup: &mut DedupWriter<'_>) -> Result<Option<Run>> {
        let mut changes = std::mem::take(self).changes;
        // The sort is stable, so the changes of one key stay in order.
        changes.sort_by(|(a, _), (b, _)| a.cmp(b));
        let mut run = RunWriter::new(dedup);
        for (key, value) in changes {
            run.push(&key, Some(&value))?;
        }
        run.finish(transaction)
    }
}

/// Decodes a value into its transaction id and before-image.
pub(super) fn split(value: &[u8]) -> Option<(u64, State<&[u8]>)> {
    let (transaction, rest) = value.split_first_chunk()?;
    let before = match rest.split_first()? {
        (0, []) => State::Absent,
        (1, before) => State::Value(before),
        (2, []) => State::Damaged,
        _ => return None,
    };
    Some((u64::from_le_bytes(*transaction), before))
}
