//! Tests that no filter overflows the stack or takes unbounded work, however it was made.

use bonsaidb_core::field::{Condition, root};
use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{DEPTH_MAX, Filter, PARTS_MAX};
use bonsaidb_core::serialization::{from_slice, to_vec};

use super::typed::{Bug, bugs};
use super::{Table, assert_refused};

#[test]
fn long_chains_and_lists_are_flat() {
    let (b, table) = (root::<Bug>(), Table::of(&bugs()));
    let chain = Condition::any((-20_000..0).map(|n| b.balance.eq(n)));
    assert_eq!(table.matching::<Bug>(chain).unwrap(), [1]);
    assert_eq!(
        table.matching::<Bug>(b.balance.is_in(-100_000..0)).unwrap(),
        [1]
    );
}

#[test]
fn a_deep_condition_is_cloned_sent_and_refused() {
    let b = root::<Bug>();
    let deep = (0..50_000).fold(Condition::default(), |inner, n| !(inner & b.balance.eq(n)));
    let sent = from_slice::<Filter>(&to_vec(&deep.clone().into_filter()).unwrap()).unwrap();
    assert_refused(
        Table::of(&bugs()).matching::<Bug>(sent),
        "nested more than 72 levels",
    );
}

#[test]
fn deserialization_has_the_limits_of_binding() {
    let nested = |depth| (1..depth).fold(Filter::TRUE, |inner, _| Filter::Not(Box::new(inner)));
    let wide = |parts| Filter::Or(vec![Filter::TRUE; parts]);
    for (filter, is_valid) in [
        (nested(DEPTH_MAX + 1), false),
        (nested(DEPTH_MAX), true),
        (wide(PARTS_MAX + 1), false),
        (wide(PARTS_MAX), true),
    ] {
        assert_eq!(filter.check().is_ok(), is_valid);
        assert_eq!(
            from_slice::<Filter>(&to_vec(&filter).unwrap()).is_ok(),
            is_valid
        );
    }
}

#[test]
fn the_budget_ends_a_long_evaluation() {
    let table = Table::of(&[Bug {
        labels: vec![String::new(); 5_000],
        ..Bug::default()
    }]);
    let search = |count| {
        root::<Bug>()
            .labels
            .any(|label| Condition::any((0..count).map(|n: u32| label.contains(n.to_string()))))
    };
    assert!(table.matching::<Bug>(search(5)).unwrap().is_empty());
    assert_refused(table.matching::<Bug>(search(500)), "too many steps");
}

#[test]
fn huge_keys_and_constants_are_refused() {
    let (b, evaluator) = (root::<Bug>(), Evaluator::of::<Bug>());
    let labels = vec!["a".repeat(3 << 20)];
    assert_refused(
        evaluator.column(&b.counts.get("a".repeat(5_000)).path()),
        "4 KiB",
    );
    assert_refused(evaluator.predicate(&b.labels.eq(&labels).into()), "1 MiB");
    assert_refused(
        evaluator
            .predicate(&b.title.is_in([&labels[0]; 12]).into())
            .map(drop),
        "64 MiB",
    );
    assert_refused(
        evaluator.update(&b.labels.set(&labels).into_update()),
        "64 MiB",
    );
}
