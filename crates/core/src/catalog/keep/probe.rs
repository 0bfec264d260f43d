//! The check of a merge by round trips: a stored name stays only if the result still decodes to the writer's value.
//!
//! This finds the aliases that a description does not list. Beside its new name, an alias makes a document unreadable.

use std::collections::HashSet;

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

use super::digest::Digest;
use super::merge::{Findings, Inputs, Omits, Style};
use super::{Merged, RoundTrip, marker, parse};

/// The most round trips that search one document for aliases. Names that are undecided then are lost.
pub(super) const PROBES_MAX: usize = 128;

/// Returns the merge in `style`, or the nearest one that decodes to `after`.
pub(super) fn merge(
    inputs: &Inputs<'_, '_>,
    style: Style,
    after: &[u8],
    round_trip: Option<RoundTrip<'_>>,
) -> Merged {
    let (tree, found) = inputs.merge(style, &|_| true);
    if tree == *inputs.values[2] {
        return kept(after.to_vec(), found);
    }
    let Some(probe) = round_trip.and_then(|round_trip| Probe::new(after, round_trip)) else {
        return kept(contents(after, &tree), found);
    };
    let plain = Style {
        keeps_values: false,
        omits: Omits::Nothing,
        ..style
    };
    let (mut ignored, mut probes) = (HashSet::new(), 0..PROBES_MAX);
    let (groups, mut undecided) = (found.groups.keys().copied().collect_vec(), Vec::new());
    let mut pending = vec![&groups[..]];
    while let Some(some) = pending.pop() {
        let tried: HashSet<u64> = some.iter().copied().collect();
        if some.is_empty() || probes.next().is_none() {
            undecided.extend(some.iter().map(|group| found.groups[group].clone()));
        } else if probe.accepts(&inputs.merge(plain, &|group| tried.contains(&group)).0) {
            ignored.extend(tried);
        } else if some.len() > 1 {
            pending.extend(some.chunks(some.len().div_ceil(2)));
        }
    }
    let is_kept = |group| ignored.contains(&group) || !found.groups.contains_key(&group);
    let with_defaults = Style {
        omits: Omits::Nothing,
        ..style
    };
    for style in [style, with_defaults, plain] {
        let (tree, mut found) = inputs.merge(style, &is_kept);
        if probe.accepts(&tree) {
            found.lost.extend(undecided);
            return kept(contents(after, &tree), found);
        }
    }
    Merged {
        lost: found.unknown.into_iter().map(|one| one.path).collect_vec(),
        ..after.to_vec().into()
    }
}

struct Probe<'p> {
    after: &'p [u8],
    round_trip: RoundTrip<'p>,
    /// The hash of the value that `after` decodes to.
    expected: u64,
}

impl<'p> Probe<'p> {
    fn new(after: &'p [u8], round_trip: RoundTrip<'p>) -> Option<Self> {
        Some(Self {
            after,
            round_trip,
            expected: decoded(after, round_trip)?,
        })
    }

    fn accepts(&self, tree: &Tree<'_>) -> bool {
        let is_expected = |digest| digest == self.expected;
        // A type that reads the same bytes differently each time can only be asked whether it reads them.
        decoded(&contents(self.after, tree), self.round_trip).is_some_and(|digest| {
            is_expected(digest) || !decoded(self.after, self.round_trip).is_some_and(is_expected)
        })
    }
}

pub(super) fn decoded(contents: &[u8], round_trip: RoundTrip<'_>) -> Option<u64> {
    Some(Digest::default().of(&parse(&round_trip(contents).ok()?)?))
}

pub(super) fn contents(after: &[u8], tree: &Tree<'_>) -> Vec<u8> {
    [marker(after), &tree.to_vec()].concat()
}

/// Copies a value. `edit` gets each of its parts with the copy of that part.
pub(super) fn edited<'a>(tree: &Tree<'a>, edit: &dyn Fn(&Tree<'a>, &mut Tree<'a>)) -> Tree<'a> {
    let mut copy = match tree {
        Tree::List(all) => Tree::List(all.iter().map(|one| edited(one, edit)).collect_vec()),
        Tree::Map(all) => {
            let entries = all
                .iter()
                .map(|(key, one)| (key.clone(), edited(one, edit)));
            Tree::Map(entries.collect_vec())
        }
        Tree::Variant(name, content) => Tree::Variant(name, Box::new(edited(content, edit))),
        Tree::Scalar(_) | Tree::Text(_) | Tree::Name(_) => tree.clone(),
    };
    edit(tree, &mut copy);
    copy
}

fn kept(contents: Vec<u8>, found: Findings) -> Merged {
    Merged {
        contents,
        unknown: found.unknown,
        lost: found.lost.into_iter().collect_vec(),
        misread: found.misread.into_iter().collect_vec(),
    }
}
