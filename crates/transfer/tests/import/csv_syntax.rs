//! The splitting of CSV and JSON into rows: files of real tools, line ends, quotes, and malformed input.

use std::time::{Duration, SystemTime};

use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_transfer::import::{Csv, Import, JsonLines, Source};
use bonsaidb_transfer::{Cell, Result};
use proptest::collection::vec;
use proptest::proptest;
use serde::{Deserialize, Serialize};

use crate::support::{Note, collection, fails, from_csv, from_source, open, run};

/// Returns the number and the text of each row.
fn rows(source: &mut dyn Source) -> Result<Vec<(u64, Vec<String>)>> {
    let text = |cell: &Cell<'_>| match *cell {
        Cell::Text(text) | Cell::Untyped(text) | Cell::Json(text) => text.to_owned(),
        _ => panic!("{cell:?}"),
    };
    let mut rows = Vec::new();
    source.read(&mut |row| {
        rows.push((row.number, row.cells.iter().map(text).collect()));
        Ok(())
    })?;
    Ok(rows)
}

fn note(text: Option<&str>, number: Option<i64>) -> Note {
    Note {
        text: text.map(str::to_owned),
        number,
    }
}

#[test]
fn a_file_of_sqlite3_keeps_null_apart_from_empty_text() {
    let expected = [
        note(None, None),
        note(Some(""), Some(0)),
        note(Some("a \"b\", c\nd"), Some(-1)),
        note(Some("007"), Some(7)),
        note(Some(" 盆栽 "), Some(i64::MAX)),
    ];
    assert_eq!(
        from_csv::<Note>(include_bytes!("fixtures/sqlite3.csv")).unwrap(),
        expected
    );
}

#[test]
fn a_file_of_mongoexport_keeps_ids_and_nested_fields() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Address {
        city: String,
        zip: u32,
    }
    collection!(key = String; {
        struct Person {
            joined: SystemTime,
            active: bool,
            tags: Vec<String>,
            boss: Option<String>,
            address: Option<Address>
        }
    });
    let db = open::<Person>();
    run(
        &Import::new(),
        &db,
        include_bytes!("fixtures/mongoexport.csv"),
    )
    .unwrap();
    let get = |id: &str| Person::get(id, &db).unwrap().unwrap().contents;
    let second = get("65a1b2c3d4e5f60718293a4c");
    assert_eq!((second.address, second.active), (None, false));
    let first = Person {
        joined: SystemTime::UNIX_EPOCH + Duration::from_millis(1_700_000_000_500),
        active: true,
        tags: vec!["a".into(), "b".into()],
        boss: None,
        address: Some(Address {
            city: "Brno".into(),
            zip: 60_200,
        }),
    };
    assert_eq!(get(&second.boss.unwrap()), first);
}

#[test]
fn malformed_records_are_named() {
    for (csv, expected) in [
        (&b"a,1\nb\n"[..], "line 3: expected 2 cells, found 1"),
        (b"a,1,\n", "line 2: expected 2 cells, found 3"),
        (
            b"a,1\nb,\"2\nc,3\n",
            "line 3: column `number` has \"2\\nc,3\\n\": its quote is not closed",
        ),
        (b"\"a,1\n\"b\",2\n", "line 2: column `text`"),
        (b"\"a\"b,1\n", "is not doubled"),
        (
            b"a,1\r\n\r\nK\xf6ln,2\r\n",
            "line 4: column `text` has \"K\u{fffd}ln\": it is not UTF-8",
        ),
        (b"\xc3,\xb6\n", "it is not UTF-8"),
        (&[b','; 3_000], "more than 2000 cells"),
    ] {
        fails(from_csv::<Note>([b"text,number\n", csv].concat()), expected);
    }
    fails(from_csv::<Note>(b"\xff\xfet\0"), "UTF-16");
}

#[test]
fn a_blank_line_is_a_row_only_if_there_is_one_column() {
    let (one, null) = (note(None, Some(1)), note(None, None));
    assert_eq!(
        from_csv::<Note>("number\r\n\r\n1\r\n").unwrap(),
        [null, one.clone()]
    );
    assert_eq!(
        from_csv::<Note>("\u{feff}\"text\",number\n\n,1\n\n").unwrap(),
        [one]
    );
    assert_eq!(from_csv::<Note>("").unwrap(), []);
}

#[test]
fn the_caller_may_name_the_delimiter_and_the_columns() {
    let mut csv = Csv::with_format("", &b"1;a,5\" b"[..], b';', &["number", "text"]).unwrap();
    assert_eq!(
        from_source::<Note>(&mut csv).unwrap(),
        [note(Some("a,5\" b"), Some(1))]
    );
}

#[test]
fn each_element_of_an_array_is_a_row() {
    let input = " [ {\"a\":\n1.50} ,\n[1],2,3 ,\"],\",[],null,-4e2]\n";
    let rows = rows(&mut JsonLines::new("", input.as_bytes())).unwrap();
    let elements = rows.iter().map(|(_, cells)| &cells[0]).collect::<Vec<_>>();
    assert_eq!(
        elements,
        [
            "{\"a\":\n1.50}",
            "[1]",
            "2",
            "3",
            "\"],\"",
            "[]",
            "null",
            "-4e2"
        ]
    );
}

proptest! {
    #[test]
    fn written_records_read_back_with_their_lines(
        records in vec(vec("[aé ,\"\r\n]{0,6}|b{1020,1030}", 2), 0..30),
        end in "\n|\r\n|\r",
    ) {
        let (mut csv, mut line, mut expected) = ("a,b".to_owned(), 2, Vec::new());
        for record in records {
            let quoted = |cell: &String| if cell.contains([',', '"', '\r', '\n']) {
                format!("\"{}\"", cell.replace('"', "\"\""))
            } else {
                cell.clone()
            };
            let text = record.iter().map(quoted).collect::<Vec<_>>().join(",");
            expected.push((line, record));
            line += text.split('\n').count() as u64;
            csv = csv + &end + &text;
        }
        assert_eq!(rows(&mut Csv::new("", csv.as_bytes()).unwrap()).unwrap(), expected);
    }

    #[test]
    fn no_text_panics(csv in "[aé\u{feff},\"\r\n]{0,12}") {
        let _ = Csv::new("", csv.as_bytes()).and_then(|mut csv| rows(&mut csv));
    }
}

#[test]
fn another_delimiter_is_suggested() {
    fails(from_csv::<Note>("text;number\na;1,5"), "`delimiter`");
}
