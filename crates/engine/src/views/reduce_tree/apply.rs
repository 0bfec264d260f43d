//! The incremental update of a reduce tree (a view's stored partial aggregates), which recomputes the nodes over
//! changed index entries.
//!
//! The entries are current already. Each node over a dirty item is recomputed once, bottom-up.
//!
//! Further entries may have changed that only a later batch names. So the update relies on stored nodes alone: every
//! recomputed node is correct, and later batches fix the rest.

use bonsaidb_collections::IteratorExt;
use bonsaidb_store::Plan;

use crate::views::entry::Layout;
use crate::views::entry::after;
use crate::views::index::Tables;
use crate::views::reduce_tree::hash::Shape;
use crate::views::reduce_tree::node::{Node, Nodes, differences};
use crate::views::reduce_tree::record::{Record, Scope};
use crate::views::reduce_tree::rows::{Rows, key_part};
use crate::views::reduce_tree::values::{Reducer, Values};
use crate::{Error, Result};

/// One update of a reduce tree within a plan.
pub(super) struct TreeUpdate<'p, 'a> {
    pub plan: &'p mut Plan<'a>,
    pub tables: Tables,
    pub layout: Layout,
    pub shape: &'p Shape,
    pub reducer: Reducer<'p>,
}

/// The keys, with terminators, around which segments may have changed, ascending.
struct DirtyKeys {
    keys: Vec<Vec<u8>>,
    /// The position of the next unprocessed key.
    next: usize,
}

impl DirtyKeys {
    fn contains(&self, key: &[u8]) -> bool {
        self.keys
            .binary_search_by(|dirty| dirty[..].cmp(key))
            .is_ok()
    }

    fn next(&self) -> Option<&Vec<u8>> {
        self.keys.get(self.next)
    }

    /// Skips the keys before `key`.
    fn skip_to(&mut self, key: &[u8]) {
        while self.next().is_some_and(|dirty| **dirty < *key) {
            self.next += 1;
        }
    }
}

/// The reason that a scan of light keys ended.
enum StopReason {
    End,
    /// The segment at this key is unchanged.
    Unchanged(Vec<u8>),
    Heavy(Vec<u8>),
}

/// A key with few entries, while they are read.
#[derive(Default)]
struct LightKey {
    /// With its terminator.
    key: Vec<u8>,
    values: Values,
    /// Whether the key starts a segment.
    is_boundary: bool,
}

/// Consecutive segments that are being recomputed.
struct SegmentRange {
    /// The start, which is a boundary regardless of its entries.
    start: Vec<u8>,
    segments: Nodes,
    segment: Node,
    /// The key before was heavy.
    after_heavy: bool,
}

impl SegmentRange {
    /// Ends the current segment, and begins the next one at `next`.
    fn close(&mut self, next: &[u8], update: &TreeUpdate<'_, '_>) -> Result<()> {
        let closed = self.segment.cut(next, update.shape, &update.reducer)?;
        self.segments.extend(closed);
        Ok(())
    }
}

impl TreeUpdate<'_, '_> {
    pub fn rows(&self) -> Rows<'_> {
        Rows {
            reader: self.plan,
            tables: self.tables,
            layout: self.layout,
        }
    }

    pub fn put(&mut self, row: Vec<u8>, record: &Record) {
        self.plan.put(self.tables.reduce_tree, row, record.encode());
    }

    /// Stores `record`, or deletes the row.
    pub fn set(&mut self, row: Vec<u8>, record: Option<&Record>) {
        match record {
            Some(record) => self.put(row, record),
            None => self.plan.delete(self.tables.reduce_tree, row),
        }
    }

    /// Updates the tree for the sorted keys of dirty `entries`, and returns the new root.
    pub fn apply(&mut self, root: Option<Record>, entries: &[&[u8]]) -> Result<Option<Record>> {
        let (mut changed, mut dirty) = self.update_heavy_keys(entries)?;
        while let Some(key) = dirty.next().cloned() {
            let start = self.segment_before(&key)?;
            let (segments, stop) = self.recompute_run(start.clone(), &mut dirty)?;
            debug_assert!(dirty.next() != Some(&key), "S1: a segment was not passed");
            let bounds = (&start[..], stop.as_deref());
            let outer = Scope::outer();
            for found in differences(&self.rows(), &outer, 1, bounds, segments)? {
                if found.was_heavy && !found.record.as_ref().is_some_and(Record::is_heavy) {
                    self.drop_tree(&found.start)?;
                }
                self.set(outer.row(1, &found.start), found.record.as_ref());
                changed.push(found.start);
            }
        }
        // Heavy keys and segments both ascend, and a key can be among both.
        changed.sort_unstable();
        changed.dedup();
        if changed.is_empty() {
            return Ok(root);
        }
        let height = root.as_ref().map_or(0, |root| root.height);
        Ok(self
            .propagate(&Scope::outer(), height, changed)?
            .unwrap_or(root))
    }

    /// Updates the inner trees of dirty heavy keys.
    /// Returns the heavy keys whose record changed, and the keys whose segments must be recomputed.
    fn update_heavy_keys(&mut self, entries: &[&[u8]]) -> Result<(Vec<Vec<u8>>, DirtyKeys)> {
        let (mut changed, mut keys) = (Vec::new(), Vec::new());
        let mut rest = entries;
        while let Some(first) = rest.first() {
            let key = key_part(first)?.to_vec();
            let count = rest.partition_point(|entry| entry.starts_with(&key));
            let (of_key, others) = rest.split_at(count);
            rest = others;
            let row = Scope::outer().row(1, &key);
            let stored = self.rows().record(&row)?;
            let Some(stored) = stored.filter(Record::is_heavy) else {
                keys.push(key);
                continue;
            };
            if self.shape.is_counted {
                continue; // It became heavy after it was logged, and was counted then.
            }
            let documents = of_key.iter().map(|entry| entry[key.len()..].to_vec());
            let scope = Scope::inner(key.clone());
            match self.propagate(&scope, stored.height, documents.collect_vec())? {
                None => {}
                Some(Some(root)) if root == stored => {}
                Some(Some(root)) if root.count >= self.shape.heavy_min => {
                    self.put(row, &root);
                    changed.push(key);
                }
                Some(_) => {
                    self.drop_tree(&key)?;
                    keys.push(key);
                }
            }
        }
        Ok((changed, DirtyKeys { keys, next: 0 }))
    }

    /// Removes the tree of a heavy key.
    fn drop_tree(&mut self, key: &[u8]) -> Result<()> {
        let (scope, mut level) = (Scope::inner(key.to_vec()), 1);
        // Levels are stored without gaps.
        while self.drop_level(&scope, level)? {
            level += 1;
        }
        Ok(())
    }

    /// Deletes the nodes of one level, and returns whether there were any.
    pub fn drop_level(&mut self, scope: &Scope, level: u8) -> Result<bool> {
        let (from, to) = (scope.row(level, &[]), scope.end(level));
        let rows = self
            .rows()
            .records(&from, &to)?
            .map(|node| node.map(|node| node.0));
        let rows = rows.try_collect_vec()?;
        let had_rows = !rows.is_empty();
        for row in rows {
            self.set(row, None);
        }
        Ok(had_rows)
    }

    /// The start of the last segment before `key` that still has the entries it begins with.
    fn segment_before(&self, key: &[u8]) -> Result<Vec<u8>> {
        let rows = self.rows();
        let mut start = key.to_vec();
        while let Some(before) = rows.start_before(&Scope::outer(), 1, &start)? {
            if before.is_empty() || rows.has_key(&before)? {
                return Ok(before);
            }
            start = before;
        }
        Ok(Vec::new())
    }

    /// Recomputes segments from `start` up to the first that is neither dirty nor new. Returns them, and the start of
    /// that one.
    fn recompute_run(
        &mut self,
        start: Vec<u8>,
        dirty: &mut DirtyKeys,
    ) -> Result<(Nodes, Option<Vec<u8>>)> {
        let mut from = start.clone();
        let mut run = SegmentRange {
            segment: Node::of_results(start.clone()),
            start,
            segments: Vec::new(),
            after_heavy: false,
        };
        let stop = loop {
            match self.scan_light_keys(&from, &mut run, dirty)? {
                StopReason::End => {
                    dirty.next = dirty.keys.len();
                    break None;
                }
                StopReason::Unchanged(key) => break Some(key),
                StopReason::Heavy(key) => {
                    run.close(&[], self)?;
                    if key != run.start && self.is_unchanged(&key, dirty)? {
                        break Some(key);
                    }
                    let record = self.heavy_record(&key, dirty)?;
                    from = after(&key);
                    run.segments.push((key, record));
                    run.after_heavy = true;
                }
            }
        };
        run.close(&[], self)?;
        Ok((run.segments, stop))
    }

    /// Reads light keys from `from` on.
    fn scan_light_keys(
        &self,
        from: &[u8],
        run: &mut SegmentRange,
        dirty: &mut DirtyKeys,
    ) -> Result<StopReason> {
        let mut light = LightKey::default();
        for entry in self.rows().entries(from, None)? {
            let (entry, stored) = entry?;
            let part = key_part(&entry)?;
            if *part != *light.key {
                if !light.key.is_empty() && self.push_light_key(&light, run, dirty)? {
                    return Ok(StopReason::Unchanged(light.key));
                }
                part.clone_into(&mut light.key);
                light.values.clear();
                light.is_boundary = false;
            }
            light.values.push(part, self.rows().values(&stored)?)?;
            light.is_boundary = light.is_boundary || self.shape.is_boundary(&entry, 1);
            if light.values.len() as u64 >= self.shape.heavy_min {
                return Ok(StopReason::Heavy(light.key));
            }
        }
        if !light.key.is_empty() && self.push_light_key(&light, run, dirty)? {
            return Ok(StopReason::Unchanged(light.key));
        }
        Ok(StopReason::End)
    }

    /// Adds a light key to its segment. Returns true instead if the key starts an unchanged segment.
    fn push_light_key(
        &self,
        light: &LightKey,
        run: &mut SegmentRange,
        dirty: &mut DirtyKeys,
    ) -> Result<bool> {
        let LightKey {
            key,
            values,
            is_boundary,
        } = light;
        if (*is_boundary || run.after_heavy) && *key != run.start {
            run.close(key, self)?;
            if self.is_unchanged(key, dirty)? {
                return Ok(true);
            }
        }
        run.after_heavy = false;
        let reduced = (!self.shape.is_counted)
            .then(|| self.reducer.reduce(values))
            .transpose()?;
        let count = values.len() as u64;
        run.segment.push(key, count, reduced.as_deref())?;
        Ok(false)
    }

    /// Whether the segment at `key` is stored and not dirty. A clean key can start a new segment when its predecessor
    /// becomes heavy.
    fn is_unchanged(&self, key: &[u8], dirty: &mut DirtyKeys) -> Result<bool> {
        dirty.skip_to(key);
        if dirty.next().is_some_and(|dirty| **dirty == *key) {
            return Ok(false);
        }
        self.rows().has_record(&Scope::outer().row(1, key))
    }

    /// The record of a heavy key, whose tree is built if there is none.
    fn heavy_record(&mut self, key: &[u8], dirty: &DirtyKeys) -> Result<Record> {
        if !dirty.contains(key) {
            let stored = self.rows().record(&Scope::outer().row(1, key))?;
            if let Some(stored) = stored.filter(Record::is_heavy) {
                return Ok(stored);
            }
        }
        let scope = Scope::inner(key.to_vec());
        let root = self.propagate(&scope, 0, Vec::new())?.flatten();
        root.ok_or_else(|| Error::damaged("the entries of a view"))
    }
}
