//! `Draft`: the read set and write set of an optimistic transaction between its execution and its commit, with the
//! conflict check against concurrent commits.

use std::sync::Arc;

use super::CommitQueueEntry;
use super::read_set::ReadSet;
use crate::catalog::Catalog;
use crate::ids::{LogIndex, Progress, Scope, Sequence, TableId};
use crate::key::Key;
use crate::write_set::{Effect, Writes};

/// The number before an appended key.
pub(crate) const NUMBER_BYTES: usize = 8;

/// The origin of a write set, which decides its durability and replication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteKind {
    Transaction,
    /// Writes to node-local tables, which can be rebuilt from the replicated ones.
    Derived,
    /// The store's own unreplicated writes, such as the sweep of a dropped table.
    Internal,
    /// Consecutive Raft entries that another node planned, with the index of the last one.
    Foreign(LogIndex),
}

/// A key that is updated by a max merge, or by a sum.
#[derive(Debug)]
pub(crate) struct MergedKey {
    pub(crate) table: TableId,
    pub(crate) key: Key,
    /// The key's value before this draft.
    pub(crate) base: Option<Vec<u8>>,
    /// The change of a [row of counters](super::counters).
    pub(crate) delta: Option<[i64; 2]>,
}

/// A planned transaction, not yet admitted.
#[derive(Debug)]
#[allow(clippy::struct_excessive_bools)] // independent flags
pub(crate) struct Draft {
    pub(crate) kind: WriteKind,
    pub(crate) writes: Writes,
    pub(crate) appends: Vec<Append>,
    pub(crate) read_set: ReadSet,
    pub(crate) merges: Vec<MergedKey>,
    pub(crate) catalog: Option<Box<CatalogChange>>,
    pub(crate) sequence_min: Sequence,
    /// The table and the key prefix for the gap before a new [timeline](super::timeline).
    pub(crate) gaps: Option<(TableId, &'static [u8])>,
    /// Whether it [frees space or repairs damage](super::Plan::use_reserve).
    pub(crate) uses_reserve: bool,
    /// Whether its caller [holds a snapshot](super::Plan::note_snapshot).
    pub(crate) has_snapshot: bool,
    /// Whether its transaction holds a [priority](super::Priority).
    pub(crate) has_priority: bool,
    /// Whether it [may have any size](super::Plan::waive_size_limit).
    pub(crate) is_unlimited: bool,
}

/// An entry whose key begins with a number that is not known yet.
#[derive(Debug)]
pub(crate) struct Append {
    pub(crate) table: TableId,
    /// The key, with space for the number at its start.
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
    /// Whether the number is a new one, and not that of the entry before.
    pub(crate) is_first: bool,
    /// The Raft entry that it belongs to, in a batch from another node.
    pub(crate) index: Option<LogIndex>,
}

/// A change of the catalog. It conflicts with any other catalog change.
#[derive(Debug)]
pub(crate) struct CatalogChange {
    pub(crate) before: Arc<Catalog>,
    pub(crate) after: Catalog,
    /// The catalog rows to write.
    pub(crate) writes: Writes,
}

impl CatalogChange {
    pub(crate) fn begin(before: &Arc<Catalog>) -> Self {
        Self {
            before: Arc::clone(before),
            after: Catalog::clone(before),
            writes: Writes::default(),
        }
    }
}

impl Draft {
    /// Returns a draft with writes that no other one can conflict with.
    pub(crate) fn internal(
        kind: WriteKind,
        writes: Writes,
        catalog: Option<CatalogChange>,
    ) -> Self {
        Self {
            kind,
            writes,
            appends: Vec::new(),
            read_set: ReadSet::default(),
            merges: Vec::new(),
            catalog: catalog.map(Box::new),
            sequence_min: Sequence::default(),
            gaps: None,
            uses_reserve: false,
            has_snapshot: false,
            has_priority: false,
            is_unlimited: false,
        }
    }

    /// Returns the size of the rows that a transaction other than a deletion writes, or 0.
    pub(crate) fn added_bytes(&self) -> u64 {
        if self.kind != WriteKind::Transaction || self.uses_reserve {
            return 0;
        }
        let appended = self
            .appends
            .iter()
            .map(|one| one.key.len() + one.value.len());
        (self.writes.bytes() + appended.sum::<usize>()) as u64
    }

    /// Validates the draft against a write set admitted after its plan began. Returns false on a conflict.
    fn validate_against(&mut self, newer: &Writes) -> bool {
        for (table, keys) in self.read_set.tables() {
            if newer
                .table(table)
                .is_some_and(|writes| keys.intersects(writes))
            {
                return false;
            }
        }
        for merge in &mut self.merges {
            if let Some(effect) = newer.get(merge.table, &merge.key) {
                merge.base = effect.value().map(<[u8]>::to_vec);
            }
        }
        true
    }

    /// Validates the draft against all entries after `entry`. Returns the last of them, or `None` on a conflict.
    pub(super) fn validate_after(
        &mut self,
        entry: &Arc<CommitQueueEntry>,
    ) -> Option<Arc<CommitQueueEntry>> {
        let mut last = entry;
        while let Some(next) = last.next() {
            // A follower's local effects depend on its catalog.
            let is_foreign = matches!(self.kind, WriteKind::Foreign(_));
            let has_other_tables = is_foreign && !Arc::ptr_eq(&last.catalog, &next.catalog);
            if has_other_tables || !self.validate_against(&next.writes) {
                return None;
            }
            last = next;
        }
        Some(Arc::clone(last))
    }

    /// Turns merges into puts, and drops those that change nothing.
    pub(super) fn resolve_merges(&mut self) {
        for merge in self.merges.drain(..) {
            let Some(effect) = self.writes.get_mut(merge.table, &merge.key) else {
                continue;
            };
            if let Some(delta) = merge.delta {
                *effect =
                    Effect::Put(super::counters::sum(merge.base.as_deref(), delta)[..].into());
            }
            let Effect::MaxMerge(value) = effect else {
                continue;
            };
            if merge.base.as_ref().is_some_and(|base| base[..] >= **value) {
                self.writes.remove(merge.table, &merge.key);
            } else {
                *effect = Effect::Put(std::mem::take(value));
            }
        }
    }

    /// Returns the written tables, without those of a catalog change.
    pub(super) fn tables(&self) -> impl Iterator<Item = TableId> {
        let written = self.writes.tables().map(|(table, _)| table);
        written.chain(self.appends.iter().map(|append| append.table))
    }

    /// Returns whether the draft changes replicated state.
    pub(super) fn is_replicated(&self) -> bool {
        let is_replicated = |table: TableId| table.scope() == Scope::Replicated;
        let catalog_writes = self
            .catalog
            .iter()
            .flat_map(|change| change.writes.tables());
        match self.kind {
            WriteKind::Transaction => {
                // Most drafts append a record, which is cheaper to check than the written tables.
                let appended = self.appends.iter().map(|append| append.table);
                let written = self
                    .writes
                    .tables()
                    .chain(catalog_writes)
                    .map(|(table, _)| table);
                appended.chain(written).any(is_replicated)
            }
            WriteKind::Foreign(_) => true,
            WriteKind::Derived | WriteKind::Internal => false,
        }
    }

    /// Assigns the draft's progress after `before`, and numbers its appended rows.
    pub(super) fn assign_progress(&mut self, before: Progress, is_replicated: bool) -> Progress {
        let index = match self.kind {
            WriteKind::Foreign(last) => last,
            _ => before.index.plus(u64::from(is_replicated)),
        };
        let mut sequence = before.sequence.max(self.sequence_min);
        for mut append in self.appends.drain(..) {
            let number = match append.table.scope() {
                Scope::Replicated => {
                    sequence = sequence.plus(u64::from(append.is_first));
                    sequence.as_u64()
                }
                Scope::Node => append.index.unwrap_or(index).as_u64(),
            };
            append.key[..NUMBER_BYTES].copy_from_slice(&number.to_be_bytes());
            let value = Effect::Put(append.value.into());
            self.writes.set(append.table, append.key, value);
        }
        Progress {
            records: before.records + 1,
            index,
            sequence,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let appended = self.appends.iter();
        self.writes.bytes()
            + appended
                .map(|append| append.key.len() + append.value.len())
                .sum::<usize>()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.writes.is_empty() && self.appends.is_empty() && self.catalog.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: TableId = TableId::new(20);

    fn writes(key: &[u8], effect: Effect) -> Writes {
        let mut writes = Writes::default();
        writes.set(TABLE, key, effect);
        writes
    }

    fn draft(writes: Writes) -> Draft {
        Draft::internal(WriteKind::Transaction, writes, None)
    }

    #[test]
    fn only_a_write_to_the_read_set_is_a_conflict() {
        let mut draft = draft(Writes::default());
        draft.read_set.add(TABLE, b"k");
        assert!(draft.validate_against(&writes(b"other", Effect::Delete)));
        let mut elsewhere = Writes::default();
        elsewhere.set(TableId::new(21), b"k", Effect::Delete);
        assert!(draft.validate_against(&elsewhere));
        assert!(!draft.validate_against(&writes(b"k", Effect::Delete)));
    }

    #[test]
    fn a_max_merge_resolves_against_the_newest_value() {
        let resolved = |base: Option<u8>, newer: Option<Effect>| {
            let mut draft = draft(writes(b"k", Effect::MaxMerge(vec![5].into())));
            draft.merges.push(MergedKey {
                table: TABLE,
                key: Key::new(b"k"),
                base: base.map(|byte| vec![byte]),
                delta: None,
            });
            if let Some(effect) = newer {
                assert!(draft.validate_against(&writes(b"k", effect)));
            }
            draft.resolve_merges();
            draft.writes.get(TABLE, b"k").cloned()
        };
        assert_eq!(resolved(None, None), Some(Effect::Put(vec![5].into())));
        assert_eq!(resolved(Some(4), None), Some(Effect::Put(vec![5].into())));
        assert_eq!(resolved(Some(6), None), None);
        assert_eq!(resolved(Some(4), Some(Effect::Put(vec![7].into()))), None);
        assert_eq!(
            resolved(Some(6), Some(Effect::Delete)),
            Some(Effect::Put(vec![5].into()))
        );
    }

    #[test]
    fn appended_entries_of_replicated_tables_are_counted_and_others_take_the_index() {
        const NODE_TABLE: TableId = TableId::new(TableId::NODE_FIRST.as_u32() + 20);
        let mut draft = draft(Writes::default());
        for (table, suffix, is_first) in [
            (TABLE, "a", true),
            (NODE_TABLE, "b", true),
            (TABLE, "c", true),
            (TABLE, "d", false),
        ] {
            draft.appends.push(Append {
                table,
                key: [&[0; NUMBER_BYTES], suffix.as_bytes()].concat(),
                value: Vec::new(),
                is_first,
                index: None,
            });
        }
        let before = Progress {
            records: 9,
            index: LogIndex::from(6),
            sequence: Sequence::from(4),
        };
        let after = draft.assign_progress(before, draft.is_replicated());
        assert_eq!(after.records, 10);
        assert_eq!((after.index.as_u64(), after.sequence.as_u64()), (7, 6));
        let has = |table, number, suffix| {
            let key = [&[0, 0, 0, 0, 0, 0, 0, number], suffix as &[u8]].concat();
            draft.writes.get(table, &key).is_some()
        };
        assert!(has(TABLE, 5, b"a") && has(NODE_TABLE, 7, b"b") && has(TABLE, 6, b"c"));
        assert!(has(TABLE, 6, b"d"), "a part of the entry before");
    }
}
