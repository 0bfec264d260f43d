//! Tests that the work on JSON is linear in its size, counted in scanned bytes.

use std::cell::Cell;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::*;

thread_local! {
    pub(super) static SCANNED_BYTES: Cell<usize> = const { Cell::new(0) };
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Sparse {
    known: Option<u8>,
}

#[track_caller]
fn assert_linear<T>(json: &str, passes_max: usize, work: impl FnOnce(&[u8]) -> T) -> T {
    SCANNED_BYTES.set(0);
    let output = work(json.as_bytes());
    let passes = SCANNED_BYTES.get() / json.len();
    assert!(passes <= passes_max, "{passes} passes over {json:.40}");
    output
}

#[test]
fn nesting_does_not_multiply_the_work() {
    let list = format!("[{}1]", "1,".repeat(5_000));
    for (open, close, levels) in [
        ("[", "]", 150),
        (r#"{"a":"#, "}", 150),
        (r#"{"$some":"#, "}", 150),
        (r#"{"$map":[[[],"#, "]]}", 80),
    ] {
        for leaf in [&list, "null", "1"] {
            let json = [&open.repeat(levels), leaf, &close.repeat(levels)].concat();
            let parsed = Json::parse(json.as_bytes()).unwrap();
            assert_linear(&json, 16, |_| crate::expr::syntax::Literal::of(&parsed));
            assert_linear(&json, 16, |_| parsed.to_value().is_ok());
            assert_linear(&json, 16, |_| parsed.bytes());
            assert_linear(&json, 16, |json| parse::<Value>(json).unwrap());
            assert_linear(&json, 50, |json| read::<Value>(json).unwrap());
            assert_linear(&json, 150, |json| patch(&Value::Null, json).is_ok());
        }
    }
}

#[test]
fn brackets_in_deep_strings_are_text() {
    let json = [
        r#"{"]\"[\\":[ "}é", [], "#.repeat(20),
        "0".into(),
        r#",{"a":"{{{{{{{{{{{{{{{{"}]}"#.repeat(20),
    ]
    .concat();
    assert_eq!(
        read::<Value>(json.as_bytes()).unwrap().value,
        serde_json::from_str::<Value>(&json).unwrap()
    );
}

#[test]
fn unknown_fields_do_not_multiply_the_work() {
    let fields = (0..1_000)
        .map(|n| format!(r#""f{n}":1"#))
        .collect::<Vec<_>>()
        .join(",");
    let flat = format!("{{{fields}}}");
    let error = assert_linear(&flat, 8, |json| {
        patch(&Sparse::default(), json).unwrap_err()
    });
    assert!(error.to_string().contains("f0: there is no such field"));

    let nested = format!(r#"{{"{}":{flat}}}"#, "k".repeat(20_000));
    let ignored = read::<BTreeMap<String, Sparse>>(nested.as_bytes())
        .unwrap()
        .ignored;
    assert_eq!(ignored.len(), 1);
}
