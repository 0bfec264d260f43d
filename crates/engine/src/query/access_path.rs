//! Access paths: the key ranges of one index that hold all matches of a conjunction, and the order of their entries.
//!
//! The table of documents is the *primary index*: a unique index whose only column is the id.

use std::ops::Bound::{self, Included, Unbounded};
use std::sync::{Arc, LazyLock};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::connection;
use bonsaidb_core::internal::catalog::index::{Entries, IndexColumn, IndexDefinition};
use bonsaidb_core::internal::expr::evaluate::{
    Column, KeyRange, Predicate, RangeTest, ranges_contain,
};
use bonsaidb_core::internal::expr::syntax::Segment;

use super::bind::{BoundQuery, conjuncts};
use super::folded::folded;
use crate::views::EntryRange;

/// The most key ranges that the lists of several columns may multiply to.
const RANGES_MAX: usize = 1_024;
/// The limit on the bytes of constants that a plan repeats in its ranges and branches.
pub(super) const REPEATED_BYTES_MAX: usize = 8 << 20;
/// The memory of a range apart from its keys.
const RANGE_BYTES: usize = 64;

/// A set of the first 64 conjuncts. Later ones always stay in the residual filter.
pub(super) type Conjuncts = u64;

/// Returns the set of one conjunct.
pub(super) const fn bit(position: usize) -> Conjuncts {
    if position < 64 { 1 << position } else { 0 }
}

/// An index as the planner sees it.
pub(super) struct IndexInfo<'a> {
    /// Its position among the collection's indexes; `None` for the primary index.
    pub number: Option<usize>,
    pub definition: &'a Arc<IndexDefinition>,
    pub is_unique: bool,
    /// The condition of a partial index.
    pub condition: Option<Predicate>,
}

impl IndexInfo<'_> {
    pub fn primary() -> Self {
        static DEFINITION: LazyLock<Arc<IndexDefinition>> = LazyLock::new(|| {
            let id = IndexColumn {
                path: vec![Segment::Id],
                entries: Entries::One,
                lower: false,
                descending: false,
                length: None,
                expiry: None,
            };
            Arc::new(IndexDefinition {
                columns: vec![id],
                condition: None,
                reductions: Vec::new(),
            })
        });
        Self {
            number: None,
            definition: &DEFINITION,
            is_unique: true,
            condition: None,
        }
    }
}

/// A way to read one index. A *slot* is the position of a column; the one after the last is the id.
pub(super) struct AccessPath {
    /// See [`IndexInfo::number`].
    pub index: Option<usize>,
    pub definition: Arc<IndexDefinition>,
    pub is_unique: bool,
    /// The values of each leading column. Each combination is a *run*: entries in the order of the other columns.
    pub leading: Vec<Vec<Vec<u8>>>,
    /// The ranges of the next column.
    pub next: Option<Vec<KeyRange>>,
    /// The ranges of ids within each run, if all columns are leading. They replace the primary index in a query with scopes.
    pub ids: Option<Vec<KeyRange>>,
    /// The conditions on later slots, which each entry must pass.
    pub tests: Vec<(usize, Vec<KeyRange>)>,
    /// The conjuncts that all entries in the ranges satisfy.
    pub bounded: Conjuncts,
    /// These, and the conjuncts of the tests.
    pub covered: Conjuncts,
    /// The conjuncts that narrow the ranges in [lower case](folded), and still need a test on the document.
    pub folded: Conjuncts,
    pub order: RunOrder,
    /// The approximate memory of all ranges.
    pub bytes: usize,
}

/// The relation between the order of a run and that of the result.
#[derive(Default)]
pub(super) struct RunOrder {
    /// The slots of the first sort fields, as far as the index has them.
    pub slots: Vec<usize>,
    /// The number of sort fields by which a run is sorted.
    pub presorted: usize,
    /// Whether a run is sorted by all of them, and then by id.
    pub is_total: bool,
    pub is_backward: bool,
    /// Whether the entries of one key are read against the direction of the run.
    pub reverses_ties: bool,
}

impl AccessPath {
    /// Returns `None` if the index may lack matching documents, or if its ranges may have hidden ones: those that fail one of the first
    /// `required` conjuncts.
    pub fn new(
        bound: &BoundQuery,
        (all, required): (&[&Predicate], usize),
        index: &IndexInfo<'_>,
    ) -> Option<Self> {
        let mut path = Self {
            index: index.number,
            definition: Arc::clone(index.definition),
            is_unique: index.is_unique,
            leading: Vec::new(),
            next: None,
            ids: None,
            tests: Vec::new(),
            bounded: 0,
            covered: 0,
            folded: 0,
            bytes: 0,
            order: RunOrder::default(),
        };
        if let Some(condition) = &index.condition {
            let is_implied = |part| all.iter().any(|one| one.implies(part));
            conjuncts(condition).iter().all(is_implied).then_some(())?;
            let implied = all
                .iter()
                .enumerate()
                .filter(|(_, one)| condition.implies(one));
            path.bounded = implied.fold(0, |set, (position, _)| set | bit(position));
        }
        let columns = &index.definition.columns;
        let (scope, of_scope) = (all.get(..required)?, bit(required).wrapping_sub(1));
        for (slot, column) in columns.iter().enumerate() {
            let is_each = column.entries == Entries::EachElement;
            let is_scope = slot == 0 && required > 0 && path.bounded & of_scope == 0;
            let fits = |test: &RangeTest| {
                test.is_each() == is_each
                    && match index.number {
                        Some(_) => has_field(column, test.path()),
                        None => bound.is_id(test.path()),
                    }
            };
            let test =
                best_test(scope, &fits).or_else(|| best_test(all, &fits).filter(|_| !is_scope));
            match (column.entries, test) {
                (_, None)
                    if column.lower && !is_scope && path.restrict_folded(slot, column, all) => {}
                (Entries::One, None) if !is_scope => {}
                (_, None) => return None,
                (Entries::IfSome, Some((_, ranges))) if may_match_none(column, ranges) => {
                    return None;
                }
                (_, Some((conjunct, ranges))) => path.restrict(slot, conjunct, ranges),
            }
        }
        let is_on_id = |test: &RangeTest| !test.is_each() && bound.is_id(test.path());
        if let Some((conjunct, ranges)) =
            best_test(scope, &is_on_id).or_else(|| best_test(all, &is_on_id))
            && path.bounded & conjunct == 0
        {
            path.restrict_ids(bound, conjunct, ranges);
        }
        (path.bounded & of_scope == of_scope).then_some(())?;
        path.covered |= path.bounded;
        path.order = path.run_order(bound);
        Some(path)
    }

    /// Adds the condition on a column, to the key ranges if possible.
    fn restrict(&mut self, slot: usize, conjunct: Conjuncts, ranges: &[KeyRange]) {
        let (runs, count) = (self.runs(), ranges.len());
        let bytes = self.bytes_with(ranges);
        if slot != self.leading.len()
            || (slot > 0 && bytes > REPEATED_BYTES_MAX)
            || (runs > 1 && count > 1 && runs.saturating_mul(count) > RANGES_MAX)
        {
            self.tests.push((slot, ranges.to_vec()));
            self.covered |= conjunct;
            return;
        }
        self.bounded |= conjunct;
        self.bytes = bytes;
        if self.index.is_some() && are_points(ranges) {
            self.leading
                .push(ranges.iter().filter_map(point).cloned().collect_vec());
        } else {
            self.next = Some(ranges.to_vec());
        }
    }

    /// Restricts a column in lower case by a condition on its field itself, and returns whether there is one.
    fn restrict_folded(&mut self, slot: usize, column: &IndexColumn, all: &[&Predicate]) -> bool {
        let is_each = column.entries == Entries::EachElement;
        let fits = |test: &RangeTest| test.is_each() == is_each && test.path() == column.path;
        let Some((conjunct, exact)) = best_test(all, &fits) else {
            return false;
        };
        let has_all = |ranges: &Vec<KeyRange>| {
            column.entries != Entries::IfSome || !may_match_none(column, ranges)
        };
        let Some(ranges) = folded(exact).filter(has_all) else {
            return false;
        };
        let tests = self.tests.len();
        self.restrict(slot, 0, &ranges);
        if self.tests.len() == tests {
            self.folded |= conjunct;
        }
        true
    }

    fn restrict_ids(&mut self, bound: &BoundQuery, conjunct: Conjuncts, ranges: &[KeyRange]) {
        let (slot, bytes) = (self.definition.columns.len(), self.bytes_with(ranges));
        if bound.is_scoped()
            && !self.is_unique
            && slot == self.leading.len()
            && bytes <= REPEATED_BYTES_MAX
        {
            (self.ids, self.bytes) = (Some(ranges.to_vec()), bytes);
            self.bounded |= conjunct;
        } else {
            self.tests.push((slot, ranges.to_vec()));
            self.covered |= conjunct;
        }
    }

    /// Returns the memory of all ranges if each run had these.
    fn bytes_with(&self, ranges: &[KeyRange]) -> usize {
        self.bytes
            .saturating_mul(ranges.len())
            .saturating_add(bytes_of(ranges).saturating_mul(self.runs()))
    }

    fn run_order(&self, bound: &BoundQuery) -> RunOrder {
        let (fields, columns) = (&bound.order.fields, &self.definition.columns);
        let slots = fields
            .iter()
            .map_while(|field| self.slot_of(&field.column))
            .collect_vec();
        let (mut next, mut presorted, mut direction) = (self.leading.len(), 0, None);
        for (field, &slot) in fields.iter().zip(&slots) {
            let is_backward = field.descending != columns[slot].descending;
            if slot == next && *direction.get_or_insert(is_backward) == is_backward {
                next += 1;
            } else if slot >= next {
                break;
            }
            presorted += 1;
        }
        let is_total = presorted == fields.len() && (next == columns.len() || self.index.is_none());
        let is_backward = direction.unwrap_or(is_total && bound.order.is_id_descending);
        let reverses_ties =
            is_total && !self.is_unique && is_backward != bound.order.is_id_descending;
        RunOrder {
            slots,
            presorted,
            is_total,
            is_backward,
            reverses_ties,
        }
    }

    /// Returns the slot that holds the whole value of a field.
    pub fn slot_of(&self, field: &Column) -> Option<usize> {
        let mut columns = self.definition.columns.iter();
        columns.position(|column| {
            column.entries != Entries::EachElement
                && field.is_key()
                && has_field(column, field.path())
        })
    }

    pub fn runs(&self) -> usize {
        self.leading.iter().map(Vec::len).product()
    }

    /// Returns the values of the leading columns in one run.
    pub fn prefix(&self, mut run: usize) -> Vec<&[u8]> {
        let mut prefix = Vec::with_capacity(self.definition.columns.len());
        for values in &self.leading {
            prefix.push(&values[run % values.len()][..]);
            run /= values.len();
        }
        prefix
    }

    /// Returns the rows of a run, ascending.
    pub fn ranges(&self, prefix: &[&[u8]]) -> Vec<EntryRange> {
        let Some(next) = &self.next else {
            return match (self.range_of(prefix), &self.ids) {
                (Some(key), Some(ids)) => ids.iter().map(|ids| key.with_ids(ids)).collect_vec(),
                (key, _) => key.into_iter().collect_vec(),
            };
        };
        let rows = |(start, end): &KeyRange| {
            self.range(
                prefix,
                (
                    start.as_ref().map(Vec::as_slice),
                    end.as_ref().map(Vec::as_slice),
                ),
            )
        };
        let mut ranges = next.iter().filter_map(rows).collect_vec();
        if self.definition.columns[prefix.len()].descending {
            ranges.reverse();
        }
        ranges
    }

    /// Returns the rows of all runs.
    pub fn all_ranges(&self) -> impl Iterator<Item = EntryRange> {
        (0..self.runs()).flat_map(|run| self.ranges(&self.prefix(run)))
    }

    /// Returns the rows whose first columns have these values, unless there can be none.
    pub fn range_of(&self, prefix: &[&[u8]]) -> Option<EntryRange> {
        self.range(prefix, (Unbounded, Unbounded))
    }

    fn range(&self, prefix: &[&[u8]], next: (Bound<&[u8]>, Bound<&[u8]>)) -> Option<EntryRange> {
        let keys = self.definition.key_range(prefix, next)?;
        if self.index.is_some() {
            return Some(EntryRange::of_range(&keys.map(Into::into)));
        }
        let [start, end] = [keys.start, keys.end].map(|bound| match bound {
            connection::Bound::Included(id) | connection::Bound::Excluded(id) => Some(id),
            connection::Bound::Unbounded => None,
        });
        Some(EntryRange {
            start: start.unwrap_or_default(),
            end,
        })
    }

    /// Returns a guess of how much the ranges exclude, as the exponent of a factor of 4. It is 0 for all documents.
    pub fn narrowness(&self) -> usize {
        2 * self.leading.len()
            + usize::from(self.next.is_some() || self.ids.is_some())
            + usize::from(self.definition.condition.is_some())
    }

    /// Whether each range holds at most one entry.
    pub fn is_lookup(&self) -> bool {
        match self.index {
            Some(_) if self.is_unique => self.leading.len() == self.definition.columns.len(),
            Some(_) => self.ids.as_deref().is_some_and(are_points),
            None => self.next.as_deref().is_some_and(are_points),
        }
    }

    /// Whether a document may have several entries in the ranges.
    pub fn has_duplicates(&self) -> bool {
        let each = self
            .definition
            .columns
            .iter()
            .position(|column| column.entries == Entries::EachElement);
        each.is_some_and(|slot| self.leading.get(slot).is_none_or(|values| values.len() > 1))
    }
}

/// Returns a range condition that `fits`, preferably an equality.
fn best_test<'p>(
    all: &[&'p Predicate],
    fits: &dyn Fn(&RangeTest) -> bool,
) -> Option<(Conjuncts, &'p [KeyRange])> {
    let tests = all
        .iter()
        .enumerate()
        .filter_map(|(position, one)| match one {
            Predicate::Ranges(test) if fits(test) => Some((bit(position), test.ranges())),
            _ => None,
        });
    tests.min_by_key(|(_, ranges)| (!are_points(ranges), ranges.len()))
}

/// Whether an index column holds the keys of a field, or of its elements.
pub(super) fn has_field(column: &IndexColumn, field: &[Segment]) -> bool {
    match field {
        [path @ .., Segment::Lower] => column.lower && column.path == path,
        path => !column.lower && column.path == path,
    }
}

/// The key of `None` is the smallest, and consists of zeros.
fn may_match_none(column: &IndexColumn, ranges: &[KeyRange]) -> bool {
    let none = vec![0; 1 + column.length.unwrap_or(0)];
    ranges_contain(ranges, &none)
}

pub(crate) fn point(range: &KeyRange) -> Option<&Vec<u8>> {
    match range {
        (Included(start), Included(end)) if start == end => Some(start),
        _ => None,
    }
}

pub(super) fn are_points(ranges: &[KeyRange]) -> bool {
    ranges.iter().all(|range| point(range).is_some())
}

pub(super) fn bytes_of(ranges: &[KeyRange]) -> usize {
    let length = |bound: &Bound<Vec<u8>>| match bound {
        Included(key) | Bound::Excluded(key) => key.len(),
        Unbounded => 0,
    };
    ranges
        .iter()
        .map(|(start, end)| RANGE_BYTES + length(start) + length(end))
        .sum()
}
