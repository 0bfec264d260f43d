//! A stable sort that is compiled once for all element types, for short lists and rarely run code.
//!
//! The standard library compiles its sort, about 25 kB of code, again for each element type and comparison. This one
//! sorts indices, and is compiled once.

use std::cmp::Ordering;

/// Up to this length, an insertion sort saves the allocation of indices.
const SHORT: usize = 5;

/// Sorts `items`, and keeps the order of equal ones. O(n log n) time and O(n) memory.
pub fn sort_by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    if items.len() > SHORT {
        let sources = sorted_indices(items.len(), &|a, b| compare(&items[a], &items[b]));
        return permute(sources, &mut |a, b| items.swap(a, b));
    }
    for mut at in 1..items.len() {
        while at > 0 && compare(&items[at], &items[at - 1]).is_lt() {
            items.swap(at, at - 1);
            at -= 1;
        }
    }
}

/// Like [`sort_by`], in the order of a key.
pub fn sort_by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    sort_by(items, |a, b| key(a).cmp(&key(b)));
}

/// Like [`sort_by`], in the order of the items.
pub fn sort<T: Ord>(items: &mut [T]) {
    sort_by(items, T::cmp);
}

fn sorted_indices(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indices = (0..count).collect::<Vec<_>>();
    indices.sort_by(|a, b| compare(*a, *b));
    indices
}

/// Moves the item at `sources[target]` to `target`, one cycle of the permutation at a time.
fn permute(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut target = start;
        loop {
            let source = std::mem::replace(&mut sources[target], target);
            if source == start {
                break;
            }
            swap(target, source);
            target = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_sequence_is_sorted_as_by_the_stable_sort() {
        for length in 0..=7 {
            for number in 0..4_u32.pow(length) {
                let digits = (0..length).map(|target| (number >> (2 * target) & 3, target));
                let mut items = digits.collect::<Vec<_>>();
                let mut expected = items.clone();
                expected.sort_by_key(|(digit, _)| *digit);
                sort_by(&mut items, |a, b| a.0.cmp(&b.0));
                assert_eq!(items, expected);
            }
        }
    }
}
