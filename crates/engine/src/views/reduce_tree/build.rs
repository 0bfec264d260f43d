//! The bottom-up bulk build of a reduce tree (a view's stored partial aggregates), in one pass over the index entries.
//!
//! Each level has one open node. Its first finished node is held back until a second exists, because a lone node is the
//! root and gets no row (S7). Memory is proportional to the height.

use std::ops::ControlFlow;

use crate::views::entry_values::EntryValues;
use crate::views::reduce_tree::hash::Shape;
use crate::views::reduce_tree::node::Node;
use crate::views::reduce_tree::record::{Record, Scope};
use crate::views::reduce_tree::rows::{Rows, key_part};
use crate::views::reduce_tree::values::{Reducer, Values};
use crate::{Error, Result};

/// The key and record of a node.
pub(super) type Row = (Vec<u8>, Record);

/// A sink for rows, in any order.
pub(super) type RowSink<'a> = dyn FnMut(Row) -> Result<()> + 'a;

/// The builder of a reduce tree.
pub(super) struct TreeBuilder<'a> {
    pub shape: &'a Shape,
    pub reducer: Reducer<'a>,
    pub sink: &'a mut RowSink<'a>,
}

/// The outer tree: the open segment, and the levels above it.
struct Outer {
    segment: Node,
    levels: Levels,
    /// The key before was heavy.
    after_heavy: bool,
}

/// The entries of one key.
#[derive(Default)]
struct Key {
    /// The key with its terminator.
    part: Vec<u8>,
    values: Values,
    /// The concatenated document ids and their end offsets, while the key is light.
    documents: Vec<u8>,
    ends: Vec<usize>,
    /// Whether the key starts a segment.
    is_boundary: bool,
    /// The inner tree, once the key is heavy.
    tree: Option<Levels>,
}

impl TreeBuilder<'_> {
    /// Builds the tree over the entries in `rows`, and returns the root.
    pub fn run(&mut self, rows: &Rows<'_>) -> Result<Option<Record>> {
        let Some((first, _)) = rows.entries(&[], None)?.next().transpose()? else {
            return Ok(None);
        };
        let mut key = Key::default();
        key.begin(key_part(&first)?);
        let mut outer = Outer {
            segment: Node::of_results(Vec::new()),
            levels: Levels::new(Scope::outer(), key.part.clone()),
            after_heavy: false,
        };
        let mut entries = rows.entries(&[], None)?;
        entries.bypass_cache();
        entries.visit(|entry, stored| {
            if !entry.starts_with(&key.part) {
                self.end_key(&mut outer, &mut key)?;
                key.begin(key_part(entry)?);
            }
            self.entry(&mut key, entry, rows.values(stored)?)?;
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        self.end_key(&mut outer, &mut key)?;
        self.end_segment(&mut outer, &[])?;
        outer.levels.finish(self)
    }

    /// Adds the next entry of a key.
    fn entry(&mut self, key: &mut Key, entry: &[u8], value: EntryValues<'_>) -> Result<()> {
        let document = entry.get(key.part.len()..).unwrap_or_default();
        if let Some(tree) = &mut key.tree {
            return tree.push(self, 0, document, 1, Some(value));
        }
        key.values.push(&key.part, value)?;
        key.documents.extend_from_slice(document);
        key.ends.push(key.documents.len());
        key.is_boundary = key.is_boundary || self.shape.is_boundary(entry, 1);
        if key.values.len() as u64 >= self.shape.heavy_min {
            let mut tree = Levels::new(Scope::inner(key.part.clone()), Vec::new());
            let mut start = 0;
            for (end, value) in key.ends.iter().zip(key.values.items()) {
                tree.push(self, 0, &key.documents[start..*end], 1, Some(value))?;
                start = *end;
            }
            key.tree = Some(tree);
        }
        Ok(())
    }

    /// Adds a key, all of whose entries are known, to the segments.
    fn end_key(&mut self, outer: &mut Outer, key: &mut Key) -> Result<()> {
        if let Some(tree) = key.tree.take() {
            self.end_segment(outer, &[])?;
            let root = tree.finish(self)?;
            let root = root.ok_or_else(|| Error::damaged("the entries of a view"))?;
            self.add_segment(outer, &key.part, root)?;
            outer.after_heavy = true;
            return Ok(());
        }
        if key.is_boundary || outer.after_heavy {
            self.end_segment(outer, &key.part)?;
        }
        outer.after_heavy = false;
        let reduced = (!self.shape.is_counted)
            .then(|| self.reducer.reduce(&key.values))
            .transpose()?;
        let count = key.values.len() as u64;
        outer.segment.push(&key.part, count, reduced.as_deref())
    }

    /// Finishes the current segment, unless it is empty. The next one begins at `next`.
    fn end_segment(&mut self, outer: &mut Outer, next: &[u8]) -> Result<()> {
        match outer.segment.cut(next, self.shape, &self.reducer)? {
            Some((start, record)) => self.add_segment(outer, &start, record),
            None => Ok(()),
        }
    }

    fn add_segment(&mut self, outer: &mut Outer, start: &[u8], record: Record) -> Result<()> {
        let levels = &mut outer.levels;
        levels.push(self, 0, start, record.count, record.values())?;
        (self.sink)((Scope::outer().row(1, start), record))
    }
}

impl Key {
    /// Resets for the next key.
    fn begin(&mut self, key: &[u8]) {
        self.part.clear();
        self.part.extend_from_slice(key);
        self.values.clear();
        self.documents.clear();
        self.ends.clear();
        self.is_boundary = false;
        self.tree = None;
    }
}

/// The levels of one tree whose node boundaries depend only on the hash.
struct Levels {
    scope: Scope,
    /// The smallest key, which stands for the sentinel nodes.
    first_key: Vec<u8>,
    stored: Vec<Level>,
}

struct Level {
    node: Node,
    /// The first finished node, until there is a second.
    deferred: Option<Row>,
    is_stored: bool,
}

impl Levels {
    const fn new(scope: Scope, first_key: Vec<u8>) -> Self {
        Self {
            scope,
            first_key,
            stored: Vec::new(),
        }
    }

    /// Adds an item to the level `above` the lowest.
    fn push(
        &mut self,
        build: &mut TreeBuilder<'_>,
        above: u8,
        item: &[u8],
        count: u64,
        value: Option<EntryValues<'_>>,
    ) -> Result<()> {
        let level = self.scope.lowest_level() + above;
        let at = usize::from(above);
        if self.stored.len() == at {
            let node = Node::of_level(level, Vec::new());
            self.stored.push(Level {
                node,
                deferred: None,
                is_stored: false,
            });
        }
        if build.shape.is_boundary_in(&self.scope, item, level) {
            let node = &mut self.stored[at].node;
            if let Some(finished) = node.cut(item, build.shape, &build.reducer)? {
                self.push_node(build, above, finished)?;
            }
        }
        let key = match item {
            _ if self.scope.is_inner() => self.scope.key(),
            [] => &self.first_key,
            start => start,
        };
        self.stored[at]
            .node
            .push(key, count, value.filter(|_| !build.shape.is_counted))
    }

    /// Adds a finished node of the level `above` the lowest to its parent.
    fn push_node(
        &mut self,
        build: &mut TreeBuilder<'_>,
        above: u8,
        (start, record): Row,
    ) -> Result<()> {
        self.push(build, above + 1, &start, record.count, record.values())?;
        let row = (
            self.scope.row(self.scope.lowest_level() + above, &start),
            record,
        );
        let level = &mut self.stored[usize::from(above)];
        if level.is_stored {
            return (build.sink)(row);
        }
        let Some(first) = level.deferred.take() else {
            level.deferred = Some(row);
            return Ok(());
        };
        level.is_stored = true;
        (build.sink)(first)?;
        (build.sink)(row)
    }

    /// Ends all levels. Returns the root, with its height.
    fn finish(mut self, build: &mut TreeBuilder<'_>) -> Result<Option<Record>> {
        for above in 0.. {
            let Some(level) = self.stored.get_mut(usize::from(above)) else {
                break;
            };
            let last = level.node.finish(Vec::new(), build.shape, &build.reducer)?;
            if !level.is_stored && level.deferred.is_none() {
                return Ok(Some(Record {
                    height: self.scope.lowest_level() + above,
                    ..last.1
                }));
            }
            self.push_node(build, above, last)?;
        }
        Ok(None)
    }
}
