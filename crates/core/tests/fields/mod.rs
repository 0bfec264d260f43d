//! Tests of typed paths, binding, evaluation and field updates, and the helpers that they share.

mod any_type;
#[cfg(feature = "json")]
mod buffered;
mod equality;
mod equivalence;
mod limits;
mod nested_references;
mod order;
mod serde_attributes;
#[cfg(feature = "json")]
mod syntax;
#[cfg(feature = "json")]
mod text;
mod typed;
#[cfg(feature = "json")]
mod untyped;
mod updates;

use bonsaidb_core::Result;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_pot::Dictionary;

/// Serialized documents, with their stripped forms. Their ids are their positions.
struct Table {
    dictionary: Dictionary,
    rows: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Table {
    fn of<C: SerializedCollection<Contents = C>>(documents: &[C]) -> Self {
        Self::new(
            documents
                .iter()
                .map(|document| C::serialize(document).unwrap())
                .collect(),
        )
    }

    fn new(documents: Vec<Vec<u8>>) -> Self {
        let mut dictionary = Dictionary::default();
        let strip = |plain: Vec<u8>| {
            let stripped = dictionary.learn(&plain, plain.len() - versions::split(&plain).1.len());
            (plain, stripped)
        };
        Self {
            rows: documents.into_iter().map(strip).collect(),
            dictionary,
        }
    }

    /// Returns the plain form, and twice the stored one: the first row of a shape is always decoded.
    fn forms(&self, row: usize) -> [Contents<'_>; 3] {
        let (plain, stripped) = &self.rows[row];
        let stored = stripped
            .as_ref()
            .map_or(Contents::Plain(plain), |stripped| {
                Contents::Stripped(&self.dictionary, stripped, plain.len())
            });
        [Contents::Plain(plain), stored, stored]
    }

    /// Returns the rows that match, after asserting that all their forms agree.
    fn matching<C: Collection + 'static>(&self, filter: impl Into<Filter>) -> Result<Vec<usize>> {
        self.scan(Evaluator::of::<C>(), &filter.into())
    }

    fn scan(&self, mut evaluator: Evaluator, filter: &Filter) -> Result<Vec<usize>> {
        let (predicate, mut found) = (evaluator.predicate(filter)?, Vec::new());
        for row in 0..self.rows.len() {
            let [plain, stored @ ..] = self.forms(row).map(|form| {
                evaluator
                    .row(&(row as u64).to_be_bytes(), form)
                    .matches(&predicate)
            });
            assert_eq!(
                stored.map(Result::ok),
                [plain.clone().ok(); 2],
                "row {row} of {filter}"
            );
            found.extend(plain?.then_some(row));
        }
        Ok(found)
    }
}

/// Asserts the rows that each filter matches.
fn assert_matches<C: Collection + 'static>(
    table: &Table,
    cases: Vec<(impl Into<Filter>, &[usize])>,
) {
    for (filter, expected) in cases {
        let filter = filter.into();
        let found = table
            .matching::<C>(filter.clone())
            .map_err(|error| error.to_string());
        assert_eq!(found.as_deref(), Ok(expected), "{filter}");
    }
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T>, part: &str) {
    let message = result.expect_err(part).to_string();
    assert!(message.contains(part), "`{message}` lacks `{part}`");
}
