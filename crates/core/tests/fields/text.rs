//! Tests of binding text filters: coercion of constants, and errors in place of empty answers.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::SystemTime;

use bonsaidb_core::field::root;
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

use super::typed::{Bug, Status, bugs, day};
use super::{Table, assert_matches, assert_refused};

pub fn check<C: Collection + 'static>(
    table: &Table,
    matching: &[(&str, &[usize])],
    refused: &[(&str, &str)],
) {
    let parse = |text: &str| {
        let filter = text.parse::<Filter>().expect(text);
        assert_eq!(filter.to_string().parse(), Ok(filter.clone()));
        filter
    };
    assert_matches::<C>(
        table,
        matching
            .iter()
            .map(|(text, rows)| (parse(text), *rows))
            .collect(),
    );
    for (text, message) in refused {
        assert_refused(
            table.matching::<C>(parse(text)).map(|rows| (text, rows)),
            message,
        );
    }
}

#[test]
fn constants_take_the_type_of_their_field() {
    check::<Bug>(
        &Table::of(&bugs()),
        &[
            ("priority < 300 && priority > -1", &[0, 1, 2]),
            ("priority < 2.5", &[0, 1]),
            ("priority >= 2.5", &[2]),
            ("priority in [2.5, 300, -1]", &[]),
            ("limit > -1 && limit < 1e99", &[1, 2]),
            ("balance <= -4.5 && balance > -5.5", &[1]),
            ("ratio == 0.1 && ratio < 0.123456789", &[1]),
            ("length > 9.5", &[1]),
            ("size > 'small' && status == 'Done'", &[2]),
            ("closed < '1971-01-01'", &[1]),
            ("closed == '1970-01-02T02:00:00+02:00'", &[1]),
            ("closed > '1900-01-01'", &[1, 2]),
            ("seen < '1970-01-02T00:00:00.5Z'", &[1]),
            ("seen == '1970-01-02T00:00:00.5Z'", &[]),
            ("by_number['7'].price == 7 && by_number[7].price == 7", &[1]),
            ("$id in ['1', 2] && len(lines) < @.priority", &[2]),
            (
                "lower(title).starts_with('crash') || lines.is_empty()",
                &[0, 1],
            ),
            ("lines.all(price == 5) && true", &[0, 2]),
            ("balance < @.priority && shape.Circle.radius == 4", &[1]),
        ],
        &[
            ("titel == 'a'", "did you mean `title`?"),
            ("parent.lines.any(prize > 1)", "did you mean `price`?"),
            ("shape.Circle.radus == 1", "did you mean `radius`?"),
            ("title.size == 1", "no field `size`"),
            ("lines.price == 1", "`any`"),
            ("priority == '2'", "`priority` cannot take `2`"),
            ("title > 5", "expected text"),
            ("status == 'Opne'", "expected `Open` or `Done`"),
            ("size == 'Small'", "unknown variant"),
            ("closed < 'yesterday'", "not a timestamp"),
            ("priority.starts_with('1')", "is no text"),
            ("priority.contains(1)", "is no list"),
            ("title == @.priority", "another type"),
            ("seen > @.balance", "another type"),
        ],
    );
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "events")]
struct Event {
    meta: Meta,
    internal: Internal,
    adjacent: Adjacent,
    free: serde_json::Value,
}

#[derive(Serialize, Deserialize)]
struct Meta {
    at: SystemTime,
    status: Status,
    ratio: f32,
    address: Ipv4Addr,
    pair: (u8, String),
    parts: BTreeMap<String, Vec<Part>>,
}

#[derive(Serialize, Deserialize)]
struct Part {
    weight: u8,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Internal {
    Idle,
    Click {
        x: u8,
        note: Option<String>,
        part: Part,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "t", content = "c")]
enum Adjacent {
    Idle,
    Number(u8),
    Click { x: u8 },
    Scroll { lines: u8 },
}

/// A collection whose type is unknown.
#[derive(Collection)]
#[collection(name = "events", serialization = None)]
pub struct Untyped;

/// A misspelt field in a tagged enum, and text compared with a `SystemTime`, used to match nothing.
#[test]
fn types_without_reflection_are_described() {
    let table = Table::of(&[Event {
        meta: Meta {
            at: day(1),
            status: Status::Done,
            ratio: 0.1,
            address: Ipv4Addr::LOCALHOST,
            pair: (1, "a".into()),
            parts: [("a".into(), vec![Part { weight: 3 }])].into(),
        },
        internal: Internal::Click {
            x: 1,
            note: None,
            part: Part { weight: 3 },
        },
        adjacent: Adjacent::Click { x: 1 },
        free: serde_json::json!({"a": [1, "b"]}),
    }]);
    let matching: &[(&str, &[usize])] = &[
        ("meta.at > '1970-01-01' && meta.at <= '1970-01-02'", &[0]),
        ("meta.at > '1970-01-02'", &[]),
        ("meta.status == 'Done' && meta.pair[1] >= 'a'", &[0]),
        ("meta.parts.a.any(weight < 300)", &[0]),
        ("internal.kind == 'Click' && internal.x > 0", &[0]),
        ("internal.note == null && internal.part.weight == 3", &[0]),
        ("adjacent.t == 'Click' && adjacent.c.x == 1", &[0]),
        ("adjacent.c == 0", &[]),
        ("free.a.contains('b') && free.b.c == null && $id < 1", &[0]),
    ];
    check::<Untyped>(&table, matching, &[]);
    check::<Event>(&table, &[("meta.ratio == 0.1", &[0])], &[]);
    check::<Event>(
        &table,
        matching,
        &[
            ("meta.staus == 'Done'", "did you mean `status`?"),
            ("meta.status == 'Dnoe'", "unknown variant"),
            ("meta.status.Dnoe.is_missing()", "did you mean `Done`?"),
            ("meta.at > 'soon'", "cannot take `soon`"),
            ("meta.address > '9.0.0.0'", "derive `Fields`"),
            ("meta.parts.a.any(wieght < 3)", "did you mean `weight`?"),
            ("internal.y == 1", "no field `y`"),
            ("internal.part.wieght == 1", "`wieght` is misspelt"),
            ("internal.kind == 'Clikc'", "unknown variant"),
            ("internal.x == 'one'", "cannot take `one`"),
            ("internal.note > 'a'", "has no known order"),
            ("adjacent.c > 0", "has no known order"),
            ("adjacent.c.y == 1", "no field `y`"),
        ],
    );
}

#[test]
fn a_typed_constant_is_never_ordered_by_its_text() {
    let (b, table) = (root::<Bug>(), Table::of(&bugs()));
    assert_matches::<Untyped>(
        &table,
        vec![(
            b.status.eq(Status::Done) & b.title.gt("a") & b.closed.gt(day(2)),
            &[2],
        )],
    );
    assert_refused(
        table.matching::<Untyped>(b.status.gt(Status::Done)),
        "order is unknown",
    );
}

#[cfg(all(feature = "jiff", feature = "rust_decimal", feature = "uuid"))]
#[test]
fn types_of_other_crates_take_their_text() {
    use rust_decimal::Decimal;

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "payments")]
    struct Payment {
        at: jiff::Timestamp,
        due: jiff::civil::Date,
        amount: Decimal,
        payer: uuid::Uuid,
    }

    let payment = Payment {
        at: "2030-01-01T00:00:00.5Z".parse().unwrap(),
        due: jiff::civil::date(2030, 1, 1),
        amount: Decimal::new(1050, 2),
        payer: uuid::Uuid::max(),
    };
    let changed = super::updates::apply(
        &payment,
        root::<Payment>().amount.decrement(Decimal::new(1, 1)),
    );
    assert_eq!(changed.unwrap().amount.to_string(), "10.40");
    check::<Payment>(
        &Table::of(&[payment]),
        &[
            ("at > '2030-01-01' && at > '2030-01-01T00:00:00Z'", &[0]),
            ("due == '2030-01-01' && due < '2030-01-01T12:00:00Z'", &[0]),
            ("due >= '2030-01-01T12:00:00'", &[]),
            ("amount == 10.5 && amount > '9'", &[0]),
            ("payer == 'FFFFFFFF-ffff-ffff-ffff-ffffffffffff'", &[0]),
        ],
        &[("payer == 'ann'", "not a UUID")],
    );
}
