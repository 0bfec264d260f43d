//! Tests of comparisons and orders in a program that lacks the type of the documents. They used to go by the stored text.

use bonsaidb_core::Result;
use bonsaidb_core::internal::catalog::DescribedCollection;
use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{Filter, parse_paths};
use bonsaidb_core::schema::{Collection, Qualified, SchemaName, Schematic};
use bonsaidb_core::serialization::to_vec;
use serde::Serialize;

use super::text::{Untyped, check};
use super::typed::Status;
use super::{Table, assert_refused};

#[derive(Serialize)]
struct Payment {
    at: &'static str,
    amount: &'static str,
    limit: u8,
    note: &'static str,
    status: Status,
    history: [Status; 1],
    address: &'static str,
    took: std::time::Duration,
}

fn payments() -> Table {
    let rows = [
        ("2030-01-01T00:30:00+01:00", "-2.5", "at"),
        ("2030-01-01T00:00:00Z", "9", "b"),
        ("2030-01-01T00:00:00.5Z", "10.50", "c"),
    ];
    let payments = rows.map(|(at, amount, note)| Payment {
        at,
        amount,
        limit: 10,
        note,
        status: Status::Open,
        history: [Status::Open],
        address: "10.0.0.1",
        took: std::time::Duration::ZERO,
    });
    Table::new(payments.iter().map(|one| to_vec(one).unwrap()).collect())
}

fn is_sorted_by(path: &str) -> Result<bool> {
    let (table, mut evaluator) = (payments(), Evaluator::of::<Untyped>());
    let column = evaluator.ordered_column(&parse_paths(path).unwrap()[0])?;
    let mut keys = vec![Vec::new(); table.rows.len()];
    for (row, key) in keys.iter_mut().enumerate() {
        evaluator
            .row(&[], table.forms(row)[1])
            .sort_key(&column, key)?;
    }
    Ok(keys.is_sorted())
}

#[test]
fn times_and_decimals_compare_by_value() {
    check::<Untyped>(
        &payments(),
        &[
            ("at > '2030-01-01T00:00:00Z'", &[2]),
            ("at < '2030-01-01'", &[0]),
            ("at != '2029-12-31T23:30:00Z'", &[1, 2]),
            ("amount > 9 && amount < 1e40", &[2]),
            ("amount in [10.5, -2.5, 'x']", &[0, 2]),
            ("amount == '10.50' && amount > @.limit", &[2]),
            ("lower(amount) > '8' && status == 'Open'", &[1]),
            ("note > 'at' && at.starts_with('2030')", &[1, 2]),
        ],
        &[
            ("amount > '9'", "without quotes"),
            ("amount != '10.5'", "without quotes"),
            ("status > 'Done'", "order is unknown"),
            ("status > @.note", "order is unknown"),
            ("history.any(@ > 'Done')", "order is unknown"),
        ],
    );
}

#[test]
fn values_sort_by_their_meaning_or_not_at_all() {
    for path in ["at", "amount", "note", "lower(status)"] {
        assert!(is_sorted_by(path).unwrap(), "{path}");
    }
    assert!(!is_sorted_by("lower(amount)").unwrap());
    for path in ["status", "address", "took"] {
        assert_refused(is_sorted_by(path), "order is unknown");
    }
}

#[test]
fn a_path_from_the_root_is_no_test_of_existence() {
    for text in ["@.done", "!@['is-done']", "flags.any(@)"] {
        let error = text.parse::<Filter>().unwrap_err().to_string();
        assert!(error.contains("`== true`"), "{error}");
    }
}

#[test]
fn a_document_of_an_earlier_version_is_unreadable() {
    let name = Untyped::collection_name();
    let collection = DescribedCollection {
        name: name.clone(),
        layout: bonsaidb_core::key::KeyLayout::Uuid,
        format: Some("pot"),
        version: 2,
        is_encrypted: false,
    };
    let schematic = Schematic::described(SchemaName::private("a"), vec![collection], Vec::new());
    let filter = "renamed != 1".parse().unwrap();
    assert_refused(
        payments().scan(schematic.evaluator(&name).unwrap(), &filter),
        "version 1",
    );
}

#[test]
fn decimals_sort_exactly() {
    let column = Evaluator::of::<Untyped>().column(&[]).unwrap();
    let ascending = [
        "0.0000000000000000000000000001",
        "0.0999999999999999999999999999",
        "0.1",
        "0.1000000000000000000000000001",
        "0.99999999999999999999",
        "1",
        "999999999999999.99999",
        "1000000000000000",
        "9007199254740993",
        "9007199254740993.25",
        "9007199254740993.5",
        "9007199254740994",
    ];
    let keys = |sign| ascending.map(|text| column.affinity_key(&format!("{sign}{text}").into()));
    assert!(keys("").is_sorted_by(|one, next| one < next));
    assert!(keys("-").is_sorted_by(|one, next| one > next));
}
