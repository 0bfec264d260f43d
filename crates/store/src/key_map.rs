//! [`KeyMap`]: the sorted map of a write set. It is a B-tree only if many keys come out of order.

use std::collections::{BTreeMap, btree_map};
use std::ops::Bound;
use std::{mem, slice};

use crate::key::{INLINE_BYTES, Key};
use crate::rows::{KeyRange, is_empty_range};

/// The most rows that an insertion or a removal moves in a list.
const MOVED_ROWS_MAX: usize = 16;

#[derive(Debug)]
pub(crate) enum KeyMap<V> {
    /// A small transaction writes one row to each of several tables, which needs no allocation.
    One([(Key, V); 1]),
    /// A bulk write has ascending ids, which need no search.
    List(Vec<(Key, V)>),
    Tree(BTreeMap<Key, V>),
}

/// Ascending rows of a [`KeyMap`].
pub(crate) enum Range<'a, V> {
    List(slice::Iter<'a, (Key, V)>),
    Tree(btree_map::Range<'a, Key, V>),
}

impl<V> KeyMap<V> {
    pub const fn new(key: Key, value: V) -> Self {
        Self::One([(key, value)])
    }

    /// Returns the rows, unless they are in a tree.
    fn list(&self) -> &[(Key, V)] {
        match self {
            Self::One(row) => row,
            Self::List(rows) => rows,
            Self::Tree(_) => &[],
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Self::Tree(tree) => tree.len(),
            _ => self.list().len(),
        }
    }

    pub fn get(&self, key: &[u8]) -> Option<&V> {
        match self {
            Self::One([(only, value)]) => (**only == *key).then_some(value),
            Self::List(rows) => Some(&rows[find(rows, key)?].1),
            // Inline keys compare faster than slices.
            Self::Tree(tree) if key.len() <= INLINE_BYTES => tree.get(&Key::new(key)),
            Self::Tree(tree) => tree.get(key),
        }
    }

    pub fn get_mut(&mut self, key: &[u8]) -> Option<&mut V> {
        match self {
            Self::One([(only, value)]) => (**only == *key).then_some(value),
            Self::List(rows) => find(rows, key).map(|at| &mut rows[at].1),
            Self::Tree(tree) => tree.get_mut(key),
        }
    }

    pub fn iter(&self) -> Range<'_, V> {
        match self {
            Self::Tree(tree) => Range::Tree(tree.range::<Key, _>(..)),
            _ => Range::List(self.list().iter()),
        }
    }

    pub fn range(&self, range: KeyRange<'_>) -> Range<'_, V> {
        let rows = match self {
            _ if is_empty_range(range) => &[],
            Self::Tree(tree) => return Range::Tree(tree.range::<[u8], _>(range)),
            _ => self.list(),
        };
        let start = rows.partition_point(|(key, _)| match range.0 {
            Bound::Included(start) => **key < *start,
            Bound::Excluded(start) => **key <= *start,
            Bound::Unbounded => false,
        });
        let count = rows[start..].partition_point(|(key, _)| match range.1 {
            Bound::Included(end) => **key <= *end,
            Bound::Excluded(end) => **key < *end,
            Bound::Unbounded => true,
        });
        Range::List(rows[start..][..count].iter())
    }

    /// Returns the replaced value.
    #[inline]
    pub fn insert(&mut self, key: Key, value: V) -> Option<V> {
        loop {
            match self {
                Self::One([(only, old)]) if *only == key => return Some(mem::replace(old, value)),
                Self::One(_) => {}
                Self::List(rows) => match search(rows, &key) {
                    Ok(at) => return Some(mem::replace(&mut rows[at].1, value)),
                    Err(at) if rows.len() - at <= MOVED_ROWS_MAX => {
                        rows.insert(at, (key, value));
                        return None;
                    }
                    Err(_) => {}
                },
                Self::Tree(tree) => return tree.insert(key, value),
            }
            self.grow();
        }
    }

    pub fn remove(&mut self, key: &[u8]) -> Option<V> {
        loop {
            match self {
                Self::One(_) => {}
                Self::List(rows) => {
                    let at = find(rows, key)?;
                    if rows.len() - at <= MOVED_ROWS_MAX {
                        return Some(rows.remove(at).1);
                    }
                }
                Self::Tree(tree) => return tree.remove(key),
            }
            self.grow();
        }
    }

    /// Changes to the next variant.
    fn grow(&mut self) {
        *self = match mem::replace(self, Self::List(Vec::new())) {
            Self::One([row]) => {
                let mut rows = Vec::with_capacity(8);
                rows.push(row);
                Self::List(rows)
            }
            Self::List(rows) => Self::Tree(rows.into_iter().collect()),
            tree @ Self::Tree(_) => tree,
        };
    }

    pub fn into_rows(self) -> impl Iterator<Item = (Key, V)> {
        let (list, tree) = match self {
            Self::One(row) => (row.into(), BTreeMap::new()),
            Self::List(rows) => (rows, BTreeMap::new()),
            Self::Tree(tree) => (Vec::new(), tree),
        };
        list.into_iter().chain(tree)
    }
}

/// Does a binary search, after a look at the last row.
#[inline]
fn search<V>(rows: &[(Key, V)], key: &Key) -> Result<usize, usize> {
    match rows.last() {
        Some((last, _)) if last >= key => rows.binary_search_by(|(other, _)| other.cmp(key)),
        _ => Err(rows.len()),
    }
}

fn find<V>(rows: &[(Key, V)], key: &[u8]) -> Option<usize> {
    if key.len() <= INLINE_BYTES {
        return search(rows, &Key::new(key)).ok();
    }
    rows.binary_search_by(|(other, _)| other.bytes().cmp(key))
        .ok()
}

impl<'a, V> Iterator for Range<'a, V> {
    type Item = (&'a Key, &'a V);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::List(rows) => rows.next().map(|(key, value)| (key, value)),
            Self::Tree(rows) => rows.next(),
        }
    }
}

impl<V> DoubleEndedIterator for Range<'_, V> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        match self {
            Self::List(rows) => rows.next_back().map(|(key, value)| (key, value)),
            Self::Tree(rows) => rows.next_back(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::RangeBounds;

    use super::*;

    #[test]
    fn each_variant_behaves_as_a_sorted_map() {
        let mut variants = std::collections::HashSet::new();
        for (length, step) in [
            (1, 1),
            (1, 37),
            (INLINE_BYTES + 1, 1),
            (INLINE_BYTES + 1, 59),
        ] {
            let key = |number: u16| Key::new(&vec![(number * step % 60) as u8; length]);
            let (mut map, mut model) = (KeyMap::new(key(0), 0), BTreeMap::from([(key(0), 0)]));
            for number in 0..150 {
                let (new, old) = (key(number), key(number * 3 / 4));
                assert_eq!(
                    map.insert(new.clone(), number),
                    model.insert(new.clone(), number)
                );
                if number % 7 == 6 {
                    assert_eq!(map.remove(&old), model.remove(&old));
                }
                variants.insert(mem::discriminant(&map));
                assert_eq!((map.get(&old), map.len()), (model.get(&old), model.len()));
                assert_eq!(map.get_mut(&old), model.get_mut(&old));
                assert!(map.iter().eq(&model));
                let bounds = |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded];
                for start in bounds(old.bytes()) {
                    for end in bounds(new.bytes()) {
                        let has =
                            |key: &Key| RangeBounds::<[u8]>::contains(&(start, end), key.bytes());
                        let expected = model.iter().filter(|(key, _)| has(key));
                        assert!(map.range((start, end)).rev().eq(expected.rev()));
                    }
                }
            }
            assert!(map.into_rows().eq(model));
        }
        assert_eq!(variants.len(), 3);
    }
}
