//! Imports of SQLite files that other programs have written.

use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_transfer::import::{Import, SqliteFile, Unit};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::support::{File, all, database, fixture, import};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "books")]
struct Book {
    title: String,
    #[references(Writer)]
    writer: Option<String>,
    in_print: bool,
    price: Decimal,
    added: jiff::Timestamp,
    cover: Option<Vec<u8>>,
    tags: Vec<String>,
    letters: u8,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "writers", primary_key = String)]
struct Writer {
    born: Option<jiff::civil::Date>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(authority = "shop", name = "stock-levels", primary_key = (String, u64))]
struct Stock {
    #[references(Book)]
    book: u64,
    copies: u32,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "cards", primary_key = Uuid)]
struct Card {
    holder: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "visits")]
struct Visit {
    rowid: String,
}

#[derive(Debug, Schema)]
#[schema(name = "library", collections = [Book, Writer, Stock, Card, Visit])]
struct Library;

fn in_utc() -> Import {
    Import::new().zone("UTC").unit("Added", Unit::JulianDays)
}

#[test]
fn tables_of_sqlite3_keep_their_ids_and_values() {
    let (file, library) = (
        SqliteFile::open(fixture("library.db")).unwrap(),
        database::<Library>(),
    );
    assert_eq!(
        file.import(&in_utc(), &library).unwrap().left_out,
        ["search"]
    );
    let books = all::<Book>(&library).into_iter().map(
        |(
            id,
            Book {
                title,
                writer,
                in_print,
                price,
                added,
                cover,
                tags,
                letters,
            },
        )| {
            format!(
                "{id} {title} {writer:?} {in_print} {price} {added} {cover:?} {tags:?} {letters}"
            )
        },
    );
    assert_eq!(
        books.collect::<Vec<_>>(),
        [
            concat!(
                r#"3 R.U.R. Some("Čapek") true 12.5 2023-11-14T22:13:20Z "#,
                r#"Some([0, 255]) ["play", "robots"] 6"#
            ),
            r#"7 Iliad Some("Homer") false 8 2023-11-14T22:13:20Z Some([]) [] 5"#,
            "9 1984 None true 0.1 2023-11-14T22:13:20Z None [] 4",
        ]
    );
    assert_eq!(
        all::<Writer>(&library)[1],
        (
            "Čapek".into(),
            Writer {
                born: Some(jiff::civil::date(1890, 1, 9))
            }
        )
    );
    assert_eq!(
        all::<Stock>(&library)[0],
        (("Athens".into(), 7), Stock { book: 7, copies: 5 })
    );
    assert_eq!(
        all::<Card>(&library)[0].0.to_string(),
        "67e55044-10b1-426f-9247-bb680e5fe0c8"
    );

    // A view has no ids.
    Import::new()
        .run(&mut file.table("TITLES").unwrap(), &library, "visits")
        .unwrap();
    let visits = all::<Visit>(&library)
        .into_iter()
        .map(|(id, visit)| format!("{id} {}", visit.rowid));
    assert_eq!(
        visits.collect::<Vec<_>>(),
        ["5 first", "8 second", "9 R.U.R.", "10 Iliad", "11 1984"]
    );
}

#[test]
fn an_import_continues_after_a_bad_row_is_mended() {
    let (file, library) = (File::new(), database::<Library>());
    std::fs::copy(fixture("library.db"), &file.path).unwrap();
    let run = |options| {
        SqliteFile::open(&file.path)
            .unwrap()
            .import(&options, &library)
    };
    file.execute("UPDATE Books SET Added = 'soon' WHERE BookId = 7");
    let error = run(in_utc()).unwrap_err().to_string();
    assert!(
        error.starts_with("table `Books`: rowid 7: column `Added`") && error.contains("3 tables"),
        "{error}"
    );
    file.execute("UPDATE Books SET Added = date() WHERE BookId = 7");
    let stored = run(in_utc().resume())
        .unwrap()
        .imported
        .into_iter()
        .map(|(_, report)| report.stored);
    assert_eq!(stored.collect::<Vec<_>>(), [0, 0, 0, 3, 2]);
}

#[test]
fn a_file_in_use_is_read_from_one_snapshot() {
    let (file, visits) = (File::new(), database::<Visit>());
    file.execute(
        "PRAGMA journal_mode = WAL; CREATE TABLE visits (rowid, id); INSERT INTO visits VALUES \
         ('early', 4)",
    );
    let opened = SqliteFile::open(&file.path).unwrap();
    file.execute("INSERT INTO visits VALUES ('late', 6)");
    drop(opened.import(&Import::new(), &visits).unwrap());
    assert_eq!(
        all::<Visit>(&visits),
        [(
            4,
            Visit {
                rowid: "early".into()
            }
        )]
    );
}

#[test]
fn unusable_files_are_refused() {
    let missing = File::new();
    for (path, expected) in [
        (&missing.path, "unable to open"),
        (&fixture("make.sh"), "not a database"),
        (&fixture("library.db"), "no table (`Books`, "),
    ] {
        let error = import::<Extent>(path).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    assert!(!missing.path.exists());
}

/// The second column of its key holds both integers and text.
#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "extent", primary_key = (String, String))]
struct Extent {
    name: String,
    description: String,
    south_lat: Option<f64>,
    north_lat: Option<f64>,
    west_lon: Option<f64>,
    east_lon: Option<f64>,
    deprecated: bool,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "alias-name")]
struct Alias {
    table_name: String,
    auth_name: String,
    code: serde_json::Value,
    alt_name: String,
    source: Option<String>,
}

#[derive(Debug, Schema)]
#[schema(name = "proj", collections = [Extent, Alias])]
struct Proj;

#[test]
#[ignore = "needs proj.db of Debian's proj-data, at the path in BONSAIDB_PROJ_DB"]
fn the_database_of_proj_goes_in_and_out_unchanged() {
    let original = File::new();
    std::fs::copy(
        std::env::var_os("BONSAIDB_PROJ_DB").expect("BONSAIDB_PROJ_DB"),
        &original.path,
    )
    .unwrap();
    let proj = original.import::<Proj>();
    assert_eq!(
        Extent::get(&("EPSG".to_owned(), "1262".to_owned()), &proj)
            .unwrap()
            .unwrap()
            .contents
            .name,
        "World"
    );
    let extents = |key| {
        format!(
            "SELECT {key}, name, description, south_lat, north_lat, west_lon, east_lon, \
             deprecated FROM extent ORDER BY 1, 2"
        )
    };
    let aliases = |code| {
        format!("SELECT rowid, table_name, auth_name, {code}, alt_name, source FROM alias_name")
    };
    for exported in File::both_exports(&proj) {
        assert!(
            exported.query(&extents("id_0, id_1"))
                == original.query(&extents("auth_name, code || ''"))
        );
        assert!(exported.query(&aliases("code ->> '$'")) == original.query(&aliases("code")));
        let copy = exported.import::<Proj>();
        assert!(
            all::<Extent>(&copy) == all::<Extent>(&proj)
                && all::<Alias>(&copy) == all::<Alias>(&proj)
        );
    }
}

#[test]
fn a_small_file_cannot_generate_a_huge_row() {
    let columns =
        |bytes| format!("id, rowid AS (hex(zeroblob({bytes}))), more AS (hex(zeroblob({bytes})))");
    for bytes in [5_000_000, 400_000] {
        let file = File::new();
        file.execute(&format!(
            "CREATE TABLE visits ({}); INSERT INTO visits VALUES (1)",
            columns(bytes)
        ));
        let error = import::<Visit>(&file.path).unwrap_err();
        assert!(error.contains("too big"), "{error}");
    }
}

#[test]
fn a_column_of_json_has_scalars_too() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "settings")]
    struct Setting {
        value: serde_json::Value,
        raw: String,
        word: serde_json::Value,
        code: serde_json::Value,
    }

    let file = File::new();
    file.execute(
        r#"CREATE TABLE settings (value TEXT, raw TEXT AS (value), word TEXT, code TEXT);
        INSERT INTO settings VALUES ('true', 'true', '1'), ('null', 'no', '2'),
            ('"dark"', '1', '3'), ('1.50', '', '4')"#,
    );
    let settings = all::<Setting>(&file.import::<Setting>())
        .into_iter()
        .map(|(_, one)| format!("{} {} {} {}", one.value, one.raw, one.word, one.code));
    assert_eq!(
        settings.collect::<Vec<_>>(),
        [
            r#"true true "true" "1""#,
            r#"null null "no" "2""#,
            r#""dark" "dark" "1" "3""#,
            r#"1.5 1.50 "" "4""#
        ]
    );
}

#[test]
fn jsonb_is_decoded_and_other_blobs_are_not() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct Note {
        any: serde_json::Value,
        text: String,
        list: Vec<String>,
        bytes: Vec<u8>,
    }

    let file = File::new();
    file.execute(
        r#"CREATE TABLE notes (any JSONB, text JSONB, list BLOB, bytes BLOB);
        INSERT INTO notes VALUES (jsonb('"a"'), jsonb('{"a":1}'), jsonb('["b"]'), x'00')"#,
    );
    assert_eq!(
        serde_json::json!(all::<Note>(&file.import::<Note>())[0].1),
        serde_json::json!({"any": "a", "text": r#"{"a":1}"#, "list": ["b"], "bytes": [0]})
    );
}

#[test]
fn the_parts_of_an_id_go_by_name() {
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, bonsaidb_core::key::Key)]
    struct MemberId {
        user_id: u8,
        group_id: u8,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "members", primary_key = MemberId)]
    struct Member {}

    let user = |columns, values| {
        let file = File::new();
        file.execute(&format!(
            "CREATE TABLE members ({columns}, PRIMARY KEY ({columns}));
            INSERT INTO members VALUES ({values})"
        ));
        import::<Member>(&file.path).map(|members| all::<Member>(&members)[0].0.user_id)
    };
    for columns in ["group_id, user_id", "GroupID, person", "team, user"] {
        assert_eq!(user(columns, "1, 200"), Ok(200), "{columns}");
    }
    assert_eq!(user("a, b", "1, 200"), Ok(1));
    assert!(
        user("a, b", "NULL, NULL")
            .unwrap_err()
            .contains("`a` is NULL")
    );
}

#[test]
fn a_missing_collation_is_named() {
    let file = File::new();
    file.execute(
        "CREATE TABLE visits (id TEXT COLLATE nocase PRIMARY KEY) WITHOUT ROWID;
        PRAGMA writable_schema = ON;
        UPDATE sqlite_schema SET sql = replace(sql, 'nocase', 'unicase')",
    );
    let error = import::<Visit>(&file.path).unwrap_err();
    assert!(error.contains("the collation `unicase`"), "{error}");
}
