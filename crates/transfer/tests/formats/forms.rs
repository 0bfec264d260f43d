//! The guide's table of forms, crossed with every source and every position of a value.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use bonsaidb_core::schema::Collection;
use bonsaidb_local::Database;
use bonsaidb_transfer::import::{
    Csv, Existing, ExtendedJson, Import, JsonLines, Source, SqliteFile, Unit,
};
use jiff::civil::{Date, DateTime, Time, date, time};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use super::support::{File, all, database, fixture};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Status {
    Open,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Positions<T> {
    plain: T,
    list: Vec<T>,
    tagged: Tagged<T>,
    #[serde(flatten)]
    flat: Option<Flat<T>>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Tagged<T> {
    One { value: T },
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Flat<T> {
    flat_value: T,
}

/// Returns the examples of each row, by its field.
fn table() -> BTreeMap<String, Vec<String>> {
    let guide =
        std::fs::read_to_string(fixture("../../../../docs/guide/import-and-export.md")).unwrap();
    let rows = guide
        .lines()
        .skip_while(|line| *line != "| field | forms |")
        .skip(2);
    let rows = rows.map_while(|row| row.strip_prefix("| ")?.split_once(" | "));
    let examples = |forms: &str| {
        forms
            .split('`')
            .skip(1)
            .step_by(2)
            .map(String::from)
            .collect()
    };
    rows.map(|(field, forms)| (field.replace('`', ""), examples(forms)))
        .collect()
}

/// Imports a row with a form in each position from each source, and calls `check` after each.
fn cross(form: &str, is_id: bool, db: &Database, check: &dyn Fn(&str)) {
    // A source with types may have it as text, or as the value that it spells.
    for value in [Some(json!(form)), serde_json::from_str(form).ok()]
        .into_iter()
        .flatten()
    {
        let row = json!({
            "id": if is_id { value.clone() } else { json!(1) },
            "plain": value, "list": [value], "tagged": {"kind": "One", "value": value},
            "flatValue": value,
        });
        let (line, row) = (row.to_string(), row.as_object().unwrap());
        let names = row.keys().cloned().collect::<Vec<_>>().join(",");
        let cells = |quote: &str| {
            let cells = row.values().map(|value| {
                let text = value
                    .as_str()
                    .map_or_else(|| value.to_string(), String::from);
                match value {
                    Value::Number(_) | Value::Bool(_) => text,
                    _ => format!("{quote}{}{quote}", text.replace(quote, &quote.repeat(2))),
                }
            });
            cells.collect::<Vec<_>>().join(",")
        };
        let (csv, file) = (format!("{names}\n{}", cells("\"")), File::new());
        file.execute(&format!(
            "CREATE TABLE rows ({names}); INSERT INTO rows VALUES ({})",
            cells("'")
        ));
        let sources: [&mut dyn Source; 4] = [
            &mut Csv::new("CSV", csv.as_bytes()).unwrap(),
            &mut JsonLines::new("JSON", line.as_bytes()),
            &mut ExtendedJson::new("MongoDB", line.as_bytes()),
            &mut SqliteFile::open(&file.path).unwrap().table("rows").unwrap(),
        ];
        let import = Import::new()
            .zone("Europe/Oslo")
            .unit("*", Unit::Milliseconds)
            .existing(Existing::Replace);
        for source in sources {
            let case = format!("{value} from {}", source.describe().name);
            let report = import.run(source, db, "rows").expect(&case);
            assert_eq!((report.stored, report.ignored.len()), (1, 0), "{case}");
            check(&case);
        }
    }
}

#[test]
fn each_form_has_one_value_in_each_source_and_position() {
    let mut table = table();
    macro_rules! check {
        ($row:literal, $type:ty, $value:expr) => {
            check!($row, $type, $value, $type, $value, true)
        };
        ($row:literal, $type:ty, $value:expr, no id) => {
            check!($row, $type, $value, u8, 1, false)
        };
        ($row:literal, $type:ty, $value:expr, $key:ty, $id:expr, $is_id:literal) => {{
            #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "rows", primary_key = $key)]
            struct Row(Positions<$type>);
            let db = database::<Row>();
            let positions = Positions {
                plain: $value,
                list: vec![$value],
                tagged: Tagged::One { value: $value },
                flat: Some(Flat { flat_value: $value }),
            };
            let expected = [($id, Row(positions))];
            for form in table.remove($row).unwrap() {
                cross(&form, $is_id, &db, &|case| {
                    assert_eq!(all::<Row>(&db), expected, "{case}");
                });
            }
        }};
    }
    check!("String", String, "007".to_owned());
    check!("integers", u16, 1200);
    check!("floats", f64, 0.5, no id);
    check!("Decimal", Decimal, Decimal::new(125, 1));
    check!("bool", bool, true);
    check!(
        "Uuid",
        Uuid,
        Uuid::from_u128(0x67e5_5044_10b1_426f_9247_bb68_0e5f_e0c8)
    );
    check!("Vec<u8> and other bytes", Vec<u8>, vec![1, 0xab]);
    let instant = SystemTime::UNIX_EPOCH + Duration::from_secs(1_931_743_860);
    check!("SystemTime and other instants", SystemTime, instant);
    check!(
        "times without a zone",
        DateTime,
        date(2031, 3, 20).at(4, 31, 0, 0)
    );
    check!("dates", Date, date(2031, 3, 20));
    check!("times of day", Time, time(4, 31, 0, 0));
    check!("Duration", Duration, Duration::from_secs(95_400));
    check!("lists", Vec<String>, vec!["a".into(), "b c".into()], no id);
    check!("maps and structs", BTreeMap<char, u8>, [('a', 1)].into(), no id);
    check!("enums", Status, Status::Open, no id);
    assert!(table.is_empty(), "{table:?}");
}
