//! The values that an import asks about, and the losses that it announces.

use std::ops::ControlFlow;

use bonsaidb_transfer::import::{Csv, ExtendedJson, Import, JsonLines, Report, Unit};
use bonsaidb_transfer::internal::remote;
use serde_json::{Value, json};

use crate::support::{Note, all, collection, fails, from_csv, from_source, open, run, with};

collection!({
    struct Free(Value);
});

#[test]
fn a_marker_of_null_is_asked_for() {
    let texts = |mut csv: Csv<&[u8]>| {
        from_source::<Note>(&mut csv)
            .map(|notes| notes.into_iter().map(|note| note.text).collect::<Value>())
    };
    let csv = || Csv::new("", &b"text,number\n\"NULL\",1\nNULL,2\n,3"[..]).unwrap();
    fails(
        texts(csv()),
        "line 3: column `text` has \"NULL\": if that means NULL, set `null`",
    );
    assert_eq!(
        texts(csv().null("NULL")).unwrap(),
        json!(["NULL", null, ""])
    );
    assert_eq!(
        texts(csv().null("")).unwrap(),
        json!(["NULL", "NULL", null])
    );

    let tsv = || Csv::with_format("", &b"text\tnumber\na\\nb\t1\n\\N\t2"[..], b'\t', &[]).unwrap();
    fails(texts(tsv().null(r"\N")), "`escapes`");
    let merging = Csv::with_format("", &b"id\ttext\n1\t\"a\n2\t27\""[..], b'\t', &[]);
    fails(texts(merging.unwrap()), "`escapes`");
    fails(texts(tsv().escapes(false)), "line 3: column `text`");
    assert_eq!(texts(tsv().escapes(true)).unwrap(), json!(["a\nb", null]));
}

#[test]
fn a_free_form_column_has_one_kind() {
    assert_eq!(
        json!(from_csv::<Free>("price,zip\n19.99,12\n20.00,007").unwrap()),
        json!([{"price": 19.99, "zip": "12"}, {"price": 20.0, "zip": "007"}])
    );
    let late = format!("zip\n{}007", "12\n".repeat(1_000));
    fails(
        from_csv::<Free>(&late),
        "line 1002: column `zip` has \"007\"",
    );
    let rows = with::<Free>(
        &Import::new().text("zip"),
        &mut Csv::new("", late.as_bytes()).unwrap(),
    );
    assert!(rows.unwrap().iter().all(|row| row.0["zip"].is_string()));
}

#[test]
fn a_loss_is_announced_before_its_row_is_written() {
    collection!({
        struct Priced {
            price: Value,
        }
    });
    for line in [
        r#"{"price": {"$numberDecimal": "1.5"}}"#,
        r#"{"price": 1, "extra": 2}"#,
    ] {
        let (db, source) = (open::<Priced>(), || ExtendedJson::new("", line.as_bytes()));
        let mut cancel = |report: &Report| {
            assert_eq!(report.ignored.len() + report.warnings.len(), 1);
            ControlFlow::Break(())
        };
        let server = |call: Vec<u8>| remote::serve(&db, "rows", &call);
        fails(
            Import::new().run_with_progress(&mut source(), &db, "rows", cancel),
            "cancelled",
        );
        fails(
            Import::new().run_remote(&mut source(), &server, &mut cancel),
            "cancelled",
        );
        assert_eq!(all::<Priced>(&db), []);
        assert_eq!(
            Import::new()
                .run(&mut source(), &db, "rows")
                .unwrap()
                .stored,
            1
        );
    }
}

#[test]
fn a_field_called_error_is_no_placeholder() {
    collection!({
        struct Job {
            error: String,
        }
    });
    let line = || JsonLines::new("", &br#"{"id": 1, "error": "full"}"#[..]);
    assert_eq!(from_source::<Job>(&mut line()).unwrap()[0].error, "full");
    fails(from_source::<Note>(&mut line()), "placeholder");
}

#[test]
fn one_import_has_one_meaning_of_its_times() {
    let (db, csv) = (open::<Note>(), "number\n1");
    let utc = Import::new().resume().zone("UTC");
    run(&utc, &db, csv).unwrap();
    fails(
        run(&utc.clone().zone("Asia/Tokyo"), &db, csv),
        "another zone",
    );
    let all = utc.unit("*", Unit::Seconds);
    run(&all, &db, csv).unwrap();
    fails(
        run(&all.unit("typo", Unit::Nanoseconds), &db, csv),
        "either for all",
    );
}

#[test]
fn an_empty_input_and_a_misspelt_path_get_a_warning() {
    let warnings = |path, lines: &str| {
        let import = Import::new().ignore(path);
        json!(
            import
                .run(
                    &mut JsonLines::new("", lines.as_bytes()),
                    &open::<Note>(),
                    "rows"
                )
                .unwrap()
                .warnings
        )
    };
    let line = r#"{"id": 1, "text": "a"}"#;
    assert_eq!(
        [warnings("text", line), warnings("id", line)],
        [json!([]), json!([])]
    );
    assert!(warnings("txet", line).to_string().contains("`txet`"));
    assert_eq!(warnings("text", ""), json!(["the input has no rows"]));
}

#[test]
fn equal_decimals_are_one_key() {
    collection!({
        struct Rates {
            taxes: std::collections::BTreeMap<rust_decimal::Decimal, u8>,
        }
    });
    let import = |line: &str| from_source::<Rates>(&mut JsonLines::new("", line.as_bytes()));
    fails(
        import(r#"{"taxes": {"10": 5, "10.00": 6}}"#),
        "that key twice",
    );
    assert_eq!(
        import(r#"{"taxes": {"10": 5, "1.0": 6}}"#).unwrap()[0]
            .taxes
            .len(),
        2
    );
}

#[test]
fn keys_of_a_map_do_not_merge() {
    collection!({
        struct Year {
            months: std::collections::BTreeMap<u8, u8>,
        }
    });
    let import = |line: &str| from_source::<Year>(&mut JsonLines::new("", line.as_bytes()));
    fails(import(r#"{"months": {"1": 5, "01": 6}}"#), "that key twice");
    assert_eq!(
        import(r#"{"months": {"1": 5, "02": 6}}"#).unwrap()[0].months[&2],
        6
    );
}

#[test]
fn the_column_of_absent_fields_is_read() {
    let rows = from_csv::<Free>("a,b,_absent\n,,\"[\"\"a\"\"]\"").unwrap();
    assert_eq!(json!(rows), json!([{"b": null}]));
    fails(
        from_csv::<Free>("name,_absent\nAda,[\"Bob\"]"),
        "column `_absent`",
    );
    let mut csv = Csv::new("", &b"a,_absent\n,[\"a\"]"[..]).unwrap();
    assert_eq!(
        json!(with::<Free>(&Import::new().rename("a", "b"), &mut csv).unwrap()),
        json!([{}])
    );
    fails(
        from_csv::<Free>("name,_absent\nAda,ill"),
        "column `_absent`",
    );
}
