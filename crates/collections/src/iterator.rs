//! `collect` as a plain loop, without the layers of specialization that the standard
//! library compiles for each call.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;

/// Collects the items of an iterator.
pub trait IteratorExt: Iterator + Sized {
    /// Like `collect::<Vec<_>>()`, but it never reuses the allocation of its source, and is not
    /// vectorized. So it is not for filling buffers.
    #[inline]
    fn collect_vec(self) -> Vec<Self::Item> {
        let mut items = Vec::with_capacity(self.size_hint().0);
        for item in self {
            items.push(item);
        }
        items
    }

    /// Like `collect::<Result<Vec<_>, _>>()`. It reserves nothing ahead, so the iterator's length may
    /// come from untrusted input.
    ///
    /// # Errors
    ///
    /// The first error among the items.
    #[inline]
    fn try_collect_vec<T, E>(self) -> Result<Vec<T>, E>
    where
        Self: Iterator<Item = Result<T, E>>,
    {
        let mut items = Vec::new();
        for item in self {
            match item {
                Ok(item) => items.push(item),
                Err(error) => return Err(error), // `?` would compile two more functions.
            }
        }
        Ok(items)
    }

    /// Like `collect::<BTreeSet<_>>()`, but inserts one item at a time instead of sorting them.
    fn collect_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        for item in self {
            set.insert(item);
        }
        set
    }

    /// Like `collect::<BTreeMap<_, _>>()`, but inserts one entry at a time instead of sorting them.
    fn collect_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }

    /// Like [`Self::collect_map`], in O(n²) time unless the keys ascend.
    fn collect_lite_map<K: Ord, V>(self) -> LiteMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = LiteMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }
}

impl<I: Iterator> IteratorExt for I {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_results_equal_those_of_collect() {
        let pairs = || [(2, 'a'), (1, 'b'), (2, 'c'), (1, 'b')].into_iter();
        assert_eq!(pairs().collect_vec(), pairs().collect::<Vec<_>>());
        assert_eq!(pairs().collect_set(), pairs().collect());
        assert_eq!(pairs().collect_map(), pairs().collect());
        assert!(
            pairs()
                .collect_lite_map()
                .into_iter()
                .eq(pairs().collect_map())
        );
        assert_eq!(
            pairs().map(Ok::<_, ()>).try_collect_vec(),
            Ok(pairs().collect())
        );
    }

    #[test]
    fn the_first_error_ends_an_iterator_of_any_length() {
        let items = (0..usize::MAX).map(|number| if number < 3 { Ok(number) } else { Err(number) });
        assert_eq!(items.try_collect_vec(), Err(3));
    }
}
