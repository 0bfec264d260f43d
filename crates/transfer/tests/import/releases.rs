//! Files that another release of the program has exported.

use bonsaidb_core::schema::{Collection, Schema};
use bonsaidb_core::transaction::Steps;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_transfer::export::{Export, TextFormat};
use bonsaidb_transfer::import::{Import, JsonLines};
use serde::{Deserialize, Serialize};

use crate::support::{Note, all, collection, fails, from_csv, open, run, with};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "rows", previous = [Note])]
struct Cents {
    text: Option<String>,
    number: i64,
}

impl From<Note> for Cents {
    fn from(Note { text, number }: Note) -> Self {
        Self {
            text,
            number: 100 * number.unwrap_or(0),
        }
    }
}

#[test]
fn csv_does_not_pass_for_another_version() {
    let (db, mut csv) = (open::<Cents>(), Vec::new());
    let report = run(&Import::new(), &db, "number\n5").unwrap();
    assert!(report.warnings.first().unwrap().contains("as version 2"));
    Export::new(&db)
        .unwrap()
        .write_stream(TextFormat::Csv, &mut csv)
        .unwrap();
    assert!(
        run(&Import::new(), &open::<Cents>(), &csv)
            .unwrap()
            .warnings
            .is_empty()
    );
    fails(from_csv::<Note>(&csv), "column `_version`");
    fails(
        from_csv::<Cents>("number,_version\n5,1"),
        "the type has version 2",
    );
}

#[test]
fn a_field_is_left_out_of_an_older_version() {
    let line = br#"{"id": 1, "rev": "0-0", "doc": {"text": [7], "number": 5}, "version": 1}"#;
    let rows = with::<Cents>(
        &Import::new().ignore("text"),
        &mut JsonLines::new("", &line[..]),
    )
    .unwrap();
    assert_eq!((rows[0].text.as_deref(), rows[0].number), (None, 500));
}

#[test]
fn a_table_may_have_both_names_of_a_field() {
    collection!({
        struct Renamed {
            #[serde(alias = "name")]
            title: String,
        }
    });
    let rows = from_csv::<Renamed>("name,title\na,\n,b\n,").unwrap();
    assert!(rows.iter().map(|row| &row.title).eq(["a", "b", ""]));
    fails(from_csv::<Renamed>("name,title\na,b"), "duplicate field");
}

#[test]
fn a_warning_says_how_a_step_reaches_older_rows() {
    #[derive(Debug, Schema)]
    #[schema(name = "notes", collections = [Note], steps = steps)]
    struct Notes;

    fn steps(steps: &mut Steps) {
        steps.each::<Note>("add-texts", |note, _| {
            note.contents.text = Some("new".to_owned());
            Ok(())
        });
    }

    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = Database::open::<Notes>(configuration().defer_steps()).unwrap();
    let report = run(&Import::new(), &db, "number\n1").unwrap();
    assert!(report.warnings.first().unwrap().contains("`add-texts`"));
    drop(db);
    assert!(
        all::<Note>(&Database::open::<Notes>(configuration()).unwrap())[0]
            .text
            .is_some()
    );
}

#[test]
fn a_field_may_have_the_name_of_the_version() {
    collection!({
        #[collection(previous = [Note])]
        struct Counted {
            #[serde(rename = "_version")]
            count: u8,
        }
    });
    impl From<Note> for Counted {
        fn from(_: Note) -> Self {
            Self { count: 0 }
        }
    }
    assert_eq!(
        from_csv::<Counted>("_version,_version_2\n7,2").unwrap()[0].count,
        7
    );
}
