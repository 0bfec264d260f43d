//! A property test: the fast path, the decoded path and a plain Rust closure agree, also on rows of an earlier struct.

use std::cell::Cell;
use std::cmp::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::field::{Condition, Field, root};
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
use bonsaidb_core::key::KeyEncoding;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::serialization::{Value, from_slice, to_vec};
use proptest::collection::vec;
use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::Table;
use super::typed::{Line, Size};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "records")]
struct Record {
    text: String,
    size: Size,
    lines: Vec<Line>,
    /// Its name refers to that in `lines`, if there are any.
    price: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
    /// Its value can refer to that of `size`.
    other_size: Option<Size>,
    #[serde(default)]
    created: Timestamp,
    closed: Option<Timestamp>,
    seen: Option<SystemTime>,
    signed: i64,
    float: f64,
    #[serde(alias = "on")]
    flag: bool,
    #[serde(skip, default = "count_decoding")]
    _counter: (),
}

/// The same fields in another order, with other names and types, and without some.
#[derive(Serialize)]
struct Earlier {
    on: bool,
    signed: u8,
    removed: (Size, char, Result<u8, ()>),
    float: i8,
    price: u32,
    size: Size,
    text: Size,
    lines: [Line; 0],
}

thread_local!(static DECODED: Cell<usize> = const { Cell::new(0) });

fn count_decoding() {
    DECODED.set(DECODED.get() + 1);
}

/// A source of small choices, which proptest can shrink.
struct Choices(std::vec::IntoIter<u8>);

impl Choices {
    fn of<T: Clone>(&mut self, values: &[T]) -> T {
        values[usize::from(self.0.next().unwrap_or(0)) % values.len()].clone()
    }

    fn maybe<T>(&mut self, value: fn(&mut Self) -> T) -> Option<T> {
        self.of(&[true, true, false]).then(|| value(self))
    }

    fn text(&mut self) -> String {
        self.of(&["", "a", "a\0", "small", "É", "a text of more than 16 bytes"])
            .into()
    }

    fn size(&mut self) -> Size {
        self.of(&[Size::Small, Size::Medium, Size::Large])
    }

    fn time(&mut self) -> Timestamp {
        Timestamp {
            seconds: self.of(&[0, 1 << 33]),
            nanos: self.of(&[0, 300]),
        }
    }

    fn record(&mut self) -> Record {
        Record {
            text: self.text(),
            size: self.size(),
            lines: (0..self.of(&[0, 1, 20]))
                .map(|quantity| Line { quantity, price: 1 })
                .collect(),
            price: self.maybe(|this| this.of(&[0, 1, 1 << 40, u64::MAX])),
            note: self.maybe(Self::text),
            other_size: self.maybe(Self::size),
            created: self.time(),
            closed: self.maybe(Self::time),
            seen: self.maybe(|this| UNIX_EPOCH + Duration::from(this.time())),
            signed: self.of(&[0, -1, 200, -129, i64::MIN, i64::MAX]),
            float: self.of(&[
                0.0,
                -0.0,
                0.1,
                -1.0,
                1e10,
                f64::INFINITY,
                f64::NAN,
                -f64::NAN,
            ]),
            flag: self.of(&[false, true]),
            _counter: (),
        }
    }

    fn row(&mut self) -> Vec<u8> {
        if self.of(&[true, true, false]) {
            return to_vec(&self.record()).unwrap();
        }
        to_vec(&Earlier {
            on: self.of(&[false, true]),
            signed: self.of(&[0, 200]),
            removed: (self.size(), 'x', Ok(1)),
            float: self.of(&[0, -1]),
            price: 1,
            size: self.size(),
            text: self.size(),
            lines: [],
        })
        .unwrap()
    }

    /// Compares a field with a constant. `order` is `None` where the field is.
    fn comparison<T: Serialize + 'static>(
        &mut self,
        field: Field<Record, T>,
        constant: T,
        order: impl Fn(&Record, &T) -> Option<Ordering> + 'static,
    ) -> Case {
        let (condition, holds): (_, fn(Ordering) -> bool) = match self.of(&[0, 1, 2, 3, 4]) {
            0 => (field.eq(&constant), Ordering::is_eq),
            1 => (field.lt(&constant), Ordering::is_lt),
            2 => (field.le(&constant), Ordering::is_le),
            3 => (field.gt(&constant), Ordering::is_gt),
            _ => (field.ge(&constant), Ordering::is_ge),
        };
        (
            condition,
            Box::new(move |record| order(record, &constant).is_some_and(holds)),
        )
    }

    fn option<T: Serialize + PartialOrd + 'static>(
        &mut self,
        field: Field<Record, Option<T>>,
        constant: Option<T>,
        get: fn(&Record) -> Option<&T>,
    ) -> Case {
        if constant.is_none() {
            return (
                field.is_some(),
                Box::new(move |record| get(record).is_some()),
            );
        }
        self.comparison(field, constant, move |record, constant| {
            get(record)?.partial_cmp(constant.as_ref()?)
        })
    }

    /// Returns a condition on few fields, so that their ranges merge.
    fn case(&mut self, fields: &[u8], depth: u8) -> Case {
        if depth > 0 && self.of(&[false, true, true]) {
            let ((left, one), (right, other)) =
                (self.case(fields, depth - 1), self.case(fields, depth - 1));
            return match self.of(&[0, 1, 2]) {
                0 => (left & right, Box::new(move |r| one(r) && other(r))),
                1 => (left | right, Box::new(move |r| one(r) || other(r))),
                _ => (!left, Box::new(move |r| !one(r))),
            };
        }
        let (f, c) = (root::<Record>(), self.record());
        match self.of(fields) {
            0 => self.comparison(f.text, c.text, |r, c| r.text.partial_cmp(c)),
            1 => self.comparison(f.size, c.size, |r, c| r.size.partial_cmp(c)),
            2 => self.comparison(f.signed, c.signed, |r, c| r.signed.partial_cmp(c)),
            3 => self.comparison(f.flag, c.flag, |r, c| r.flag.partial_cmp(c)),
            4 => self.comparison(f.float, c.float, |r, c| {
                r.float
                    .partial_cmp(c)
                    .or(r.float.is_nan().partial_cmp(&c.is_nan()))
            }),
            5 => self.option(f.price, c.price, |r| r.price.as_ref()),
            6 => self.option(f.note, c.note, |r| r.note.as_ref()),
            7 => self.option(f.other_size, c.other_size, |r| r.other_size.as_ref()),
            8 => self.option(f.closed, c.closed, |r| r.closed.as_ref()),
            9 => (
                f.closed.le(f.created),
                Box::new(|r| r.closed.is_some_and(|closed| closed <= r.created)),
            ),
            10 => (
                f.lines.any(|line| line.quantity.gt(3)),
                Box::new(|r| r.lines.len() > 4),
            ),
            11 => (
                f.text.contains(&c.text),
                Box::new(move |r| r.text.contains(&c.text)),
            ),
            _ => (
                f.note.starts_with(&c.text),
                Box::new(move |r| {
                    r.note
                        .as_ref()
                        .is_some_and(|note| note.starts_with(&c.text))
                }),
            ),
        }
    }
}

type Case = (Condition<Record>, Box<dyn Fn(&Record) -> bool>);

fn table(seeds: Vec<Vec<u8>>) -> (Table, Vec<Record>) {
    let table = Table::new(
        seeds
            .into_iter()
            .map(|seed| Choices(seed.into_iter()).row())
            .collect(),
    );
    let records = table
        .rows
        .iter()
        .map(|(plain, _)| from_slice(plain).unwrap())
        .collect();
    (table, records)
}

fn seeds() -> impl Strategy<Value = Vec<Vec<u8>>> {
    vec(vec(any::<u8>(), 22), 1..12)
}

proptest! {
    #[test]
    fn conditions_agree(
        seeds in seeds(),
        fields in vec(0..13_u8, 1..4),
        choices in vec(any::<u8>(), 200),
    ) {
        let (table, records) = table(seeds);
        let (condition, holds) = Choices(choices.into_iter()).case(&fields, 3);
        let expected: Vec<_> = (0..records.len()).filter(|row| holds(&records[*row])).collect();
        prop_assert_eq!(
            table.matching::<Record>(condition.clone()).unwrap(),
            expected,
            "{}",
            condition
        );
    }

    #[test]
    fn keys_and_values_are_those_of_the_fields(seeds in seeds()) {
        let ((table, records), mut evaluator) = (table(seeds), Evaluator::of::<Record>());
        macro_rules! check {
            ($($field:ident)*) => {$(
                let column = evaluator.ordered_column(&root::<Record>().$field.path()).unwrap();
                for (row, record) in records.iter().enumerate() {
                    for form in table.forms(row).into_iter().chain([Contents::Decoded(record)]) {
                        let (mut row, mut key) = (evaluator.row(&[], form), Vec::new());
                        row.key(&column, &mut key).unwrap();
                        prop_assert_eq!(&key, &*KeyEncoding::as_ord_bytes(&record.$field).unwrap());
                        let value = Value::from_serialize(&record.$field).unwrap();
                        prop_assert_eq!(
                            format!("{:?}", row.value(&column).unwrap()),
                            format!("{value:?}")
                        );
                        prop_assert_eq!(
                            column.encode_key(&column.decode_key(&key).unwrap()).unwrap(),
                            key
                        );
                    }
                }
            )*};
        }
        check!(text size price note other_size created closed seen signed float flag);
    }

    #[test]
    fn damaged_rows_do_not_panic(
        seeds in seeds(),
        field in 0..13_u8,
        damage in vec(any::<(usize, u8)>(), 1..40),
    ) {
        let ((table, _), mut evaluator) = (table(seeds), Evaluator::of::<Record>());
        let (condition, _) = Choices(Vec::new().into_iter()).case(&[field], 0);
        let predicate = evaluator.predicate(&condition.into()).unwrap();
        let (length, mut stripped) = (table.rows[0].0.len(), table.rows[0].1.clone().unwrap());
        for (offset, byte) in damage {
            let _ = evaluator
                .row(&[], Contents::Stripped(&table.dictionary, &stripped, length))
                .matches(&predicate);
            let offset = offset % stripped.len();
            stripped[offset] = byte;
        }
    }
}

#[test]
fn one_row_of_a_shape_is_decoded() {
    let mut choices = Choices(Vec::new().into_iter());
    let (table, mut evaluator) = (Table::of(&[choices.record()]), Evaluator::of::<Record>());
    DECODED.set(0);
    for field in 0..13 {
        let predicate = evaluator
            .predicate(&choices.case(&[field], 0).0.into())
            .unwrap();
        evaluator
            .row(&[], table.forms(0)[1])
            .matches(&predicate)
            .unwrap();
        assert_eq!(DECODED.get(), 1, "case {field}");
    }
}

/// Conditions that alternated between two fields used to walk the row between them each time, for one step each.
#[test]
fn a_row_is_decoded_rather_than_walked_many_times() {
    let (r, mut evaluator) = (root::<Record>(), Evaluator::of::<Record>());
    let table = Table::of(&[Choices(Vec::new().into_iter()).record()]);
    let alternating = Condition::any((1..100).map(|n| r.flag.eq(false) & r.price.eq(n)));
    let predicate = evaluator.predicate(&alternating.into()).unwrap();
    DECODED.set(0);
    for form in table.forms(0) {
        assert!(!evaluator.row(&[], form).matches(&predicate).unwrap());
    }
    assert_eq!(DECODED.get(), 3);
}
