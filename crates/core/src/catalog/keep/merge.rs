//! One pass of the three-way merge, over variants, structs and maps.

use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::ptr;

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

use super::digest::{Digest, hash, of_key};
use super::hidden_variants::Reader;
use super::location::Location;
use super::moves::{Moves, identity};
use super::paths::{absent_at, describes};
use super::{IsOmitted, Keeper, Unknown};
use crate::expr::reflect::absent_option;
use crate::value::types::{Absent, Change, DocumentType, Name, Others, Step, Type, compare};

/// The stored value, and that of the writer before and after its change.
pub(super) type Values<'t, 'a> = [&'t Tree<'a>; 3];
pub(super) type Entry<'a> = (Tree<'a>, Tree<'a>);

/// What a merge leaves as it is stored, beside unknown names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Style {
    /// Whether an unchanged value keeps its stored form, which may hold more than the writer has read.
    pub keeps_values: bool,
    /// The unchanged fields that stay absent beside unknown names, one of which may be their new or former name.
    pub omits: Omits,
    /// Whether the writer has replaced the whole value, and so also what it has misread.
    pub is_whole: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Omits {
    Nothing,
    Nones,
    Constants,
}

impl Style {
    pub const UPDATE: Self = Self {
        keeps_values: true,
        omits: Omits::Constants,
        is_whole: false,
    };
    pub const REPLACE: Self = Self {
        is_whole: true,
        ..Self::UPDATE
    };
    pub const NORMALIZE: Self = Self {
        keeps_values: false,
        ..Self::UPDATE
    };
    pub const REWRITE: Self = Self {
        omits: Omits::Nones,
        ..Self::NORMALIZE
    };
}

/// What all passes over one document share.
pub(super) struct Inputs<'t, 'a> {
    pub writer: &'a DocumentType,
    pub others: &'a [&'a Type],
    later: &'a [&'a Type],
    is_omitted: IsOmitted<'a>,
    is_draft: bool,
    pub values: Values<'t, 'a>,
    /// The writer's type, if it has read the stored value. Otherwise its description has.
    pub reader: Option<Reader<'a>>,
    /// The writer's names of the fields that other types have renamed, each with the new name.
    renames: OnceCell<Vec<(Name, Name)>>,
}

impl<'t, 'a> Inputs<'t, 'a> {
    pub const fn new(
        keeper: &Keeper<'a>,
        values: Values<'t, 'a>,
        reader: Option<Reader<'a>>,
    ) -> Self {
        Self {
            writer: keeper.ty,
            others: keeper.others,
            later: keeper.later,
            is_omitted: keeper.is_omitted,
            is_draft: keeper.is_draft,
            values,
            reader,
            renames: OnceCell::new(),
        }
    }

    /// Merges the values. `keeps` decides on each [group](Findings::groups) of names.
    pub fn merge(&self, style: Style, keeps: &dyn Fn(u64) -> bool) -> (Tree<'a>, Findings) {
        let pass = |values, moved: &HashSet<u64>| {
            let mut merge = Merge {
                inputs: self,
                style,
                keeps,
                moved,
                found: Findings::default(),
            };
            let tree = merge.values(&Location::root(&self.writer.contents), values);
            (tree, merge.found)
        };
        let ([stored, before, _], none) = (self.values, HashSet::new());
        let (mut tree, mut found) = pass(self.values, &none);
        if !found.moves.is_empty() {
            let unchanged = pass([stored, before, before], &none).1.moves;
            let mut moved = found.moves.since(unchanged, self);
            if self.is_draft && !moved.structs.is_empty() {
                (tree, found) = pass(self.values, &moved.structs);
            }
            found.lost.append(&mut moved.lost);
        }
        (tree, found)
    }

    fn is_root(&self, value: &Tree<'a>) -> bool {
        self.values.iter().any(|root| ptr::eq(*root, value))
    }

    /// Whether the other types read the same if an unknown entry is absent.
    pub fn is_redundant(&self, unknown: &Unknown) -> bool {
        let mut read = self
            .others
            .iter()
            .filter_map(|ty| absent_at(ty, &unknown.path));
        unknown.is_none && read.all(|absent| absent == absent_option())
    }

    fn renames(&self) -> &[(Name, Name)] {
        self.renames.get_or_init(|| {
            let others = self.others.iter();
            let all = others.flat_map(|other| compare(other, &self.writer.contents));
            all.filter_map(|mut one| match (one.path.pop()?, one.change) {
                (Step::Field(own), Change::FieldRenamedByWriter(new)) => Some((own, new)),
                _ => None,
            })
            .collect_vec()
        })
    }
}

/// What a pass has met.
#[derive(Default)]
pub(super) struct Findings {
    pub unknown: Vec<Unknown>,
    pub lost: BTreeSet<String>,
    pub misread: BTreeSet<String>,
    /// The kept names with one path each. Those of one spelling, beside the same known names, are a group.
    pub groups: HashMap<u64, String>,
    pub moves: Moves,
}

pub(super) struct Merge<'m, 'a> {
    pub inputs: &'m Inputs<'m, 'a>,
    style: Style,
    keeps: &'m dyn Fn(u64) -> bool,
    /// The hashes of the structs that have moved. No name stays at the place that one of them leaves or takes.
    moved: &'m HashSet<u64>,
    pub found: Findings,
}

impl<'a> Merge<'_, 'a> {
    pub fn values(&mut self, location: &Location<'a>, values: Values<'_, 'a>) -> Tree<'a> {
        let [stored, before, after] = values;
        if let Some(settled) = self.variants(location, values) {
            if ptr::eq(settled, after) && before != after {
                self.found.moves.replace(location, before, after);
            }
            return settled.clone();
        }
        if let Some(name) = self.captured_name(location, values) {
            let path = location.path_of(name);
            return self.captured(path, values, before != after).clone();
        }
        match values {
            [Tree::Map(one), Tree::Map(two), Tree::Map(three)] => {
                if !self.inputs.is_root(after)
                    && before != after
                    && let [old, new] = [before, after].map(identity)
                    && old != new
                {
                    if self.moved.contains(&old) || self.moved.contains(&new) {
                        return after.clone();
                    }
                    self.found.moves.change(new);
                }
                let (location, first) = (location.entries_of(after), self.found.unknown.len());
                let merged = self.maps(&location, after, [one, two, three]);
                self.within_variant(&location, values, merged, first)
            }
            [Tree::List(one), Tree::List(two), Tree::List(three)] => {
                Tree::List(self.lists(location, [one, two, three]))
            }
            [
                Tree::Variant(_, one),
                Tree::Variant(old, two),
                Tree::Variant(name, three),
            ] if old == name => {
                let content = self.values(&location.variant(name), [one, two, three]);
                Tree::Variant(name, Box::new(content))
            }
            _ if before != after => {
                self.found.moves.replace(location, before, after);
                after.clone()
            }
            _ if self.style.keeps_values => stored.clone(),
            _ => after.clone(),
        }
    }

    /// Finds the unknown names and variants of a stored value, given what the writer has read of it.
    pub fn unchanged(&mut self, location: &Location<'a>, stored: &Tree<'a>, read: &Tree<'a>) {
        let style = std::mem::replace(&mut self.style, Style::UPDATE);
        self.values(location, [stored, read, read]);
        self.style = style;
    }

    /// Returns the result for an enum whose content is not merged: its variant has changed, or the writer does not know it.
    fn variants<'t>(
        &mut self,
        location: &Location<'a>,
        values: Values<'t, 'a>,
    ) -> Option<&'t Tree<'a>> {
        let ([stored, before, after], known) = (values, location.as_enum()?);
        let [Some(name), Some(read), Some(written)] = values.map(|one| location.variant_of(one))
        else {
            // The variants of an untagged enum differ in their names. So does one variant that skips a field.
            if keys(before) == keys(after) {
                return None;
            }
            self.lose(vec![(location.clone(), stored, Some(before))], &[after]);
            return Some(after);
        };
        let own = |name| known.variant(name).map_or(name, |one| &*one.name);
        // An untagged variant writes the name that it has read.
        let is_captured = known.has_other
            && known.variant(name).is_none()
            && if self.inputs.reader.is_some() {
                name != read && name != written
            } else {
                name != written || !self.style.is_whole
            };
        if !is_captured {
            return (own(read) != own(written)).then_some(after);
        }
        let is_replaced = self.style.is_whole || before != after;
        Some(self.captured(location.path_of(name), values, is_replaced))
    }

    /// Returns the result for a stored variant that the writer has read as its `other`.
    fn captured<'t>(
        &mut self,
        path: String,
        [stored, _, after]: Values<'t, 'a>,
        is_replaced: bool,
    ) -> &'t Tree<'a> {
        if self.is_removed(&path) {
            after
        } else if is_replaced {
            self.found.misread.insert(path);
            after
        } else {
            let digest = Digest::default().of(stored);
            self.found.unknown.push(Unknown {
                path,
                digest,
                is_none: false,
            });
            stored
        }
    }

    fn maps(
        &mut self,
        location: &Location<'a>,
        map: &Tree<'a>,
        [stored, before, after]: [&[Entry<'a>]; 3],
    ) -> Vec<Entry<'a>> {
        let field = |key: &Tree<'a>| location.as_struct()?.field(key.as_str()?);
        let own = |key: &Tree<'a>| field(key).map(|field| Tree::Name(&field.name));
        let id = |key: &Tree<'a>| of_key(own(key).as_ref().unwrap_or(key));
        let [stored_at, before_at, after_at] = [stored, before, after].map(|entries| {
            let ids = entries.iter().map(|(key, _)| id(key));
            ids.zip(0..).collect::<HashMap<u64, usize>>()
        });
        let siblings = after_at.keys().fold(0, |all, one| all ^ one);
        let (mut kept, first) = (Vec::new(), self.found.unknown.len());
        for (position, entry) in stored.iter().enumerate() {
            let id = id(&entry.0);
            if field(&entry.0).is_none()
                && !before_at.contains_key(&id)
                && !after_at.contains_key(&id)
                && self.keeps(location, entry, siblings)
            {
                kept.push((position, entry.clone()));
            }
        }
        let nested = (!self.inputs.is_root(map)).then_some(map);
        self.found.moves.keep(nested, &self.found.unknown[first..]);
        let mut known = Vec::with_capacity(after.len());
        for (key, new) in after {
            let id = id(key);
            let old = before_at.get(&id).map(|at| &before[*at].1);
            let value = match (stored_at.get(&id).map(|at| &stored[*at].1), old) {
                (Some(stored), Some(old)) => {
                    self.values(&location.entry(map, key), [stored, old, new])
                }
                (None, Some(old))
                    if !kept.is_empty()
                        && old == new
                        && self.omits(field(key).map(|field| field.absent), new) =>
                {
                    continue;
                }
                _ => {
                    if old != Some(new) {
                        self.found.moves.add(&location.entry(map, key), new);
                    }
                    new.clone()
                }
            };
            known.push((key.clone(), value));
        }
        self.check_renames(location, &kept, &known);
        // At their stored positions, so that an unchanged value has the stored bytes.
        let (mut merged, mut known) = (Vec::new(), known.into_iter());
        for (position, entry) in kept {
            merged.extend(known.by_ref().take(position.saturating_sub(merged.len())));
            merged.push(entry);
        }
        merged.extend(known);
        merged
    }

    /// Decides on an entry that only the stored value has.
    fn keeps(&mut self, location: &Location<'a>, (key, value): &Entry<'a>, siblings: u64) -> bool {
        // The type reads all keys of a map, if under another spelling.
        let Some(name) = key
            .as_str()
            .filter(|_| !matches!(location.ty(), Type::Map(_)))
        else {
            return false;
        };
        let (path, group) = (location.path_of(name), hash((name, siblings)));
        if self.is_removed(&path) || !(self.keeps)(group) || (self.inputs.is_omitted)(&path, value)
        {
            return false;
        }
        if location
            .as_struct()
            .is_some_and(|one| one.others == Others::Denied)
        {
            self.found.lost.insert(path);
            return false;
        }
        self.found
            .groups
            .entry(group)
            .or_insert_with(|| path.clone());
        let digest = Digest::default().of_entry(key, value);
        self.found.unknown.push(Unknown {
            path,
            digest,
            is_none: value.is_none(),
        });
        true
    }

    /// Finds the fields that are stored under a new name, and that the writer sets under the former one.
    fn check_renames(
        &mut self,
        location: &Location<'a>,
        kept: &[(usize, Entry<'a>)],
        known: &[Entry<'a>],
    ) {
        let Some(structure) = location.as_struct() else {
            return;
        };
        let is_unknown = |(key, _): &Entry<'a>| {
            key.as_str()
                .is_some_and(|key| structure.field(key).is_none())
        };
        if kept.is_empty() && !known.iter().any(is_unknown) {
            return;
        }
        let is_written = |name: &str| known.iter().any(|(key, _)| key.as_str() == Some(name));
        let is_kept = |name: &str| kept.iter().any(|(_, (key, _))| key.as_str() == Some(name));
        for (own, new) in self.inputs.renames() {
            let is_missed = structure.lists(own) && !structure.lists(new);
            if is_missed
                && (is_kept(new) && self.style.is_whole
                    || is_written(own) && (is_kept(new) || is_written(new)))
            {
                self.found.misread.insert(location.path_of(new));
            }
        }
    }

    fn omits(&self, absent: Option<Absent>, value: &Tree<'a>) -> bool {
        match self.style.omits {
            Omits::Nothing => false,
            Omits::Nones => value.is_none(),
            Omits::Constants => absent != Some(Absent::Computed),
        }
    }

    fn is_removed(&self, path: &str) -> bool {
        self.inputs.writer.removed.iter().any(|one| one == path)
            && !self.inputs.later.iter().any(|ty| describes(ty, path))
    }
}

fn keys<'t, 'a>(tree: &'t Tree<'a>) -> Vec<&'t Tree<'a>> {
    match tree {
        Tree::Map(entries) => entries.iter().map(|(key, _)| key).collect_vec(),
        _ => Vec::new(),
    }
}
