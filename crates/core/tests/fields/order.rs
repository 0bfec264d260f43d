//! Tests that the order of a type that is no key is that of Rust, or is refused.
//!
//! Paths, reversed newtypes and enums that are stored as text used to be sorted by what serde writes.

use std::cmp::Reverse;
use std::fmt::Debug;
use std::path::PathBuf;

use bonsaidb_core::Result;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
use bonsaidb_core::schema::Collection;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::assert_refused;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "rows")]
#[serde(bound = "")]
struct Row<T: Serialize + DeserializeOwned + Send + Sync> {
    inner: Inner<T>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Inner<T> {
    value: T,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Points(u32);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
enum Level {
    Low,
    High,
}

impl From<Level> for String {
    fn from(level: Level) -> Self {
        format!("{level:?}")
    }
}

impl From<String> for Level {
    fn from(name: String) -> Self {
        if name == "High" {
            Self::High
        } else {
            Self::Low
        }
    }
}

/// Asserts that the keys of nested values compare as the values do, unless their order is refused.
fn compare<T>(values: impl IntoIterator<Item = T>) -> Result<()>
where
    T: Ord + Debug + Serialize + DeserializeOwned + Send + Sync + 'static,
{
    let mut evaluator = Evaluator::of::<Row<T>>();
    let column = evaluator.ordered_column(&["inner".into(), "value".into()])?;
    let mut keyed = Vec::new();
    for value in values {
        let inner = Inner { value };
        let (row, mut key) = (Row { inner }, Vec::new());
        let contents = Contents::Decoded(&row);
        evaluator.row(&[], contents).key(&column, &mut key)?;
        keyed.push((row.inner.value, key));
    }
    for (one, one_key) in &keyed {
        for (other, other_key) in &keyed {
            assert_eq!(one_key.cmp(other_key), one.cmp(other), "{one:?} {other:?}");
        }
    }
    Ok(())
}

#[test]
fn a_newtype_has_the_order_of_its_content() {
    compare([10, 9].map(Points)).unwrap();
    compare([Some(Points(10)), Some(Points(9)), None]).unwrap();
}

#[test]
fn a_type_with_an_order_of_its_own_is_refused() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "rows")]
    struct Direct {
        reversed: Reverse<Points>,
        level: Level,
    }
    for name in ["reversed", "level"] {
        let column = Evaluator::of::<Direct>().ordered_column(&[name.into()]);
        assert_refused(column, "has no known order: derive `Key`");
    }
    for result in [
        compare(["src/find.rs", "src-old/lib.rs"].map(PathBuf::from)),
        compare([1, 2].map(|points| Reverse(Points(points)))),
        compare([1, 2].map(|points| Some(Reverse(Points(points))))),
        compare([1, 2].map(Reverse)),
        compare([Level::Low, Level::High]),
    ] {
        assert_refused(result, "has no known order");
    }
}

#[cfg(all(
    feature = "chrono",
    feature = "jiff",
    feature = "rust_decimal",
    feature = "uuid"
))]
#[test]
fn well_known_types_have_their_order_at_any_depth() {
    fn parsed<T: std::str::FromStr<Err: Debug>>(texts: &[&str]) -> Vec<T> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }
    let instants = [
        "2030-01-01T00:00:00Z",
        "2030-01-01T00:00:00.5Z",
        "2030-01-01T01:00:00+01:00",
        "2030-01-01T01:00:00+02:00",
        "1960-01-01T00:00:00Z",
    ];
    compare::<jiff::Timestamp>(parsed(&instants)).unwrap();
    compare::<chrono::DateTime<chrono::FixedOffset>>(parsed(&instants)).unwrap();
    compare::<jiff::civil::Date>(parsed(&["-000002-01-01", "-000001-01-01", "2030-01-01"]))
        .unwrap();
    compare::<chrono::NaiveDateTime>(parsed(&["9999-01-01T00:00:00", "+10000-01-01T00:00:00"]))
        .unwrap();
    compare::<jiff::civil::Time>(parsed(&["09:00:00", "09:00:00.5", "10:00:00"])).unwrap();
    compare::<rust_decimal::Decimal>(parsed(&["-10", "-9.5", "0", "9", "10", "10.0"])).unwrap();
    compare([0, 9, 10, u128::MAX].map(uuid::Uuid::from_u128)).unwrap();
}
