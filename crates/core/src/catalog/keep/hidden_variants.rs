//! The variants in the opaque parts of a description. The writer's type reveals them, by what it makes of an edited value.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::ptr;

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

use super::RoundTrip;
use super::digest::{Digest, hash, of_key};
use super::location::Location;
use super::merge::{Entry, Merge, Values};
use super::paths::{describes, hides_names};
use super::probe::{PROBES_MAX, contents, decoded, edited};
use crate::value::types::Type;

/// A text that is the name of no variant.
const NO_VARIANT: Tree<'static> = Tree::Text("qzxwv");

/// The writer's type, and its answers for one document.
pub(super) struct Reader<'a> {
    marker: &'a [u8],
    round_trip: RoundTrip<'a>,
    answers: RefCell<HashMap<u64, Answer>>,
}

/// What a type does with an edit of a value that it has written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer {
    WritesBack,
    Undoes,
    /// It fails, or writes a third value.
    Other,
}

impl<'a> Reader<'a> {
    pub fn new(marker: &'a [u8], round_trip: RoundTrip<'a>) -> Self {
        Self {
            marker,
            round_trip,
            answers: RefCell::default(),
        }
    }

    /// Offers `whole` with `new` in place of `part`. Each `question` is asked once.
    fn ask(&self, question: u64, [whole, part, new]: Values<'_, 'a>) -> Answer {
        let mut answers = self.answers.borrow_mut();
        if answers.len() >= PROBES_MAX && !answers.contains_key(&question) {
            return Answer::Other;
        }
        *answers.entry(question).or_insert_with(|| {
            let offered = edited(whole, &|original, copy| {
                if ptr::eq(original, part) {
                    copy.clone_from(new);
                }
            });
            let read = |tree: &Tree<'_>| decoded(&contents(self.marker, tree), self.round_trip);
            let unedited = Some(Digest::default().of(whole));
            match read(&offered) {
                written if written == Some(Digest::default().of(&offered)) => Answer::WritesBack,
                written if written == unedited => Answer::Undoes,
                _ if read(whole) == unedited => Answer::Other,
                // A type that changes its own value tells nothing.
                _ => Answer::WritesBack,
            }
        })
    }
}

impl<'a> Merge<'_, 'a> {
    /// Returns the stored name of a variant that the writer has read as its `other`: any name would be read the same.
    pub fn captured_name(
        &self,
        location: &Location<'a>,
        [stored, before, _]: Values<'_, 'a>,
    ) -> Option<&'a str> {
        let name = match stored {
            Tree::Variant(name, _) => *name,
            _ => stored.as_str()?,
        };
        let read = before.as_str().filter(|read| *read != name)?;
        if !matches!(location.ty(), Type::Opaque | Type::Custom(_)) || !may_be_variant(read) {
            return None;
        }
        let edit = [self.inputs.values[1], before, &NO_VARIANT];
        let answer = self.inputs.reader.as_ref()?.ask(hash(read), edit);
        (answer == Answer::Undoes).then_some(name)
    }

    /// Returns a `merged` map, unless its unknown names, from the `first` on, would pass into another variant.
    pub fn within_variant(
        &mut self,
        location: &Location<'a>,
        values: Values<'_, 'a>,
        mut merged: Vec<Entry<'a>>,
        first: usize,
    ) -> Tree<'a> {
        if self.found.unknown.len() == first
            || !hides_names(location.ty())
            || !self.changes_variant(location, values)
        {
            return Tree::Map(merged);
        }
        let [stored, before, _] = values.map(entries);
        let aliases = aliases(stored, before);
        let mut kept = self.found.unknown.split_off(first);
        kept.retain(|one| !aliases.contains(&one.digest));
        let paths = kept.iter().filter(|one| !one.is_none);
        let mut paths = paths.map(|one| one.path.clone()).collect_vec();
        if !is_flattened(before) {
            self.found.lost.extend(paths);
            return values[2].clone();
        }
        // Beside a flattened enum, only a description tells a field of the struct from one of the variant.
        paths.retain(|path| !self.inputs.others.iter().any(|ty| describes(ty, path)));
        if !paths.is_empty() {
            self.found.misread.extend(paths);
            return values[2].clone();
        }
        self.found.unknown.append(&mut kept);
        merged.retain(|(key, value)| !aliases.contains(&Digest::default().of_entry(key, value)));
        Tree::Map(merged)
    }

    /// Whether the writer has changed a text that is a tag, or added a name that cannot be beside the former ones.
    fn changes_variant(&self, location: &Location<'a>, values: Values<'_, 'a>) -> bool {
        let Some(reader) = &self.inputs.reader else {
            return false;
        };
        let [stored, before, after] = values.map(entries);
        let [stored_at, before_at] = [stored, before].map(positions);
        let (mut offered, mut question) = (before.to_vec(), Vec::new());
        for (key, new) in after {
            let (id, name) = (of_key(key), key.as_str());
            let field = name.and_then(|name| location.as_struct()?.field(name));
            match before_at.get(&id) {
                _ if field.is_some() => continue,
                None if !stored_at.contains_key(&id) => offered.push((key.clone(), new.clone())),
                Some(&at)
                    if (at == 0 || is_flattened(before)) && may_be_tag(&before[at].1, new) =>
                {
                    offered[at].1 = NO_VARIANT;
                }
                _ => continue,
            }
            question.push(id);
        }
        if question.is_empty() {
            return false;
        }
        question.extend(before.iter().map(|(key, _)| of_key(key)));
        let edit = [self.inputs.values[1], values[1], &Tree::Map(offered)];
        reader.ask(hash(question), edit) != Answer::WritesBack
    }
}

fn entries<'t, 'a>(tree: &'t Tree<'a>) -> &'t [Entry<'a>] {
    match tree {
        Tree::Map(entries) => entries,
        _ => &[],
    }
}

fn positions(entries: &[Entry<'_>]) -> HashMap<u64, usize> {
    let keys = entries.iter().map(|(key, _)| of_key(key));
    keys.zip(0..).collect()
}

/// Serde writes a struct with `flatten` as a map, whose keys are texts.
const fn is_flattened(entries: &[Entry<'_>]) -> bool {
    matches!(entries, [(Tree::Text(_), _), ..])
}

fn may_be_tag(old: &Tree<'_>, new: &Tree<'_>) -> bool {
    matches!((old, new), (Tree::Text(old), Tree::Text(new))
        if old != new && may_be_variant(old) && may_be_variant(new))
}

/// Times, URLs and addresses are no names of variants. Their types refuse other texts, as a tag does.
fn may_be_variant(text: &str) -> bool {
    text.starts_with(char::is_alphabetic) && !text.contains([':', '@', '/'])
}

/// Returns the hashes of the stored entries whose value the writer has under a name that is not stored.
fn aliases(stored: &[Entry<'_>], before: &[Entry<'_>]) -> HashSet<u64> {
    let ([stored_at, before_at], digest) = ([stored, before].map(positions), Digest::default());
    let is_in = |at: &HashMap<u64, usize>, key: &Tree<'_>| at.contains_key(&of_key(key));
    let renamed = before.iter().filter(|(key, _)| !is_in(&stored_at, key));
    let renamed: HashSet<_> = renamed.map(|(_, value)| digest.of(value)).collect();
    let aliases = stored
        .iter()
        .filter(|(key, value)| !is_in(&before_at, key) && renamed.contains(&digest.of(value)));
    aliases
        .map(|(key, value)| digest.of_entry(key, value))
        .collect()
}
