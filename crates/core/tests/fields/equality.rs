//! Tests of equality by serde value, for types whose equal values have several serialized forms.

use bonsaidb_core::Result;
use bonsaidb_core::field::root;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Number, Test};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use super::updates::apply;
use super::{Table, assert_matches, assert_refused};

const REFUSAL: &str = "several serialized forms";

/// A type that is no key, whatever it holds.
#[derive(Debug, Serialize, Deserialize)]
struct Opaque<T>(T);

/// A type whose description does not show what it holds.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
struct Hidden<T>(T);

#[derive(Debug, Serialize, Deserialize)]
enum Payment {
    Open,
    Noted(String),
    Paid { note: String, sum: Decimal },
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bills")]
struct Bill {
    total: Hidden<Decimal>,
    parts: Vec<Hidden<Decimal>>,
    offset: Hidden<chrono::DateTime<chrono::FixedOffset>>,
    code: Hidden<String>,
    path: std::path::PathBuf,
    price: Opaque<Decimal>,
    prices: Vec<Opaque<Decimal>>,
    payment: Payment,
    zoned: Opaque<jiff::ZonedDateTime>,
    chrono: Opaque<chrono::DateTime<chrono::FixedOffset>>,
    time: Opaque<time::OffsetDateTime>,
    plain: Opaque<(chrono::DateTime<chrono::Utc>, [i32; 9])>,
    utc: Opaque<jiff::Timestamp>,
    uuid: Opaque<uuid::Uuid>,
    texts: Opaque<Vec<String>>,
}

fn bill(amount: &str) -> Bill {
    let (note, sum) = ("1".into(), amount.parse().unwrap());
    Bill {
        total: Hidden(sum),
        parts: vec![Hidden(sum)],
        offset: Hidden("2030-01-01T13:00:00Z".parse().unwrap()),
        code: Hidden(amount.into()),
        path: "src//lib.rs".into(),
        price: Opaque(sum),
        prices: vec![Opaque(sum)],
        payment: Payment::Paid { note, sum },
        zoned: Opaque("2030-01-01T14:00:00+01:00[+01:00]".parse().unwrap()),
        chrono: Opaque("2030-01-01T13:00:00Z".parse().unwrap()),
        time: Opaque(time::OffsetDateTime::UNIX_EPOCH),
        plain: Opaque(Default::default()),
        utc: Opaque("2030-01-01T13:00:00Z".parse().unwrap()),
        uuid: Opaque(uuid::Uuid::nil()),
        texts: Opaque(vec![amount.into(); 100]),
    }
}

fn key(amount: &str, name: &str) -> Result<Vec<u8>> {
    let (mut evaluator, mut key) = (Evaluator::of::<Bill>(), Vec::new());
    let column = evaluator.column(&[name.into()])?;
    evaluator
        .row(&[], Contents::Decoded(&bill(amount)))
        .key(&column, &mut key)?;
    Ok(key)
}

#[test]
fn comparisons_of_hidden_decimals_and_offsets_are_refused() {
    let (b, table) = (root::<Bill>(), Table::of(&[bill("10"), bill("10.0")]));
    for condition in [
        b.total.eq(bill("10").total),
        b.total.ne(bill("-1.0000000000000000000000000000").total),
        b.total.is_in([bill("0.5").total]),
        b.total.eq(b.parts.at(0)),
        b.parts.contains(bill("10").total),
        b.offset.eq(bill("10").offset),
        b.time.eq(bill("10").time),
    ] {
        assert_refused(table.matching::<Bill>(condition), REFUSAL);
    }
    for ten in [
        Literal::Text("10".into()),
        Literal::Number(Number::Unsigned(10)),
    ] {
        let filter = Filter::Field(b.total.path(), Test::Compare(Comparison::Equal, ten));
        assert_refused(table.matching::<Bill>(filter), REFUSAL);
    }
}

#[cfg(all(feature = "chrono", feature = "jiff", feature = "rust_decimal"))]
#[test]
fn described_decimals_and_offsets_compare_by_their_values() {
    let (b, mut bills) = (root::<Bill>(), [bill("10"), bill("10.0"), bill("1")]);
    bills[1].chrono = Opaque("2030-01-01T15:00:00+02:00".parse().unwrap());
    bills[1].zoned = Opaque("2030-01-01T15:00:00+02:00[+02:00]".parse().unwrap());
    bills[2].chrono = Opaque("2030-01-01T13:00:00+02:00".parse().unwrap());
    let sum = vec!["payment".into(), "Paid".into(), "sum".into()];
    let ten = Test::Compare(Comparison::Equal, Literal::Number(Number::Unsigned(10)));
    assert_matches::<Bill>(
        &Table::of(&bills),
        vec![
            (b.price.eq(&bills[0].price), &[0, 1]),
            (b.price.eq(b.prices.at(0)), &[0, 1, 2]),
            (b.prices.contains(&bills[1].price), &[0, 1]),
            (b.prices.eq(&bills[1].prices), &[0, 1]),
            (b.payment.eq(&bills[0].payment), &[0, 1]),
            (Filter::Field(sum, ten).into(), &[0, 1]),
            (b.chrono.eq(&bills[0].chrono), &[0, 1]),
            (b.zoned.eq(&bills[0].zoned), &[0, 1, 2]),
        ],
    );
    let removed = apply(&bills[1], b.prices.remove(&bills[0].price));
    assert!(removed.unwrap().prices.is_empty());
    assert_eq!(key("10", "price").unwrap(), key("10.0", "price").unwrap());
}

#[test]
fn removing_a_hidden_decimal_is_refused() {
    let parts = root::<Bill>().parts;
    assert_refused(
        apply(&bill("10.0"), parts.remove(bill("10").total)),
        REFUSAL,
    );
    apply(&bill("10.0"), parts.push(bill("10").total)).unwrap();
}

#[test]
fn grouping_by_them_is_refused_and_skips_no_document() {
    for name in ["total", "parts", "offset", "time"] {
        assert_refused(key("10", name), REFUSAL);
    }
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Bill>(StorageConfiguration::new(folder.path().join("db"))).unwrap();
    bill("10").push_into(&db).unwrap();
    assert_refused(
        Bill::find(&db)
            .skip_unreadable()
            .group_by(|b| b.total)
            .count(),
        REFUSAL,
    );
}

#[test]
fn values_with_one_form_compare_and_group() {
    let (b, mut bills) = (root::<Bill>(), [bill("10"), bill("10.0"), bill("1")]);
    bills[1].payment = Payment::Open;
    bills[2].payment = Payment::Noted("10".into());
    assert_matches::<Bill>(
        &Table::of(&bills),
        vec![
            (b.payment.eq(Payment::Open), &[1]),
            (b.payment.eq(&bills[2].payment), &[2]),
            (b.code.eq(&bills[0].code), &[0]),
            (
                b.path.eq(std::path::PathBuf::from("src/lib.rs")),
                &[0, 1, 2],
            ),
            (b.utc.eq(&bills[0].utc), &[0, 1, 2]),
            (b.uuid.eq(&bills[0].uuid), &[0, 1, 2]),
        ],
    );
    assert_refused(key("10", "texts"), "`HashSet`");
    for name in ["code", "utc", "uuid"] {
        key("10", name).unwrap();
    }
    assert_eq!(key("10", "plain").is_ok(), cfg!(feature = "chrono"));
}
