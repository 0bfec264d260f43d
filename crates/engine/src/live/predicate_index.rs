//! A predicate index: it finds the subscriptions that a document may match, without testing the others.
//!
//! The *signature* of a predicate is the list of fields that it requires to equal a constant. Predicates are grouped by
//! signature, and looked up by their constants (Hanson et al., "Scalable Trigger Processing", 1999). So a document
//! costs one lookup for each signature.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::slice;

use bonsaidb_core::Result;
use bonsaidb_core::evaluate::{Column, Predicate, Row};

/// The most signatures. Further predicates have the empty one, and are candidates for every document.
const SIGNATURES_MAX: usize = 32;
/// The most fields in a signature.
const FIELDS_MAX: usize = 4;

/// The predicates on one collection, each under a number.
#[derive(Default)]
pub(super) struct PredicateIndex(Vec<Signature>);

struct Signature {
    columns: Vec<Column>,
    /// The concatenated constants of each predicate, and its number.
    entries: BTreeSet<Entry>,
}

/// The position of a predicate in the index.
pub(super) type Entry = (Vec<u8>, u64);

impl PredicateIndex {
    pub fn insert(&mut self, predicate: &Predicate, number: u64) -> Entry {
        let mut equalities = equalities(predicate);
        if self.0.len() >= SIGNATURES_MAX && self.position(&equalities).is_none() {
            equalities.clear();
        }
        let position = self.position(&equalities).unwrap_or_else(|| {
            let columns = equalities.iter().map(|(column, _)| Column::clone(column));
            self.0.push(Signature {
                columns: columns.collect(),
                entries: BTreeSet::new(),
            });
            self.0.len() - 1
        });
        let constants = equalities.iter().flat_map(|(_, constant)| *constant);
        let entry = (constants.copied().collect(), number);
        self.0[position].entries.insert(entry.clone());
        entry
    }

    pub fn remove(&mut self, entry: &Entry) {
        self.0.retain_mut(|signature| {
            signature.entries.remove(entry);
            !signature.entries.is_empty()
        });
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the numbers of the predicates whose constants the document has.
    pub fn candidates(&self, row: &mut Row<'_>) -> Result<Vec<u64>> {
        let mut numbers = Vec::new();
        for Signature { columns, entries } in &self.0 {
            let mut key = Vec::new();
            for column in columns {
                row.key(column, &mut key)?;
            }
            let found = entries.range((key.clone(), 0)..=(key, u64::MAX));
            numbers.extend(found.map(|(_, number)| number));
        }
        Ok(numbers)
    }

    fn position(&self, equalities: &[(&Column, &[u8])]) -> Option<usize> {
        let paths = || equalities.iter().map(|(column, _)| column.path());
        self.0
            .iter()
            .position(|known| known.columns.iter().map(Column::path).eq(paths()))
    }
}

/// Returns the fields that must equal a constant, with its key.
fn equalities(predicate: &Predicate) -> Vec<(&Column, &[u8])> {
    let conjuncts = match predicate {
        Predicate::And(all) => all,
        one => slice::from_ref(one),
    };
    let equalities = conjuncts.iter().filter_map(|conjunct| match conjunct {
        Predicate::Ranges(test) if !test.is_each() => match test.ranges() {
            [(Bound::Included(start), Bound::Included(end))] if start == end => {
                Some((test.column(), &start[..]))
            }
            _ => None,
        },
        _ => None,
    });
    equalities.take(FIELDS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::evaluate::{Contents, Evaluator};
    use bonsaidb_core::field::root;
    use bonsaidb_core::schema::Collection;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "bugs")]
    struct Bug {
        is_open: bool,
        team: u64,
        votes: u64,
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
