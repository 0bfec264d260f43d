//! The binding of an index's condition where a panic ends the program.
//!
//! Regression: it gave the types values that they refuse, so a `Deserialize` that unwraps prevented each opening.

use std::sync::atomic::{AtomicU32, Ordering};

use bonsaidb_core::field::root;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::schema::Collection;
use rust_decimal::Decimal;
use serde::{Deserialize, Deserializer, Serialize};

use super::serde;

static FAILURES: AtomicU32 = AtomicU32::new(0);

fn counted<'de, D: Deserializer<'de>>(from: D) -> Result<u8, D::Error> {
    u8::deserialize(from).inspect_err(|_| _ = FAILURES.fetch_add(1, Ordering::Relaxed))
}

serde! {
    struct Rank(#[serde(deserialize_with = "counted")] u8);
    struct Price(Decimal);
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct Task {
    rank: Rank,
    earlier: Vec<Rank>,
    price: Price,
}

#[test]
fn a_type_gets_only_the_constants_of_the_condition() {
    let (mut evaluator, t) = (Evaluator::of::<Task>(), root::<Task>());
    let filter = Filter::from(t.rank.eq(Rank(2)) & t.earlier.contains(Rank(1)));
    let predicate = evaluator.bind_filter(&filter, false).unwrap();
    for rank in [1, 2] {
        let task = Task {
            rank: Rank(rank),
            earlier: vec![Rank(1)],
            price: Price(Decimal::ONE),
        };
        let mut row = evaluator.row(&[], Contents::Decoded(&task));
        assert_eq!(row.matches(&predicate).unwrap(), rank == 2);
    }
    assert_eq!(FAILURES.load(Ordering::Relaxed), 0);
    evaluator.predicate(&filter).unwrap();
    assert_ne!(FAILURES.load(Ordering::Relaxed), 0);
}

#[test]
fn an_equality_that_needs_a_trace_is_refused() {
    let filter = Filter::from(root::<Task>().price.eq(Price(Decimal::ONE)));
    let error = Evaluator::of::<Task>().bind_filter(&filter, false);
    assert!(error.unwrap_err().to_string().contains("derive `Key`"));
}
