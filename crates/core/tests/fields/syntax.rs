//! Tests of text filters on dynamic values: semantics, parse errors and limits.

use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Number, Order, Test};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::serialization::{Value, from_slice, to_vec};
use proptest::prelude::*;

use super::Table;
use super::text::Untyped;

const BUG: &str = r#"{
    "n": 1234567890123456789, "wide": 340282366920938463463374607431768211455, "ratio": 0.1, "limit": {"$number": "inf"},
    "on": true, "off": false, "due": null, "title": "It's \"new\"", "tags": ["a", "z"], "odd name": {"in": 2},
    "lines": [{"quantity": 1, "price": 5}, {"quantity": 3, "price": 2}]
}"#;

fn evaluate(text: &str, document: &str) -> Result<bool, String> {
    let document = Json::parse(document.as_bytes()).unwrap();
    let filter = text
        .parse::<Filter>()
        .unwrap_or_else(|error| panic!("{text}: {error}"));
    let sent = from_slice::<Filter>(&to_vec(&filter).unwrap()).unwrap();
    let rows = Table::new(vec![to_vec(&document).unwrap()]).matching::<Untyped>(sent);
    rows.map(|rows| rows == [0])
        .map_err(|error| error.to_string())
}

#[test]
fn each_condition_is_true_where_it_should_be() {
    for (holds, fails) in [
        ("n == 1234567890123456789", "n == 1234567890123456790"),
        ("@.n < 1234567890123456790", "@.n > 1234567890123456789"),
        ("n > 1234567890123456768.0", "n == 1234567890123456768.0"),
        (
            "wide > 340282366920938463463374607431768211454",
            "wide > 1e39",
        ),
        ("ratio == 0.1 && limit > 1e308", "ratio <= 0"),
        ("0 < ratio", "-1.5 >= ratio"),
        ("@.on >= true", "@.off >= true"),
        ("on && !off && !@.off.is_missing()", "off || nothing"),
        ("on || off && off", "(on || off) && off"),
        (
            "@.tags[-1] == 'z' && tags[0] == \"a\"",
            "tags[-3] == 'a' || tags[2] == 'z'",
        ),
        ("@['odd name'].in in [1, 2.0]", "@['odd name'].in in ['2']"),
        (r#"title == 'It\'s "new"'"#, "title > 5"),
        ("title != 5 && nothing != 5", "nothing < 5"),
        (
            "title.starts_with('It') && title.contains('new')",
            "title.starts_with('new')",
        ),
        ("tags.contains('z') && 'a' in tags", "tags.contains('az')"),
        (
            "lines.any(quantity > 2 && price < @.quantity)",
            "lines.any(quantity > 2 && price == 5)",
        ),
        ("tags.any(@ > 'y')", "title.any(@ != 1)"),
        ("due == null && nothing == null", "on == null"),
        ("nothing.is_missing()", "due.is_missing()"),
    ] {
        assert_eq!(evaluate(holds, BUG), Ok(true), "{holds}");
        assert_eq!(evaluate(fails, BUG), Ok(false), "{fails}");
    }
}

#[test]
fn errors_report_their_column() {
    let error = |text: &str| text.parse::<Filter>().unwrap_err();
    assert_eq!(
        error("état == Open").to_string(),
        "expected a value (text needs quotes, another field `@.`) at column 9 of the filter, \
         before `Open`"
    );
    for (text, column) in [
        ("", 1),
        ("a = 1", 3),
        ("(a", 3),
        ("a b", 3),
        ("a == 'b", 6),
        ("a.b.size()", 5),
        ("a[1.5]", 2),
        ("a in [1 2]", 9),
    ] {
        assert_eq!(error(text).column, column, "{text}");
    }
    assert!(error(&"(".repeat(9_000)).to_string().contains("brackets"));
    assert!(error(&"!".repeat(9_000)).to_string().contains("brackets"));
}

#[test]
fn the_budget_ends_a_long_evaluation() {
    let document = format!("[{}0]", "0,".repeat(50_000));
    assert_eq!(evaluate("@.any(@ == 1)", &document), Ok(false));
    let many = vec!["@ == 1"; 100].join(" || ");
    assert!(
        evaluate(&format!("@.any({many})"), &document)
            .unwrap_err()
            .contains("too many steps")
    );
    let deepest = format!("{}on{}", "(off || on && ".repeat(32), ")".repeat(32));
    assert_eq!(evaluate(&deepest, BUG), Ok(true));
}

#[test]
fn a_field_has_no_order_with_the_whole_document() {
    let error = evaluate("n < @", BUG).unwrap_err();
    assert!(error.contains("the field `@`"), "{error}");
}

proptest! {
    #[test]
    fn no_text_panics(
        text in r#"(n|@|\.|\[|\]|\(|\)|!|&&|==|<|in| |1|-|e|'|"|\\|é|any|tags|,){0,12}"#,
    ) {
        if text.parse::<Filter>().is_ok() {
            // Binding may refuse what parses, such as `n < @`.
            let _ = evaluate(&text, BUG);
        }
    }

    #[test]
    fn integers_and_floats_compare_as_their_exact_values(
        whole in any::<i32>(),
        shift in 0..90_u32,
        off in -1..=1_i128,
    ) {
        // The float is exact, and its neighbours among the integers mostly have none.
        let float = Number::Float(f64::from(whole) * 2_f64.powi(shift.cast_signed()));
        let integer = Number::Signed((i128::from(whole) << shift) + off);
        prop_assert_eq!(integer.partial_cmp(&float), Some(off.cmp(&0)));
        prop_assert_eq!(float.partial_cmp(&integer), Some(0.cmp(&off)));
        let table = Table::new(vec![to_vec(&Value::from(integer)).unwrap()]);
        for (comparison, holds) in [(Comparison::Less, off < 0), (Comparison::Equal, off == 0)] {
            let filter =
                Filter::Field(Vec::new(), Test::Compare(comparison, Literal::Number(float)));
            prop_assert_eq!(table.matching::<Untyped>(filter).unwrap() == [0], holds);
        }
    }
}

#[test]
fn the_path_length_limit_includes_enclosing_paths() {
    let path = |segments| vec!["a"; segments].join(".");
    assert!(path(20).parse::<Filter>().is_ok());
    for long in [
        path(40),
        format!("{0}.any({0})", path(20)),
        "a".repeat(3_000),
    ] {
        assert_eq!(
            long.parse::<Filter>().unwrap_err().expected,
            "a shorter path"
        );
    }
}

#[test]
fn orders_parse_as_they_are_displayed() {
    let keys = ["-created", "lower(a.b[-1])", "-$id", r#"@["a,b"]"#];
    let orders = Order::parse_list(&keys.join(", ")).unwrap();
    assert_eq!(
        orders.iter().map(Order::to_string).collect::<Vec<_>>(),
        keys
    );
    assert_eq!(Order::parse_list("a desc").unwrap_err().column, 3);
}
