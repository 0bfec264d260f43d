//! The structural invariants of a reduce tree (a view's stored partial aggregates), and their check in debug builds.
//!
//! 1. **S1** Level 1 partitions the view's keys. Each segment is the sentinel or starts at a key with entries, and ends
//!    where the next starts.
//! 2. **S2** A key starts a segment exactly when it or its predecessor is heavy, or one of its entries hashes to a
//!    boundary.
//! 3. **S3** A segment has a height exactly when its key is heavy. It then covers exactly that key.
//! 4. **S4** Inner trees exist only under heavy keys, on levels below the height in their record.
//! 5. **S5** Nodes start exactly at the items that hash to a boundary. A sentinel node covers any earlier items.
//! 6. **S6** No node is empty. It has the sum of its items' counts, and their reduction unless that or an item's value
//!    is oversized.
//! 7. **S7** Every stored level above the lowest has at least two nodes. Nothing is stored at or above the root's
//!    height.
//! 8. **S8** The meta row holds the root. Without entries there is no root, and no other row.
//! 9. **S9** So the tree depends only on the entries and its shape.
//! 10. **S10** The arguments of the reduce function obey its contract; see [`values`](super::values).
//! 11. **S11** Entries, tree and dirty log are read from one state and written atomically; see
//!     [`maintain`](super::maintain).
//!
//! By S9, the check can rebuild the tree and compare. The first difference identifies the violated invariant.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use crate::Result;
use crate::views::entry_values::EntryValues;
use crate::views::reduce_tree::hash::Shape;
use crate::views::reduce_tree::node::{Node, Nodes};
use crate::views::reduce_tree::record::{META, Meta, Record, Scope};
use crate::views::reduce_tree::rows::{Rows, key_part};
use crate::views::reduce_tree::values::Reducer;

/// An invariant that does not hold.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Violation {
    pub invariant: u8,
    /// The key of the first row that violates it.
    pub row: Vec<u8>,
}

impl Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "S{} does not hold at {:02x?}", self.invariant, self.row)
    }
}

/// Returns the first violation in a complete tree.
///
/// Checks values only if `reducer` is given. Holds the whole tree in memory.
pub(super) fn check(
    rows: &Rows<'_>,
    meta: &Meta,
    reducer: Option<Reducer<'_>>,
) -> Result<Option<Violation>> {
    let mut expected = Expected {
        shape: &meta.shape,
        reducer,
        first_key: Vec::new(),
        rows: BTreeMap::new(),
    };
    let segments = expected.segments(rows)?;
    let root = expected.tree(&Scope::outer(), segments)?;
    let height = root.as_ref().map_or(0, |root| root.height);
    for stored in rows.records(&[META[0] + 1], &[u8::MAX])? {
        let (row, stored) = stored?;
        let record = expected.rows.remove(&row);
        let invariant = match record {
            None if row[0] > INNER => Some(4),
            None if row[0] == 1 => Some(2),
            None => Some(if row[0] < height { 5 } else { 7 }),
            Some(record) => expected.difference(&record, &stored),
        };
        if let Some(invariant) = invariant {
            return Ok(Some(Violation { invariant, row }));
        }
    }
    if let Some((row, _)) = expected.rows.pop_first() {
        let invariant = if row[0] == 1 { 2 } else { 5 };
        return Ok(Some(Violation { invariant, row }));
    }
    let root_differs = match (&root, &meta.root) {
        (Some(root), Some(stored)) => expected.difference(root, stored).is_some(),
        (root, stored) => root.is_some() != stored.is_some(),
    };
    Ok(root_differs.then(|| Violation {
        invariant: 8,
        row: META.to_vec(),
    }))
}

/// Row keys of heavy keys' trees begin with more than this.
const INNER: u8 = 0x80;

/// The expected rows.
struct Expected<'a> {
    shape: &'a Shape,
    reducer: Option<Reducer<'a>>,
    first_key: Vec<u8>,
    rows: BTreeMap<Vec<u8>, Record>,
}

impl Expected<'_> {
    fn difference(&self, record: &Record, stored: &Record) -> Option<u8> {
        if record.height != stored.height {
            return Some(3);
        }
        let values_differ = self.reducer.is_some() && record.value != stored.value;
        (record.count != stored.count || values_differ).then_some(6)
    }

    /// Finishes a node, without a value if there is no reducer.
    fn finish(
        &self,
        node: &mut Node,
        next: &[u8],
        value_bytes_max: u64,
    ) -> Result<(Vec<u8>, Record)> {
        let shape = Shape {
            value_bytes_max,
            ..self.shape.clone()
        };
        match &self.reducer {
            Some(reducer) => node.finish(next.to_vec(), &shape, reducer),
            None => Ok(node.finish_without_value(next.to_vec())),
        }
    }

    /// Level 1 and the trees of heavy keys, from the entries.
    fn segments(&mut self, rows: &Rows<'_>) -> Result<Nodes> {
        let mut segments = Vec::new();
        let mut segment = Node::of_results(Vec::new());
        let mut after_heavy = false;
        let mut entries = rows.entries(&[], None)?.peekable();
        while let Some(first) = entries.next() {
            let (entry, stored) = first?;
            let key = key_part(&entry)?.to_vec();
            if self.first_key.is_empty() {
                self.first_key.clone_from(&key);
            }
            let mut is_boundary = self.shape.is_boundary(&entry, 1);
            let mut items = vec![(entry[key.len()..].to_vec(), item(&rows.values(&stored)?))];
            while let Some(next) = entries.next_if(|next| {
                let next = next.as_ref().ok();
                next.is_some_and(|(next, _)| next.starts_with(&key))
            }) {
                let (entry, stored) = next?;
                is_boundary |= self.shape.is_boundary(&entry, 1);
                items.push((entry[key.len()..].to_vec(), item(&rows.values(&stored)?)));
            }
            let is_heavy = items.len() as u64 >= self.shape.heavy_min;
            if is_heavy || after_heavy || is_boundary {
                self.end_segment(&mut segment, &key, &mut segments)?;
            }
            after_heavy = is_heavy;
            if is_heavy {
                let root = self.tree(&Scope::inner(key.clone()), items)?;
                segments.extend(root.map(|root| (key, root)));
                continue;
            }
            let mut whole = Node::of_level(1, Vec::new());
            for (_, record) in &items {
                whole.push(&key, 1, entry_values(record))?;
            }
            let (_, whole) = self.finish(&mut whole, &[], u64::MAX)?;
            segment.push(&key, whole.count, whole.value.as_deref())?;
        }
        self.end_segment(&mut segment, &[], &mut segments)?;
        let outer = Scope::outer();
        for (start, record) in &segments {
            self.rows.insert(outer.row(1, start), record.clone());
        }
        Ok(segments)
    }

    fn end_segment(&self, segment: &mut Node, next: &[u8], segments: &mut Nodes) -> Result<()> {
        if segment.is_empty() {
            segment.start = next.to_vec();
        } else {
            segments.push(self.finish(segment, next, self.shape.value_bytes_max)?);
        }
        Ok(())
    }

    /// The levels over `items`. Returns the root.
    fn tree(&mut self, scope: &Scope, mut items: Nodes) -> Result<Option<Record>> {
        for level in scope.lowest_level().. {
            let mut nodes = Vec::new();
            let mut node = Node::of_level(level, Vec::new());
            for (item, record) in &items {
                if self.shape.is_boundary_in(scope, item, level) {
                    self.end_segment(&mut node, item, &mut nodes)?;
                }
                let key = match &item[..] {
                    _ if scope.is_inner() => scope.key(),
                    [] => &self.first_key,
                    start => start,
                };
                let value = if level == 1 {
                    entry_values(record)
                } else {
                    record.values()
                };
                node.push(key, record.count, value)?;
            }
            self.end_segment(&mut node, &[], &mut nodes)?;
            if nodes.len() < 2 {
                let root = nodes.pop();
                return Ok(root.map(|(_, record)| Record {
                    height: level,
                    ..record
                }));
            }
            for (start, record) in &nodes {
                self.rows.insert(scope.row(level, start), record.clone());
            }
            items = nodes;
        }
        Ok(None)
    }
}

/// An entry as an item of level 0. Its height says whether it has a list of values.
fn item(values: &EntryValues<'_>) -> Record {
    Record {
        height: values.is_list.into(),
        count: 1,
        value: Some(values.bytes.to_vec()),
    }
}

fn entry_values(item: &Record) -> Option<EntryValues<'_>> {
    Some(EntryValues {
        bytes: item.value.as_deref()?.into(),
        is_list: item.height == 1,
    })
}
