//! Exported tables as a person sees, queries and edits them.

use std::time::{Duration, SystemTime};

use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_transfer::export::{Export, TextFormat};
use bonsaidb_transfer::import::{Csv, Import};
use serde::{Deserialize, Serialize};

use super::support::{File, all, database, import};

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "writers", primary_key = String)]
struct Writer {
    #[natural_id]
    name: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "books")]
struct Book {
    title: String,
    #[references(Writer)]
    writer: Option<String>,
    in_print: bool,
    rating: f32,
    added: SystemTime,
    cover: Vec<u8>,
    tags: Vec<String>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "stock-levels", primary_key = (String, u32))]
struct Stock {
    copies: u32,
}

#[derive(Debug, Schema)]
#[schema(name = "library", collections = [Writer, Book, Stock])]
struct Library;

fn at(seconds: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)
}

fn blank() -> Book {
    Book {
        title: String::new(),
        writer: None,
        in_print: false,
        rating: 2.,
        added: at(0),
        cover: vec![],
        tags: vec![],
    }
}

fn library() -> Database {
    let library = database::<Library>();
    Writer {
        name: "Čapek".into(),
    }
    .push_into(&library)
    .unwrap();
    let play = Book {
        title: "R.U.R., a play".into(),
        writer: Some("Čapek".into()),
        in_print: true,
        rating: 4.5,
        added: at(1_700_000_000),
        cover: vec![0, 255],
        tags: vec!["robots".into()],
    };
    Book::push_all([play, blank()], &library).unwrap();
    Stock { copies: 3 }
        .insert_into(&("Brno".to_owned(), 1), &library)
        .unwrap();
    library
}

#[test]
fn fields_are_typed_columns() {
    let [typed, untyped] = File::both_exports(&library());
    let columns = "id INTEGER KEY, title TEXT, writer TEXT, in_print BOOLEAN, rating REAL, added \
                   DATETIME, cover BLOB, tags JSON TEXT";
    assert_eq!(typed.columns("books"), columns);
    assert_eq!(
        File::export(&database::<Library>()).columns("books"),
        columns
    );
    assert_eq!(
        untyped.columns("books"),
        columns.replace("BLOB", "JSON TEXT")
    );
    assert_eq!(typed.columns("writers"), "name TEXT KEY");
    assert_eq!(
        typed.query(r#"SELECT "from", "table" FROM pragma_foreign_key_list('books')"#),
        ["'writer','writers'"]
    );
    for file in [typed, untyped] {
        assert_eq!(
            file.columns("stock_levels"),
            "id_0 TEXT KEY, id_1 INTEGER KEY, copies INTEGER"
        );
        let query = "SELECT writer, rating, date(added), tags ->> 0, copies FROM books JOIN \
                     stock_levels ON id = id_1 WHERE in_print";
        assert_eq!(file.query(query), ["'Čapek',4.5,'2023-11-14','robots',3"]);
        assert_eq!(file.query("PRAGMA integrity_check"), ["'ok'"]);
        assert_eq!(file.query("PRAGMA foreign_key_check"), [""; 0]);
    }
}

#[test]
fn edits_come_back() {
    let file = File::export(&library());
    file.execute(
        "DELETE FROM books WHERE id = 1;
         UPDATE books SET title = 1984, in_print = TRUE, rating = 0.1, added = datetime(added, '+1 \
         day'), tags = json_insert(tags, '$[#]', 'new');
         INSERT INTO writers VALUES ('Homer');
         INSERT INTO books VALUES (NULL, '', 'Homer', 0, 2,
             datetime(60, 'unixepoch'), x'01', '[\n]');
         ALTER TABLE stock_levels DROP copies;
         ALTER TABLE stock_levels ADD copies INTEGER DEFAULT 9",
    );
    let copy = file.import::<Library>();
    let edited = Book {
        title: "1984".into(),
        in_print: true,
        rating: 0.1,
        added: at(86_400),
        tags: vec!["new".into()],
        ..blank()
    };
    let added = Book {
        writer: Some("Homer".into()),
        added: at(60),
        cover: vec![1],
        ..blank()
    };
    assert_eq!(all::<Book>(&copy), [(2, edited), (3, added)]);
    assert_eq!(
        all::<Stock>(&copy),
        [(("Brno".into(), 1), Stock { copies: 9 })]
    );
}

#[test]
fn a_bad_edit_is_named() {
    for (edit, expected) in [
        (
            "UPDATE books SET in_print = 2 WHERE id = 2",
            ["rowid 2", "in_print"],
        ),
        (
            "UPDATE books SET tags = '[1' WHERE id = 2",
            ["rowid 2", "tags"],
        ),
        (
            "UPDATE books SET title = CAST(x'ff' AS TEXT)",
            ["rowid 1", "title"],
        ),
        ("ALTER TABLE books RENAME id TO number", ["books", "`id`"]),
        (
            "ALTER TABLE books RENAME writer TO author",
            ["rowid 1", "`author`"],
        ),
        ("UPDATE _bonsaidb SET format = 2", ["out.db", "newer"]),
    ] {
        let file = File::export(&library());
        file.execute(edit);
        let error = import::<Library>(&file.path).unwrap_err();
        assert!(
            expected.iter().all(|part| error.contains(part)),
            "{edit}: {error}"
        );
    }
}

#[test]
fn csv_has_the_same_columns_and_comes_back() {
    let (original, copy, folder) = (
        library(),
        database::<Library>(),
        tempfile::tempdir().unwrap(),
    );
    let exported = Export::new(&original)
        .unwrap()
        .write_folder(TextFormat::Csv, &folder)
        .unwrap();
    assert_eq!(
        std::fs::read_to_string(folder.path().join("books.csv"))
            .unwrap()
            .split("\r\n")
            .collect::<Vec<_>>(),
        [
            "id,title,writer,in_print,rating,added,cover,tags",
            concat!(
                r#"1,"R.U.R., a play",Čapek,true,4.5,"#,
                r#"2023-11-14T22:13:20.000000000Z,00ff,"[""robots""]""#
            ),
            r#"2,"",,false,2.0,1970-01-01T00:00:00.000000000Z,"",[]"#,
            "",
        ]
    );
    for file in exported.iter().rev() {
        let mut rows = Csv::new(
            &file.name,
            std::fs::File::open(folder.path().join(&file.name)).unwrap(),
        )
        .unwrap();
        Import::new()
            .run(&mut rows, &copy, &file.collection)
            .unwrap();
    }
    assert_eq!(
        (all::<Book>(&copy), all::<Stock>(&copy)),
        (all::<Book>(&original), all::<Stock>(&original))
    );
}

#[test]
fn csv_quotes_the_text_among_numbers() {
    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "settings")]
    struct Setting {
        value: serde_json::Value,
    }

    let (original, copy, mut csv) = (database::<Setting>(), database::<Setting>(), Vec::new());
    Setting::push_all(
        ["dark".into(), "42".into(), 42.into()].map(|value| Setting { value }),
        &original,
    )
    .unwrap();
    Export::new(&original)
        .unwrap()
        .write_stream(TextFormat::Csv, &mut csv)
        .unwrap();
    assert_eq!(
        csv,
        b"id,value\r\n1,\"\"\"dark\"\"\"\r\n2,\"\"\"42\"\"\"\r\n3,42\r\n"
    );
    Import::new()
        .run(&mut Csv::new("input", &csv[..]).unwrap(), &copy, "settings")
        .unwrap();
    assert_eq!(all::<Setting>(&copy), all::<Setting>(&original));
}

#[test]
fn an_edit_may_use_the_times_of_sqlite() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "loans")]
    struct Loan {
        due: jiff::Timestamp,
    }

    let loans = database::<Loan>();
    Loan {
        due: jiff::Timestamp::UNIX_EPOCH,
    }
    .push_into(&loans)
    .unwrap();
    let file = File::export(&loans);
    file.execute("UPDATE loans SET due = datetime(due, '+1 minute')");
    assert_eq!(all::<Loan>(&file.import::<Loan>())[0].1.due.as_second(), 60);
}

#[test]
fn times_sort_in_sqlite() {
    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "events")]
    struct Event {
        system: SystemTime,
        jiff: jiff::Timestamp,
    }

    let event = |millis| {
        let system = SystemTime::UNIX_EPOCH + Duration::from_millis(millis);
        Event {
            system,
            jiff: system.try_into().unwrap(),
        }
    };
    let events = database::<Event>();
    Event::push_all([5_000, 5_500, 5_550].map(event), &events).unwrap();
    let file = File::export(&events);
    for column in ["system", "jiff"] {
        assert_eq!(
            file.query(&format!("SELECT id FROM events ORDER BY {column}")),
            ["1", "2", "3"]
        );
    }
    assert_eq!(all::<Event>(&file.import::<Event>()), all::<Event>(&events));
}
