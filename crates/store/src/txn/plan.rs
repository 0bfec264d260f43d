//! `Plan`: the handle of a running write transaction. It buffers row and table changes, and records reads for
//! optimistic validation.
//!
//! A plan reads its own writes first, then the queued write sets, then the published version. Its writes are private
//! until admission.

use std::ops::Bound;

use bonsaidb_collections::IteratorExt;

use super::draft::{Append, MergedKey, NUMBER_BYTES};
use super::{CatalogChange, Draft, ReadView, WriteKind};
use crate::catalog::{Catalog, NEXT_TABLE_KEY};
use crate::error::{Error, Result};
use crate::ids::{LogIndex, Scope, Sequence, TableId};
use crate::key::Key;
use crate::mvcc::{Entries, Layer, Merge, Probe, Read, Resolution, table_missing};
use crate::raft_log::Entry;
use crate::rows::{Direction, KeyRange, check_size};
use crate::value::WriteValue;
use crate::write_set::{Effect, Writes};

/// One write transaction being planned; see [`Database::transact`](crate::Database::transact).
///
/// Reads see the plan's own writes, except for appended entries, whose keys are not known yet.
pub struct Plan<'a> {
    head: &'a ReadView,
    draft: Draft,
    empty_range: EmptyRange,
    /// The error of the first invalid write.
    write_error: Option<Error>,
}

impl<'a> Plan<'a> {
    pub(crate) fn new(head: &'a ReadView, kind: WriteKind) -> Self {
        Self {
            head,
            draft: Draft::internal(kind, Writes::default(), None),
            empty_range: EmptyRange::default(),
            write_error: None,
        }
    }

    /// Returns the index of the last write set to replicated tables that this plan sees.
    pub fn index(&self) -> LogIndex {
        self.head.tail.progress.index
    }

    /// Returns the sequence of the last appended entry that this plan sees.
    pub fn sequence(&self) -> Sequence {
        self.head.tail.progress.sequence
    }

    /// Returns the keys that this plan has put or deleted in a table, in order.
    pub fn written_keys(&self, table: TableId) -> impl Iterator<Item = &[u8]> {
        let writes = self.draft.writes.table(table).into_iter();
        writes.flat_map(|writes| writes.iter().map(|(key, _)| key.bytes()))
    }

    /// Declares that this transaction frees space. On a full disk it may then use the store's reserve, and exceed the limit
    /// of the memtables. So may the writes that prepare the repair of a [damaged page](crate::DamagedPage).
    pub const fn use_reserve(&mut self) {
        self.draft.uses_reserve = true;
    }

    /// Declares that the caller holds a snapshot, and has [made room](crate::Database::make_room) before. A deletion then does not
    /// make room again: with the freed pages pinned, that would spend the reserve which its commit needs.
    pub const fn note_snapshot(&mut self) {
        self.draft.has_snapshot = true;
    }

    /// Declares that this transaction holds a priority, so that none delays it.
    pub fn use_priority(&mut self, priority: &super::Priority) {
        self.draft.has_priority = priority.is_held();
    }

    /// Exempts this transaction from [`transaction_bytes_max`](crate::Options::transaction_bytes_max). It is for changes that
    /// are acknowledged already and cannot be split, so that a refusal would be final.
    pub const fn waive_size_limit(&mut self) {
        self.draft.is_unlimited = true;
    }

    /// Forgets all writes and guards so far.
    pub fn discard(&mut self) {
        self.draft = Draft::internal(self.draft.kind, Writes::default(), None);
        self.empty_range = EmptyRange::default();
    }

    /// Runs `read` on the rows as they were before this plan. Its guards stay, and it must not write.
    pub fn before_writes<T>(&mut self, read: impl FnOnce(&mut Self) -> T) -> T {
        let writes = std::mem::take(&mut self.draft.writes);
        let output = read(self);
        self.draft.writes = writes;
        output
    }

    fn catalog(&self) -> &Catalog {
        match &self.draft.catalog {
            Some(change) => &change.after,
            None => self.head.catalog(),
        }
    }

    /// Returns the table of this name.
    pub fn find_table(&self, name: &str, scope: Scope) -> Option<TableId> {
        self.catalog().find(name, scope)
    }

    /// Returns whether the table exists.
    pub fn has_table(&self, table: TableId) -> bool {
        self.catalog().contains(table)
    }

    /// Returns all tables: the replicated ones, sorted by name, then those of this node.
    pub fn tables(&self) -> impl Iterator<Item = (&str, TableId)> {
        self.catalog().names()
    }

    /// Returns the table of this name, which is created with this transaction if there is none.
    /// Derived writes can create node-local tables.
    ///
    /// # Errors
    ///
    /// [`Error::KeyTooLarge`], [`Error::TooManyTables`].
    pub fn table(&mut self, name: &str, scope: Scope) -> Result<TableId> {
        if let Some(table) = self.find_table(name, scope) {
            return Ok(table);
        }
        check_size(TableId::CATALOG, name.len(), 0)?;
        let change = self.change_catalog();
        let created = change.after.create(name, scope, &mut change.writes);
        let table = created.ok_or_else(|| Error::TooManyTables {
            database: self.head.published.info().database.clone(),
        })?;
        self.check_scope(table);
        Ok(table)
    }

    /// Drops a table with this transaction. A background sweep frees its space, and resumes after a crash.
    ///
    /// Earlier snapshots can still read it. Later reads and writes fail with [`Error::TableMissing`].
    ///
    /// # Errors
    ///
    /// [`Error::TableMissing`].
    pub fn drop_table(&mut self, table: TableId) -> Result<()> {
        self.check_table(table)?;
        self.check_scope(table);
        let change = self.change_catalog();
        change.after.drop_table(table, &mut change.writes);
        Ok(())
    }

    /// Gives a table another name with this transaction. If a table has that name, the two swap names. Ids and rows stay.
    ///
    /// # Errors
    ///
    /// [`Error::TableMissing`], [`Error::KeyTooLarge`].
    pub fn rename_table(&mut self, table: TableId, name: &str) -> Result<()> {
        self.check_table(table)?;
        check_size(TableId::CATALOG, name.len(), 0)?;
        self.check_scope(table);
        let change = self.change_catalog();
        change.after.rename(table, name, &mut change.writes);
        Ok(())
    }

    fn change_catalog(&mut self) -> &mut CatalogChange {
        let before = &self.head.tail.catalog;
        self.draft
            .catalog
            .get_or_insert_with(|| Box::new(CatalogChange::begin(before)))
    }

    /// Refuses derived writes that create or drop a replicated table.
    fn check_scope(&mut self, table: TableId) {
        if self.draft.kind == WriteKind::Derived && table.scope() == Scope::Replicated {
            self.write_error
                .get_or_insert(Error::ReplicatedInDerived { table });
        }
    }

    /// Adds the writes of another leader's Raft entry. `before_rows` sees its tables, and the rows that it replaces.
    pub(crate) fn apply_foreign(
        &mut self,
        entry: &Entry,
        before_rows: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let corrupted = || {
            let info = self.head.published.info();
            info.corrupted(format!("entry {} cannot be read", entry.id.index))
        };
        let writes = entry.writes().ok_or_else(corrupted)?;
        self.draft.kind = WriteKind::Foreign(entry.id.index);
        self.draft.sequence_min = self.draft.sequence_min.max(entry.sequence());
        let (catalog, mut rows) = (writes.table(TableId::CATALOG), Vec::new());
        for (key, effect) in catalog
            .into_iter()
            .flat_map(crate::write_set::TableWrites::iter)
        {
            let name = str::from_utf8(key).map_err(|_| corrupted())?;
            let id = effect.value().map(TableId::from_bytes);
            let id = id.map(|id| id.ok_or_else(corrupted)).transpose()?;
            rows.push((name, id));
        }
        // A renamed table loses its former name first. The row of that name would drop it.
        for (name, id) in rows.iter().filter_map(|(name, id)| Some((*name, (*id)?))) {
            if let Some(former) = self.catalog().name(id)
                && former != name
                && rows.iter().any(|(other, _)| *other == former)
            {
                let change = self.change_catalog();
                change.after.unlink(id, &mut change.writes);
            }
        }
        for (name, id) in rows {
            let change = self.change_catalog();
            if !change.after.apply_foreign(name, id, &mut change.writes) {
                return Err(corrupted());
            }
        }
        before_rows(self)?;
        for (table, rows) in writes.into_tables() {
            for (key, effect) in rows {
                if table != TableId::CATALOG && (table != TableId::META || *key != *NEXT_TABLE_KEY)
                {
                    self.draft.writes.set(table, &*key, effect);
                }
            }
        }
        Ok(())
    }

    /// Reads a value and [guards](Self::guard) its key.
    ///
    /// For bulk inserts, use ascending keys: the plan then skips most lookups.
    ///
    /// # Errors
    ///
    /// Those of [`Read::get`].
    pub fn get_guarded(&mut self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.guard(table, key);
        let is_beyond = self.draft.writes.table(table).is_some_and(|writes| {
            writes.len() >= EMPTY_RANGE_HITS_MIN
                && writes.iter().next_back().map(|(key, _)| key.bytes()) < Some(key)
        });
        if is_beyond && self.empty_range.covers(table, key) {
            return Ok(None);
        }
        let value = self.get(table, key)?;
        if is_beyond && value.is_none() && self.empty_range.is_worth_finding() {
            self.empty_range = self.empty_range_after(table, key);
        }
        Ok(value)
    }

    /// Finds the empty key range after `key`.
    fn empty_range_after(&self, table: TableId, key: &[u8]) -> EmptyRange {
        let range = (Bound::Excluded(key), Bound::Unbounded);
        let next = self.range(table, range, Direction::Ascending);
        let end = match next.map(|mut entries| entries.next()) {
            Ok(Some(Ok((next, _)))) => Some(next),
            Ok(None) => None,
            // The next read returns the error.
            Ok(Some(Err(_))) | Err(_) => Some(key.to_vec()),
        };
        EmptyRange {
            found: Some((table, key.to_vec(), end)),
            hits: 0,
        }
    }

    /// Adds `key` to the read set. If a concurrent transaction writes it, this one is planned again.
    ///
    /// Guard every key that a write depends on.
    pub fn guard(&mut self, table: TableId, key: &[u8]) {
        self.draft.read_set.add(table, key);
    }

    /// Adds a key range to the read set, which prevents phantoms. If a concurrent transaction puts or deletes any key in it, this one
    /// is planned again.
    pub fn guard_range(&mut self, table: TableId, range: KeyRange<'_>) {
        self.draft.read_set.add_range(table, range);
    }

    /// Inserts or replaces the value under `key`.
    #[allow(clippy::needless_pass_by_value)] // Most callers have just built the key.
    pub fn put(&mut self, table: TableId, key: Vec<u8>, value: Vec<u8>) {
        self.put_value(table, &key, value);
    }

    /// Like [`put`](Self::put), with a borrowed key.
    pub fn put_value(&mut self, table: TableId, key: &[u8], value: Vec<u8>) {
        if self.validate_size(table, key.len(), value.len()) {
            self.draft.writes.set(table, key, Effect::Put(value.into()));
        }
    }

    /// Like [`put`](Self::put). A short row needs no allocation.
    pub fn put_slices(&mut self, table: TableId, key: &[u8], value: &[u8]) {
        if self.validate_size(table, key.len(), value.len()) {
            self.draft.writes.set(table, key, Effect::Put(value.into()));
        }
    }

    /// Removes `key`, if it exists.
    pub fn delete(&mut self, table: TableId, key: Vec<u8>) {
        if self.validate_size(table, key.len(), 0) {
            self.draft.writes.set(table, key, Effect::Delete);
        }
    }

    /// Stores `value` under a key that begins with a number, 8 bytes big-endian, followed by `suffix`.
    ///
    /// In a replicated table, the number is the next [sequence](crate::Sequence), one for each entry.
    /// In a node-local table, it is the [index](LogIndex) of this transaction, which has to change
    /// something replicated, too. The number is assigned when the transaction is admitted, so reads
    /// of this plan do not see the entry.
    pub fn append(&mut self, table: TableId, suffix: &[u8], value: Vec<u8>) {
        self.push_append(table, suffix, value, true);
    }

    /// Stores `value` under the same number as the entry that was [appended](Self::append) last: with another
    /// suffix, or in another table of the same scope.
    pub fn append_part(&mut self, table: TableId, suffix: &[u8], value: Vec<u8>) {
        debug_assert!(
            self.draft
                .appends
                .last()
                .is_some_and(|last| last.table.scope() == table.scope())
        );
        self.push_append(table, suffix, value, false);
    }

    fn push_append(&mut self, table: TableId, suffix: &[u8], value: Vec<u8>, is_first: bool) {
        let (is_possible, index) = match self.draft.kind {
            WriteKind::Transaction => (true, None),
            WriteKind::Foreign(index) => (table.scope() == Scope::Node, Some(index)),
            WriteKind::Derived | WriteKind::Internal => (false, None),
        };
        if !is_possible {
            self.write_error
                .get_or_insert(Error::AppendInDerived { table });
            return;
        }
        if self.validate_size(table, NUMBER_BYTES + suffix.len(), value.len()) {
            let key = [&[0; NUMBER_BYTES], suffix].concat();
            self.draft.appends.push(Append {
                table,
                key,
                value,
                is_first,
                index,
            });
        }
    }

    /// Advances the [sequence](crate::Sequence) to at least `sequence`, before the entries of this plan are numbered. The plan must
    /// write something replicated, too.
    pub fn skip_sequence_to(&mut self, sequence: Sequence) {
        self.draft.sequence_min = self.draft.sequence_min.max(sequence);
    }

    /// Gives the appended entries numbers that no other copy of this database uses.
    ///
    /// The first such transaction of an opening, or of a leader's term, advances the sequence to the time in
    /// microseconds, unless an earlier one has [advanced](Self::skip_sequence_to) it. It records the gap as an empty
    /// row of `table`. The key is `prefix`, the new sequence and the former one, each 8 bytes big-endian.
    pub fn use_unique_sequence(&mut self, table: TableId, prefix: &'static [u8]) {
        self.draft.gaps = Some((table, prefix));
    }

    /// Reads a value, and caches it as the base of a later [max merge](Self::merge_max).
    ///
    /// # Errors
    ///
    /// Those of [`Read::get`].
    pub fn get_for_max_merge(&mut self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let value = self.get(table, key)?;
        if self.draft.writes.get(table, key).is_none() {
            self.draft.merges.push(MergedKey {
                delta: None,
                table,
                key: Key::new(key),
                base: value.clone(),
            });
        }
        Ok(value)
    }

    /// Stores the byte-wise maximum of `value` and the key's value at admission. Concurrent max merges do not conflict.
    pub fn merge_max(&mut self, table: TableId, key: Vec<u8>, value: Vec<u8>) {
        if !self.validate_size(table, key.len(), value.len()) {
            return;
        }
        let value = WriteValue::from(value);
        let effect = match self.draft.writes.get(table, &key) {
            Some(Effect::Put(own) | Effect::MaxMerge(own)) if **own >= *value => return,
            Some(Effect::Put(_) | Effect::Delete) => Effect::Put(value),
            Some(Effect::MaxMerge(_)) => Effect::MaxMerge(value),
            None => match self.find_base(table, &key) {
                Ok(()) => Effect::MaxMerge(value),
                Err(error) => {
                    self.write_error.get_or_insert(error);
                    return;
                }
            },
        };
        self.draft.writes.set(table, key, effect);
    }

    /// Adds to a [row of counters](super::counters) without reading it, and returns its former values as this plan sees them.
    /// It must be the plan's only write of that key.
    ///
    /// # Errors
    ///
    /// Those of [`Read::get`].
    pub fn merge_sum(&mut self, table: TableId, key: &[u8], delta: [i64; 2]) -> Result<[u64; 2]> {
        debug_assert!(self.draft.writes.get(table, key).is_none());
        let base = self.get_below(table, key)?;
        let before = super::counters::decode(base.as_deref());
        self.put_slices(table, key, &super::counters::sum(base.as_deref(), delta));
        self.draft.merges.push(MergedKey {
            table,
            key: Key::new(key),
            base,
            delta: Some(delta),
        });
        Ok(before)
    }

    /// Reads the base value of a max merge, unless it is cached.
    fn find_base(&mut self, table: TableId, key: &[u8]) -> Result<()> {
        let mut merges = self.draft.merges.iter();
        if !merges.any(|merge| merge.table == table && *merge.key == *key) {
            let base = self.get_below(table, key)?;
            let key = Key::new(key);
            self.draft.merges.push(MergedKey {
                table,
                key,
                base,
                delta: None,
            });
        }
        Ok(())
    }

    /// Returns whether nothing has been written so far.
    pub fn is_empty(&self) -> bool {
        self.draft.is_empty() && self.write_error.is_none()
    }

    fn validate_size(&mut self, table: TableId, key_bytes: usize, value_bytes: usize) -> bool {
        let Err(error) = check_size(table, key_bytes, value_bytes) else {
            return true;
        };
        self.write_error.get_or_insert(error);
        false
    }

    fn check_table(&self, table: TableId) -> Result<()> {
        if self.catalog().contains(table) {
            Ok(())
        } else {
            Err(table_missing(self.head.published.info(), table))
        }
    }

    /// Reads `key` without this plan's own writes.
    fn get_below(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let mut value = Resolution::Open(None);
        for entry in &self.head.queued {
            if let Some(effect) = entry.writes.get(table, key) {
                value = value.apply_older(effect);
            }
        }
        if let Resolution::Decided(_) = value {
            return Ok(value.finish(None));
        }
        Ok(value.finish(self.head.published.row(table, key)?))
    }

    /// Ends planning.
    pub(crate) fn into_draft(mut self) -> Result<Draft> {
        if let Some(error) = self.write_error.take() {
            return Err(error);
        }
        self.draft.read_set.close();
        Ok(self.draft)
    }
}

/// The number of ascending writes before a plan searches for an empty range, and of hits before it searches again. A
/// search costs more than a lookup.
const EMPTY_RANGE_HITS_MIN: usize = 8;

/// A cached empty key range below the plan's writes: the table, the key before the range, and the next existing key.
#[derive(Default)]
struct EmptyRange {
    found: Option<(TableId, Vec<u8>, Option<Vec<u8>>)>,
    /// The number of cache hits.
    hits: usize,
}

impl EmptyRange {
    fn covers(&mut self, table: TableId, key: &[u8]) -> bool {
        let covers = self.found.as_ref().is_some_and(|(of, after, end)| {
            *of == table
                && after.as_slice() < key
                && end.as_ref().is_none_or(|end| key < end.as_slice())
        });
        self.hits += usize::from(covers);
        covers
    }

    fn is_worth_finding(&self) -> bool {
        self.found.is_none() || self.hits >= EMPTY_RANGE_HITS_MIN
    }
}

impl Read for Plan<'_> {
    fn get(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.check_table(table)?;
        match self.draft.writes.get(table, key) {
            None => self.get_below(table, key),
            Some(Effect::Put(value)) => Ok(Some(value.to_vec())),
            Some(Effect::Delete) => Ok(None),
            Some(Effect::MaxMerge(least)) => {
                let below = self.get_below(table, key)?;
                Ok(Resolution::Open(Some(least)).finish(below))
            }
        }
    }

    fn contains(&self, probe: &Probe) -> Result<bool> {
        self.check_table(probe.table)?;
        let queued = self.head.queued.iter().map(|entry| &entry.writes);
        let newest = std::iter::once(&self.draft.writes)
            .chain(queued)
            .find_map(|writes| writes.get(probe.table, &probe.key));
        newest.map_or_else(
            || probe.is_in(&self.head.published),
            |effect| Ok(!matches!(effect, Effect::Delete)),
        )
    }

    fn range<'r>(
        &'r self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
    ) -> Result<Entries<'r>> {
        self.check_table(table)?;
        let stored = self.head.published.stored_range(table, range, direction)?;
        let queued = self.head.queued.iter().map(|entry| &entry.writes);
        let layers = std::iter::once(&self.draft.writes)
            .chain(queued)
            .filter_map(|writes| writes.table(table))
            .map(|writes| Layer::of_writes(writes, range));
        let layers = layers.chain(self.head.published.layers(table, range, direction));
        Ok(Entries::new(Merge::new(
            layers.collect_vec(),
            stored,
            direction,
        )?))
    }
}
