//! A stable sort helper that is compiled once for all element types. Rarely run code uses it to keep binaries small.
//!
//! The standard library compiles its sort, about 25 kB of code, again for each element type and comparison. This one
//! sorts indices, and is compiled once.

use std::cmp::Ordering;

/// Sorts `items`, and keeps the order of equal ones. O(n log n) time and O(n) memory.
pub fn sort_by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    let sources = sorted_indices(items.len(), &|a, b| compare(&items[a], &items[b]));
    permute(sources, &mut |a, b| items.swap(a, b));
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
        for length in 0..=6 {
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
