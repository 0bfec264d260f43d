//! The merge of lists and sets. An element has no identity but its value, so only an equal one keeps its unknown names.

use std::collections::{HashMap, HashSet, VecDeque};
use std::mem::{replace, take};

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

use super::digest::{Counts, Digest, names};
use super::location::Location;
use super::merge::Merge;
use super::moves::has_parts;
use super::projection;
use crate::value::types::Type;

/// For each element of a list, the position of its counterpart in another one.
type Pairs = Vec<Option<usize>>;

impl<'a> Merge<'_, 'a> {
    pub fn lists(&mut self, location: &Location<'a>, lists: [&[Tree<'a>]; 3]) -> Vec<Tree<'a>> {
        let [stored, before, after] = lists;
        // A projection also has the variants that the writer captures.
        if stored == before && self.inputs.reader.is_some() {
            if before != after && after.iter().any(has_parts) {
                for (position, origin) in pair(before, after, None).into_iter().enumerate() {
                    if origin.is_none() {
                        (self.found.moves).add(&location.element(position), &after[position]);
                    }
                }
            }
            return after.to_vec();
        }
        let is_tuple = matches!(location.ty(), Type::Tuple(all)
            if all.iter().any(|one| *one != all[0])
                && lists.iter().all(|list| list.len() == all.len()));
        let (sources, origins) = if is_tuple {
            let positions: Pairs = (0..after.len()).map(Some).collect_vec();
            (positions.clone(), positions)
        } else {
            (sources(stored, before), origins(location, before, after))
        };
        let (mut is_merged, mut new) = (vec![false; stored.len()], Vec::new());
        let mut merged = Vec::with_capacity(after.len());
        // A closure sends its unchanged elements with their unknown names. They are not new.
        let copies = pair(stored, after, None);
        for (position, (element, origin)) in after.iter().zip(origins).enumerate() {
            if let Some((source, old)) = origin.and_then(|old| Some((sources[old]?, old))) {
                is_merged[source] = true;
                let values = [&stored[source], &before[old], element];
                merged.push(self.values(&location.element(position), values));
            } else {
                if let Some(source) = copies[position] {
                    is_merged[source] = true;
                } else {
                    self.found.moves.add(&location.element(position), element);
                    new.push(element);
                }
                merged.push(element.clone());
            }
        }
        let mut read = vec![None; stored.len()];
        for (source, element) in sources.iter().zip(before) {
            if let Some(source) = source {
                read[*source] = Some(element);
            }
        }
        // Without a new element, the writer has only removed some. One that it has not seen was equal to another in its set.
        let ambiguous = ambiguous(stored, &read, &is_merged);
        let is_unclear = |read: &Tree<'_>| ambiguous.contains(&Digest::default().of(read));
        let left = (0..stored.len())
            .filter(|at| !is_merged[*at] && (!new.is_empty() || read[*at].is_none_or(is_unclear)));
        let left = left.map(|at| (location.element(at), &stored[at], read[at]));
        self.lose(left.collect_vec(), &new);
        merged
    }

    /// Notes the unknown names of replaced values as lost, unless the writer has itself kept them in its `new` ones.
    pub fn lose(
        &mut self,
        left: Vec<(Location<'a>, &Tree<'a>, Option<&Tree<'a>>)>,
        new: &[&Tree<'a>],
    ) {
        let outer = take(&mut self.found);
        for (location, stored, read) in left {
            match read {
                Some(read) => self.unchanged(&location, stored, read),
                None => self.unchanged(&location, stored, &projection::at(&location, stored)),
            }
        }
        let inner = replace(&mut self.found, outer);
        self.found.lost.extend(inner.lost);
        let mut written = Counts::of_parts(if inner.unknown.is_empty() { &[] } else { new });
        for unknown in inner.unknown {
            if !written.take(unknown.digest) && !self.inputs.is_redundant(&unknown) {
                self.found.lost.insert(unknown.path);
            }
        }
    }
}

/// Returns the hashes of the elements that remain, and look the same to the writer as another stored value. It may have removed either.
fn ambiguous(stored: &[Tree<'_>], read: &[Option<&Tree<'_>>], remains: &[bool]) -> HashSet<u64> {
    if !remains.contains(&false) {
        return HashSet::new();
    }
    let (mut first, mut differing, mut remaining) =
        (HashMap::new(), HashSet::new(), HashSet::new());
    for (at, read) in read.iter().enumerate() {
        let Some(read) = read else { continue };
        let [seen, stored] = [*read, &stored[at]].map(|one| Digest::default().of(one));
        if *first.entry(seen).or_insert(stored) != stored {
            differing.insert(seen);
        }
        if remains[at] {
            remaining.insert(seen);
        }
    }
    &differing & &remaining
}

/// Finds the stored element that each one was read from. A set reads them in another order.
fn sources(stored: &[Tree<'_>], read: &[Tree<'_>]) -> Pairs {
    let shared = &names(stored) & &names(read);
    let mut pairs = pair(stored, read, Some(&shared));
    if stored.len() == read.len() {
        // The others have a default, or a value that the type writes differently.
        let taken: HashSet<usize> = pairs.iter().flatten().copied().collect();
        let mut free = (0..stored.len()).filter(|at| !taken.contains(at));
        for source in pairs.iter_mut().filter(|source| source.is_none()) {
            *source = free.next();
        }
    }
    pairs
}

/// Finds the element that each new one was before the change.
fn origins(location: &Location<'_>, before: &[Tree<'_>], after: &[Tree<'_>]) -> Pairs {
    let mut pairs = pair(before, after, None);
    // In a list that was edited in place, an element may have got the former value of another.
    if before.len() == after.len()
        && pairs.contains(&None)
        && !matches!(location.ty(), Type::Set(_))
    {
        for (position, origin) in pairs.iter_mut().enumerate() {
            origin.take_if(|old| *old != position);
        }
    }
    pairs
}

/// Finds for each element of `new` an equal one of `old`. Equal ones keep their position, or else their order.
fn pair(old: &[Tree<'_>], new: &[Tree<'_>], names: Option<&HashSet<&str>>) -> Pairs {
    let (mut pairs, mut is_taken) = (vec![None; new.len()], vec![false; old.len()]);
    for is_ordered in [true, false] {
        if pairs.iter().all(Option::is_some) {
            break;
        }
        let digest = Digest {
            is_ordered,
            skips_none: true,
            names,
        };
        let old = old.iter().map(|element| digest.of(element)).collect_vec();
        let new = new.iter().map(|element| digest.of(element)).collect_vec();
        let mut free = HashMap::<u64, VecDeque<usize>>::new();
        for at in (0..old.len()).filter(|at| !is_taken[*at]) {
            if old.len() == new.len() && old[at] == new[at] && pairs[at].is_none() {
                pairs[at] = Some(at);
            } else {
                free.entry(old[at]).or_default().push_back(at);
            }
        }
        for (pair, digest) in pairs.iter_mut().zip(&new) {
            *pair = pair.or_else(|| free.get_mut(digest)?.pop_front());
            if let Some(at) = pair {
                is_taken[*at] = true;
            }
        }
    }
    pairs
}
