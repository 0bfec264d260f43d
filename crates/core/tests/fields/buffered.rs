//! Tests of paths into types whose fields serde hides: `untagged` enums, structs with `flatten`, and tuples.
//!
//! A misspelt field there used to be absent in every document, so `!=` matched all of them.

use std::collections::{BTreeMap, HashSet};

use bonsaidb_core::field::{Fields, root};
use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{Edit, Literal, Update, UpdateStep};
use bonsaidb_core::schema::Collection;
use jiff::Timestamp;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::text::check;
use super::{Table, assert_matches, assert_refused};

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
struct Order {
    contact: Contact,
    line: Line,
    price: Price,
    nested: Nested,
    reflected: Reflected,
    hashed: Labels<HashSet<u8>>,
    listed: Listed,
    #[serde(flatten)]
    audit: Audit,
    #[serde(flatten)]
    rest: BTreeMap<String, Value>,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Contact {
    Mail { address: String, at: Timestamp },
}

#[derive(Serialize, Deserialize)]
struct Line {
    quantity: u8,
    #[serde(flatten)]
    audit: Audit,
}

#[derive(Serialize, Deserialize)]
struct Audit {
    #[serde(alias = "by")]
    author: String,
    at: Timestamp,
    fee: Decimal,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Price {
    Amount(Decimal),
    Remark(String),
}

#[derive(Serialize, Deserialize)]
struct Nested {
    pair: (u8, Audit),
    audits: BTreeMap<String, Audit>,
    price: Price,
    free: Value,
}

#[derive(Serialize, Deserialize, Fields)]
#[serde(untagged)]
enum Reflected {
    Exact { due: Timestamp, size: u8 },
    Vague { due: String, size: f64 },
}

#[derive(Serialize, Deserialize)]
struct Labels<T> {
    all: T,
}

#[derive(Serialize, Deserialize, Fields)]
struct Listed {
    set: HashSet<u8>,
    list: Vec<u8>,
}

fn order() -> Order {
    let audit = json!({"author": "ann", "at": "2030-01-01T00:00:00.5Z", "fee": "10.0"});
    let at = &audit["at"];
    serde_json::from_value(json!({
        "contact": {"address": "a@b", "at": at},
        "line": {"quantity": 2, "author": "ann", "at": at, "fee": "10.0"},
        "price": "10.0",
        "nested": {
            "pair": [1, audit],
            "audits": {"a": audit},
            "price": "10.0",
            "free": {"a": [{"b": "10.0"}]},
        },
        "reflected": {"due": at, "size": 3},
        "hashed": {"all": [1, 2]},
        "listed": {"set": (0..20).collect::<Vec<u8>>(), "list": [1, 2]},
        "author": "ann", "at": at, "fee": "10.0", "color": "red",
    }))
    .unwrap()
}

fn assert_all_refused(cases: &[(&str, &str)]) {
    check::<Order>(&Table::of(&[order()]), &[], cases);
}

#[test]
fn a_name_that_cannot_be_checked_is_refused() {
    assert_all_refused(&[
        ("contact.adress != 'a@b'", "derive `Fields`"),
        ("contact.any(@ != 1)", "derive `Fields`"),
        ("line.autor != 'ann'", "derive `Fields`"),
        ("line.any(autor != 1)", "derive `Fields`"),
        ("nested.pair[1].autor != 'ann'", "did you mean `author`?"),
        ("nested.pair[2] != 1", "no field `@[2]`"),
        ("nested.pair[1].by != 'ann'", "alias of `author`"),
        ("nested.pair[1].fee.x != 1", "`x`"),
        ("nested.audits.any(autor != 1)", "did you mean `author`?"),
        ("reflected.size.x != 1", "no field `x`"),
    ]);
}

#[test]
fn orders_and_updates_are_checked_too() {
    let evaluator = Evaluator::of::<Order>();
    for parent in ["contact", "line"] {
        let path = vec![parent.into(), "ta".into()];
        assert_refused(evaluator.ordered_column(&path), "derive `Fields`");
        let mut update = Update::default();
        update
            .changes
            .push(UpdateStep::Field(path, Edit::Set(Literal::of(&1))));
        assert_refused(evaluator.update(&update), "derive `Fields`");
    }
}

#[test]
fn a_time_is_never_ordered_by_its_text() {
    for path in ["contact.at", "line.at", "reflected.due", "at"] {
        assert_all_refused(&[(
            &format!("{path} > '2030-01-01T00:00:00Z'"),
            "derive `Fields`",
        )]);
    }
}

#[test]
fn a_decimal_is_never_compared_by_its_text() {
    for path in ["price", "nested.price", "line.fee", "fee"] {
        for ten in ["'10'", "10"] {
            assert_all_refused(&[(&format!("{path} == {ten}"), "`Fields`")]);
        }
    }
}

#[test]
fn a_hash_set_is_never_compared_in_its_random_order() {
    let (o, table) = (root::<Order>(), Table::of(&[order()]));
    assert_refused(
        table.matching::<Order>(o.hashed.eq(order().hashed)),
        "`HashSet`",
    );
    assert_matches::<Order>(&table, vec![(o.listed.eq(order().listed), &[0])]);
}

#[test]
fn checked_names_and_dynamic_data_stay_usable() {
    check::<Order>(
        &Table::of(&[order()]),
        &[
            ("line.quantity > 1 && reflected.size > 2.5", &[0]),
            ("author > 'a' && color > 'a' && other == null", &[0]),
            ("nested.free.a.any(b == '10.0' && b < '9' && c != 1)", &[0]),
            (
                "nested.audits.any(author == 'ann') && nested.audits.b == null",
                &[0],
            ),
            (
                "nested.pair[0] == 1 && nested.pair[-1].author == 'ann'",
                &[0],
            ),
            ("nested.pair[1].at > '2030-01-01T00:00:00Z'", &[0]),
            ("nested.pair[1].fee == 10 && nested.pair[1].fee > '9'", &[0]),
            ("nested.pair[1].at == @.nested.audits.a.at", &[0]),
            ("price != 'free' && hashed.all.contains(1)", &[0]),
        ],
        &[],
    );
}

#[test]
fn a_misspelt_field_in_the_constant_of_an_update_is_refused() {
    let set = |value: Value| {
        let changes = vec![UpdateStep::Field(
            vec!["line".into()],
            Edit::Set(Literal::of(&value)),
        )];
        let updater = Evaluator::of::<Order>().update(&Update { changes })?;
        updater
            .apply(&bonsaidb_core::serialization::to_vec(&order())?)
            .map(drop)
    };
    let mut line = json!({"quantity": 1, "by": "ben", "at": "2030-01-01T00:00:00Z", "fee": "1"});
    set(line.clone()).unwrap();
    line["feee"] = "2".into();
    assert_refused(set(line), "no field `feee`");
}

/// Regression: they matched nothing.
#[test]
fn aliases_of_lists_maps_tuples_and_structs_are_refused() {
    #[derive(Default, Serialize, Deserialize)]
    struct Size {
        width: u8,
        took: std::time::Duration,
    }
    #[derive(Default, Serialize, Deserialize)]
    struct Details {
        #[serde(alias = "labels")]
        tags: Vec<String>,
        #[serde(alias = "sums")]
        counts: std::collections::BTreeMap<String, u8>,
        #[serde(alias = "extent")]
        size: Size,
        #[serde(alias = "spot")]
        place: (u8, String),
    }
    #[derive(Default, Serialize, Deserialize, Collection)]
    #[collection(name = "parcels")]
    struct Parcel {
        details: Details,
    }
    check::<Parcel>(
        &Table::of(&[Parcel::default()]),
        &[("details.size.width == 0", &[0])],
        &[
            ("details.labels.contains('a')", "alias of `tags`"),
            ("details.sums.a == 1", "alias of `counts`"),
            ("details.extent.width == 0", "alias of `size`"),
            ("details.spot[0] != 0", "alias of `place`"),
        ],
    );
}

/// A type whose parser takes no example.
#[derive(Default, Serialize, Deserialize)]
#[serde(try_from = "String")]
struct Sku(String);

impl TryFrom<String> for Sku {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.starts_with("SKU")
            .then_some(Self(text))
            .ok_or("no SKU")
    }
}

#[derive(Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    #[serde(alias = "Held")]
    Paused { days: u8 },
    #[serde(alias = "New")]
    Open,
}

/// Regression: their negations matched everything.
#[test]
fn aliases_of_variants_and_other_spellings_are_refused() {
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Payment {
        #[serde(alias = "Visa")]
        Card {
            stage: Stage,
            digits: u16,
        },
        Cash,
    }
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "by")]
    enum Delivery {
        Post,
        #[serde(other)]
        Other,
    }
    #[derive(Serialize, Deserialize)]
    enum Color {
        Red,
        #[serde(other)]
        Unknown,
    }
    #[derive(Serialize, Deserialize)]
    struct Details {
        payment: Payment,
        stage: Stage,
        earlier: Vec<(Stage, u8)>,
        hours: BTreeMap<Stage, u8>,
        host: std::net::IpAddr,
        color: Color,
        delivery: Delivery,
        hashes: [[u8; 32]; 5],
    }
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "sales")]
    struct Sale {
        details: Details,
    }
    let details = Details {
        payment: Payment::Card {
            stage: Stage::Open,
            digits: 1,
        },
        stage: Stage::Paused { days: 2 },
        earlier: vec![(Stage::Open, 1)],
        hours: [(Stage::Open, 3)].into(),
        host: "::a".parse().unwrap(),
        color: Color::Red,
        delivery: Delivery::Post,
        hashes: [[0; 32]; 5],
    };
    check::<Sale>(
        &Table::of(&[Sale { details }]),
        &[
            ("details.payment.kind == 'Card'", &[0]),
            ("details.payment.kind in ['Cash', 'Card']", &[0]),
            ("details.payment.stage == 'Open'", &[0]),
            ("details.stage.Paused.days == 2", &[0]),
            ("details.earlier[0][0] == 'Open'", &[0]),
            ("details.hours.Open == 3", &[0]),
            ("details.host == '::a' && details.color == 'Red'", &[0]),
        ],
        &[
            ("details.payment.kind != 'Visa'", "stored as `Card`"),
            (
                "!(details.payment.kind in ['Cash', 'Visa'])",
                "stored as `Card`",
            ),
            ("details.payment.stage != 'New'", "stored as `Open`"),
            ("details.stage.Held.days != 2", "stored as `Paused`"),
            ("details.earlier[0][0] != 'New'", "stored as `Open`"),
            ("details.hours.New != 3", "stored as `Open`"),
            ("details.host != '::A'", "stored as `::a`"),
            ("details.delivery.by != 'Pots'", "stored as `Other`"),
            ("details.color != 'Rde'", "stored as `Unknown`"),
        ],
    );
}

#[test]
fn a_name_that_may_be_an_alias_is_refused() {
    #[derive(Serialize, Deserialize)]
    struct Renamed {
        #[serde(alias = "code")]
        sku: Sku,
        stage: Stage,
    }
    #[derive(Serialize, Deserialize)]
    struct Plain {
        one: Sku,
        size: u8,
        other: Sku,
    }
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "items")]
    struct Item {
        renamed: Renamed,
        plain: Plain,
    }
    let sku = || Sku("SKU1".into());
    let renamed = Renamed {
        sku: sku(),
        stage: Stage::Open,
    };
    let plain = Plain {
        one: sku(),
        size: 1,
        other: sku(),
    };
    check::<Item>(
        &Table::of(&[Item { renamed, plain }]),
        &[("renamed.sku == 'SKU1' && plain.other == 'SKU1'", &[0])],
        &[
            ("renamed.code != 'SKU1'", "derive `Fields`"),
            ("renamed.stage != 'New'", "derive `Fields`"),
        ],
    );
}

#[test]
fn the_fields_of_a_tagged_variant_are_asked_for_each_constant() {
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Event {
        Sold {
            #[serde(default, alias = "amount")]
            count: u8,
            share: f32,
            code: String,
            fee: Decimal,
            at: std::time::SystemTime,
            tags: Vec<String>,
        },
    }
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "logs")]
    struct Log {
        event: Event,
    }
    let event = Event::Sold {
        count: 2,
        share: 0.1,
        code: "10".into(),
        fee: Decimal::new(100, 1),
        at: super::typed::day(1),
        tags: vec!["new".into()],
    };
    check::<Log>(
        &Table::of(&[Log { event }]),
        &[
            ("event.count > 1 && event.share == 0.1", &[0]),
            ("event.code == '10' && event.code.contains('1')", &[0]),
            ("event.at > '1970-01-01' && event.at == '1970-01-02'", &[0]),
            ("event.tags.contains('new') && event.tags[0] == 'new'", &[0]),
        ],
        &[
            ("event.amount != 2", "alias of `count`"),
            ("event.fee == 10", "several serialized forms"),
            ("event.fee > 9", "has no known order"),
            ("event.count.starts_with('1')", "is no text"),
        ],
    );
}
