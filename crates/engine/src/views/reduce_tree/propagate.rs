//! The upward pass of an update of a reduce tree (a view's stored partial aggregates): it recomputes the ancestors of
//! changed nodes, level by level up to the root.

use bonsaidb_collections::IteratorExt;

use crate::Result;
use crate::views::entry_values::EntryValues;
use crate::views::reduce_tree::apply::TreeUpdate;
use crate::views::reduce_tree::node::{Difference, Node, Nodes, differences};
use crate::views::reduce_tree::record::{Record, Scope};

impl TreeUpdate<'_, '_> {
    /// Recomputes the nodes over the sorted `dirty` items.
    ///
    /// `height` is the level of the old root, or 0 without a tree. Returns `None` if the root is unchanged, and
    /// `Some(None)` if the tree is empty.
    #[allow(clippy::option_option)] // whether the root changed, and to what
    pub fn propagate(
        &mut self,
        scope: &Scope,
        height: u8,
        mut dirty: Vec<Vec<u8>>,
    ) -> Result<Option<Option<Record>>> {
        for level in scope.lowest_level().. {
            if level >= height {
                // Above the stored levels, a second node makes the tree grow.
                let (nodes, _) = self.nodes(scope, level, &[], |_, _| Ok(false))?;
                if nodes.len() < 2 {
                    return Ok(Some(into_root(nodes, level)));
                }
                for (start, record) in nodes {
                    self.put(scope.row(level, &start), &record);
                }
                continue;
            }
            let found = self.level_differences(scope, level, &dirty)?;
            if found.is_empty() {
                return Ok(None);
            }
            let shrank = found.iter().any(|difference| difference.record.is_none());
            dirty.clear();
            for Difference { start, record, .. } in found {
                self.set(scope.row(level, &start), record.as_ref());
                dirty.push(start);
            }
            if !shrank {
                continue;
            }
            let nodes = self.rows().nodes(scope, level, &[], None)?.take(2);
            let nodes = nodes.try_collect_vec()?;
            if nodes.len() < 2 {
                for above in level..height {
                    self.drop_level(scope, above)?;
                }
                return Ok(Some(into_root(nodes, level)));
            }
        }
        Ok(None)
    }

    /// Returns the changes of a stored level after the `dirty` items below it changed.
    fn level_differences(
        &self,
        scope: &Scope,
        level: u8,
        dirty: &[Vec<u8>],
    ) -> Result<Vec<Difference>> {
        let mut found = Vec::new();
        let mut rest = dirty;
        while let Some(first) = rest.first() {
            let start = self.node_of(scope, level, first)?;
            let (nodes, stop) = self.nodes(scope, level, &start, |apply, start| {
                rest = &rest[rest.partition_point(|dirty| **dirty < *start)..];
                if rest.first().is_some_and(|dirty| **dirty == *start) {
                    return Ok(false);
                }
                // A clean boundary was a boundary before, so its node is unchanged. Only entries can have changes that
                // are not reported yet.
                Ok(level > 1 || apply.rows().has_record(&scope.row(level, start))?)
            })?;
            if stop.is_none() {
                rest = &[];
            }
            debug_assert!(rest.first() != Some(first), "S5: a run was not passed");
            let bounds = (&start[..], stop.as_deref());
            found.extend(differences(&self.rows(), scope, level, bounds, nodes)?);
        }
        Ok(found)
    }

    /// Returns the start for recomputing a dirty item: the item if it remains a boundary, and otherwise the previous
    /// node.
    fn node_of(&self, scope: &Scope, level: u8, item: &[u8]) -> Result<Vec<u8>> {
        let rows = self.rows();
        if self.shape.is_boundary_in(scope, item, level)
            && rows.has_record(&scope.row(level, item))?
            && self.has_item(scope, level - 1, item)?
        {
            return Ok(item.to_vec());
        }
        let before = rows.start_before(scope, level, item)?;
        Ok(before.unwrap_or_default())
    }

    fn has_item(&self, scope: &Scope, level: u8, item: &[u8]) -> Result<bool> {
        if level == 0 {
            self.rows().has_entry(&scope.hash_input(item))
        } else {
            self.rows().has_record(&scope.row(level, item))
        }
    }

    /// Computes the nodes of `level` from `from`, until `stop` accepts a boundary. Returns them and that boundary.
    fn nodes(
        &self,
        scope: &Scope,
        level: u8,
        from: &[u8],
        mut stop: impl FnMut(&Self, &[u8]) -> Result<bool>,
    ) -> Result<(Nodes, Option<Vec<u8>>)> {
        let mut nodes = Vec::new();
        let mut stopped = None;
        let mut node = Node::of_level(level, from.to_vec());
        self.items(scope, level - 1, from, |item, count, value| {
            if *item != *node.start && self.shape.is_boundary_in(scope, item, level) {
                nodes.extend(node.cut(item, self.shape, &self.reducer)?);
                if stop(self, item)? {
                    stopped = Some(item.to_vec());
                    return Ok(false);
                }
            }
            let value = value.filter(|_| !self.shape.is_counted);
            match item {
                _ if scope.is_inner() => node.push(scope.key(), count, value)?,
                [] => node.push(&self.sentinel_key(level - 1)?, count, value)?,
                start => node.push(start, count, value)?,
            }
            Ok(true)
        })?;
        nodes.extend(node.cut(&[], self.shape, &self.reducer)?);
        Ok((nodes, stopped))
    }

    /// Returns the key that stands for the sentinel node. After deletions that are not applied yet, the view's first
    /// key may lie beyond the next node, but the reduce function must still get sorted keys.
    fn sentinel_key(&self, level: u8) -> Result<Vec<u8>> {
        let (rows, outer) = (self.rows(), Scope::outer());
        let first = rows.first_key()?;
        let mut earlier = rows.records(&outer.row(level, &[0]), &outer.row(level, &first))?;
        let next = earlier.next().transpose()?;
        Ok(next.map_or(first, |(row, _)| outer.item(&row).to_vec()))
    }

    /// Calls `each` with the items of `level` from `from`, until it returns false. Level 0 holds the entries of a heavy
    /// key.
    fn items(
        &self,
        scope: &Scope,
        level: u8,
        from: &[u8],
        mut each: impl FnMut(&[u8], u64, Option<EntryValues<'_>>) -> Result<bool>,
    ) -> Result<()> {
        let rows = self.rows();
        let key = scope.key();
        if level == 0 {
            for entry in rows.entries(&[key, from].concat(), None)? {
                let (entry, stored) = entry?;
                let Some(document) = entry.strip_prefix(key) else {
                    break;
                };
                if !each(document, 1, Some(rows.values(&stored)?))? {
                    break;
                }
            }
        } else {
            for node in rows.nodes(scope, level, from, None)? {
                let (row, record) = node?;
                if !each(scope.item(&row), record.count, record.values())? {
                    break;
                }
            }
        }
        Ok(())
    }
}

/// The only node of a level as the root of its tree.
fn into_root(nodes: Nodes, level: u8) -> Option<Record> {
    let (_, record) = nodes.into_iter().next()?;
    Some(Record {
        height: level,
        ..record
    })
}
