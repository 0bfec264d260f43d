//! A JSON number that a decimal would round is refused, wherever the type writes it.
//!
//! Regression: it was looked for only at its own place, so an alias or a set hid it.

use std::collections::BTreeSet;

use bonsaidb_core::internal::value::json;
use rust_decimal::Decimal;
use serde_json::Value;

use super::serde;

const LONG: &str = "0.12345678901234567891";
const ROUNDED: &str = "0.12345678901234568";

serde! {
    /// A decimal that the reader does not recognize, as without the feature of its crate.
    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
    #[serde(untagged)]
    enum Amount { Decimal(Decimal) }
    #[derive(Debug)]
    #[serde(tag = "kind")]
    enum Share { Part { ratio: f64, label: String } }
    #[derive(Debug, Default)]
    #[serde(default)]
    struct Bill {
        #[serde(alias = "sum")]
        total: Option<Amount>,
        rates: BTreeSet<Amount>,
        share: Option<Share>,
        free: Value,
    }
}

fn expand(text: &str) -> Vec<u8> {
    let text = text.replace("LONG", LONG).replace("ROUNDED", ROUNDED);
    text.into_bytes()
}

#[test]
fn a_rounded_number_is_refused_below_an_alias_and_in_a_set() {
    for (text, path) in [
        (r#"{"total": LONG}"#, "total"),
        (r#"{"sum": LONG}"#, "sum"),
        (r#"{"rates": [5, LONG]}"#, "rates[1]"),
        (r#"{"rates": ["ROUNDED", LONG]}"#, "rates[1]"),
        (r#"{"free": [LONG, LONG], "sum": LONG}"#, "sum"),
    ] {
        let error = json::read::<Bill>(&expand(text)).unwrap_err().to_string();
        let expected = format!("{path}: the number would be rounded to {ROUNDED}");
        assert!(error.contains(&expected), "{text}: {error}");
    }
    let patch = expand(r#"{"rates": [5, LONG]}"#);
    assert!(json::patch(&Bill::default(), &patch).is_err());
}

#[test]
fn a_float_beside_its_own_text_is_accepted() {
    for text in [
        r#"{"sum": "LONG", "rates": [5, ROUNDED]}"#,
        r#"{"free": [LONG, "ROUNDED"]}"#,
        r#"{"share": {"kind": "Part", "ratio": LONG, "label": "ROUNDED"}}"#,
        r#"{"share": {"kind": "Part", "ratio": 1, "label": "ROUNDED", "other": LONG}}"#,
    ] {
        json::read::<Bill>(&expand(text)).expect(text);
    }
}
