//! A predicate index: it finds the subscriptions that a document may match, without testing the others.
//!
//! The *signature* of a predicate is the list of fields that it requires to equal a constant. Predicates are grouped by
//! signature, and looked up by their constants (Hanson et al., "Scalable Trigger Processing", 1999). So a document
//! costs one lookup for each signature. The first conjunct has priority, because access rules put the scope there.

use std::collections::BTreeSet;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::Result;
use bonsaidb_core::internal::expr::evaluate::{Column, Predicate, Row};
use bonsaidb_core::internal::value::append_sort_key;

use crate::query::{conjuncts, point};

/// The number of signatures beyond which a new one has only its first field. Beyond twice as many it has none, and its predicates
/// are candidates for every document.
const SIGNATURES_MAX: usize = 32;
/// The most fields in a signature.
const FIELDS_MAX: usize = 4;
/// The longest list of constants that is indexed, and the longest other constant that is repeated for each of them.
const LIST_MAX: usize = 1_024;
const REPEATED_BYTES_MAX: usize = 64;

/// The predicates on one collection, each under a number.
#[derive(Default)]
pub(super) struct PredicateIndex(Vec<Signature>);

struct Signature {
    columns: Vec<Column>,
    /// Each combination of a predicate's constants as a sort key, and the predicate's number.
    entries: BTreeSet<(Vec<u8>, u64)>,
}

/// The positions of a predicate in the index.
pub(super) struct Entry(Vec<(Vec<u8>, u64)>);

/// A field, and the keys of the constants of which it must equal one.
type Equality<'a> = (&'a Column, Vec<&'a [u8]>);

impl PredicateIndex {
    pub fn insert(&mut self, predicate: &Predicate, number: u64) -> Entry {
        if matches!(predicate, Predicate::Or(none) if none.is_empty()) {
            return Entry(Vec::new());
        }
        let mut equalities = equalities(predicate);
        for (signatures, fields) in [(SIGNATURES_MAX, 1), (2 * SIGNATURES_MAX, 0)] {
            if self.0.len() >= signatures && self.position(&equalities).is_none() {
                equalities.truncate(fields);
            }
        }
        let position = self.position(&equalities).unwrap_or_else(|| {
            let columns = equalities.iter().map(|(column, _)| Column::clone(column));
            self.0.push(Signature {
                columns: columns.collect_vec(),
                entries: BTreeSet::new(),
            });
            self.0.len() - 1
        });
        let count = equalities.iter().map(|(_, list)| list.len()).product();
        let mut entries = vec![(Vec::new(), number); count];
        for (_, constants) in &equalities {
            for ((key, _), constant) in entries.iter_mut().zip(constants.iter().cycle()) {
                append_sort_key(key, constant, false);
            }
        }
        self.0[position].entries.extend(entries.iter().cloned());
        Entry(entries)
    }

    pub fn remove(&mut self, entry: &Entry) {
        self.0.retain_mut(|signature| {
            // One signature has all of them.
            let was_here = entry.0.iter().all(|one| signature.entries.remove(one));
            !(was_here && signature.entries.is_empty())
        });
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the numbers of the predicates whose constants the document has.
    pub fn candidates(&self, row: &mut Row<'_>) -> Result<Vec<u64>> {
        let (mut numbers, mut field) = (Vec::new(), Vec::new());
        for Signature { columns, entries } in &self.0 {
            let mut key = Vec::new();
            for column in columns {
                field.clear();
                row.key(column, &mut field)?;
                append_sort_key(&mut key, &field, false);
            }
            let found = entries.range((key.clone(), 0)..=(key, u64::MAX));
            numbers.extend(found.map(|(_, number)| number));
        }
        Ok(numbers)
    }

    fn position(&self, equalities: &[Equality<'_>]) -> Option<usize> {
        let paths = || equalities.iter().map(|(column, _)| column.path());
        self.0
            .iter()
            .position(|known| known.columns.iter().map(Column::path).eq(paths()))
    }
}

/// Returns the first fields that must equal a constant. At most one has a list of them.
fn equalities(predicate: &Predicate) -> Vec<Equality<'_>> {
    let is_short = |list: &[&[u8]]| matches!(list, [only] if only.len() <= REPEATED_BYTES_MAX);
    let repeats = |one: &[&[u8]], other: &[&[u8]]| one.len() == 1 || is_short(other);
    let mut chosen = Vec::<Equality<'_>>::new();
    for (column, new) in conjuncts(predicate).iter().filter_map(equality) {
        if chosen.len() < FIELDS_MAX
            && chosen
                .iter()
                .all(|(_, old)| repeats(old, &new) && repeats(&new, old))
        {
            chosen.push((column, new));
        }
    }
    chosen
}

fn equality(conjunct: &Predicate) -> Option<Equality<'_>> {
    match conjunct {
        Predicate::Ranges(test) if !test.is_each() && test.ranges().len() <= LIST_MAX => {
            let constants = test
                .ranges()
                .iter()
                .map(|range| point(range).map(Vec::as_slice));
            Some((test.column(), constants.collect::<Option<_>>()?))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::field::root;
    use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
    use bonsaidb_core::internal::expr::syntax::{Filter, Literal, Segment, Test};
    use bonsaidb_core::schema::Collection;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "bugs")]
    struct Bug {
        is_open: bool,
        team: u64,
        votes: u64,
        marks: Vec<u32>,
    }

    #[test]
    fn lists_of_teams_are_indexed_even_when_signatures_run_out() {
        let (mut evaluator, mut index) = (Evaluator::of::<Bug>(), PredicateIndex::default());
        let b = root::<Bug>();
        let entries = (0..200).map(|n: u64| {
            let filter = (b.team.eq(n) | b.team.eq(n + 100)) & (b.votes.eq(0) | b.votes.eq(1));
            let mark = vec!["marks".into(), Segment::Index(n.try_into().unwrap())];
            let filter =
                filter.into_filter() & Filter::Field(mark, Test::In(vec![Literal::of(&1)]));
            index.insert(&evaluator.predicate(&filter).unwrap(), n)
        });
        let entries = entries.collect::<Vec<_>>();
        assert_eq!(index.0.len(), SIGNATURES_MAX + 1);
        let bug = Bug {
            is_open: true,
            team: 107,
            votes: 0,
            marks: vec![1; 200],
        };
        let mut row = evaluator.row(&[0; 8], Contents::Decoded(&bug));
        assert_eq!(index.candidates(&mut row).unwrap(), [7, 107]);
        for entry in &entries {
            index.remove(entry);
        }
        assert!(index.is_empty());
    }

    #[test]
    fn only_the_predicates_of_one_team_are_candidates() {
        let (mut evaluator, mut index, b) = (
            Evaluator::of::<Bug>(),
            PredicateIndex::default(),
            root::<Bug>(),
        );
        let conditions = (0..1_000).map(|n| b.is_open.eq(true) & b.team.eq(n / 10) & b.votes.gt(n));
        let entries = (0..)
            .zip(conditions.chain([b.team.eq(1) | b.votes.eq(1)]))
            .map(|(number, condition)| {
                index.insert(
                    &evaluator.predicate(&condition.into_filter()).unwrap(),
                    number,
                )
            });
        let entries = entries.collect::<Vec<_>>();
        let bug = Bug {
            is_open: true,
            team: 7,
            votes: 0,
            marks: Vec::new(),
        };
        let candidates = index
            .candidates(&mut evaluator.row(&[0; 8], Contents::Decoded(&bug)))
            .unwrap();
        assert!(candidates.into_iter().eq((70..80).chain([1_000])));
        for entry in &entries {
            index.remove(entry);
        }
        assert!(index.is_empty());
    }
}
