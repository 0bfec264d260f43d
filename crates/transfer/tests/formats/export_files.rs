//! An export is one snapshot, replaces no file unasked, and leaves no incomplete file under the name of a complete one.

use std::fs;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU8, Ordering};

use bonsaidb_core::Result;
use bonsaidb_core::connection::{Connection, HasSchema, StorageConnection};
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_core::schema::{Collection, Schema, Schematic, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_transfer::export::{Dump, Export, ExportError, TextFormat};
use serde::{Deserialize, Serialize};

use super::support::{File, database};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "../credits")]
struct Credit(u32);

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "debits")]
struct Debit(u32);

#[derive(Debug, Schema)]
#[schema(name = "ledger", collections = [Credit, Debit])]
struct Ledger;

fn book(ledger: &Database, count: usize) {
    Credit::push_all(vec![Credit(1); count], ledger).unwrap();
    Debit::push_all(vec![Debit(1); count], ledger).unwrap();
}

fn ledger() -> Database {
    let ledger = database::<Ledger>();
    book(&ledger, 600);
    ledger
}

fn listing(file: &File) -> Vec<String> {
    let mut names = fs::read_dir(&file.folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect::<Vec<_>>();
    names.sort();
    names
}

/// A ledger that gets an entry before each of its first scans.
struct Busy(Database, AtomicU8);

impl HasSchema for Busy {
    fn schematic(&self) -> &Schematic {
        self.0.schematic()
    }
}

impl Service for Busy {
    fn call(&self, request: Request) -> Result<Response> {
        self.0.call(request)
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        if self.1.fetch_add(1, Ordering::Relaxed) < 2 {
            book(&self.0, 1);
        }
        self.0.scan(selection, page_bytes)
    }
}

#[test]
fn all_collections_come_from_one_snapshot() {
    let (busy, file) = (Busy(ledger(), AtomicU8::new(0)), File::new());
    let export = Export::new(&busy).unwrap().on_progress(|_| {
        book(&busy.0, 1);
        ControlFlow::Continue(())
    });
    assert!(export.is_one_snapshot());
    export.write_sqlite(&file.path).unwrap();
    assert_eq!(
        file.query("SELECT count(*) FROM ___credits UNION ALL SELECT count(*) FROM debits"),
        ["602", "602"]
    );
}

#[test]
fn shards_are_exported_with_a_snapshot_each() {
    let sharded = database::<Debit>()
        .storage()
        .create_sharded_database::<Debit>("sharded", 2, false)
        .unwrap();
    for id in 0..9 {
        Debit(1).insert_into(&id, &sharded).unwrap();
    }
    let export = Export::new(&sharded).unwrap();
    assert!(!export.is_one_snapshot());
    assert_eq!(
        export
            .write_stream(TextFormat::JsonLines, Vec::new())
            .unwrap()
            .documents,
        9
    );
}

#[test]
fn a_file_is_replaced_only_on_request() {
    let (ledger, file) = (ledger(), File::new());
    let export = || Export::new(&ledger).unwrap();
    let racing = export().on_progress(|_| {
        fs::write(&file.path, "mine").unwrap();
        ControlFlow::Continue(())
    });
    for export in [racing, export()] {
        assert!(matches!(
            export.write_sqlite(&file.path),
            Err(ExportError::Exists(_))
        ));
    }
    let cancelled = export().overwrite(true).on_progress(|now| {
        if now.written > 0 {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    });
    assert!(matches!(
        cancelled.write_sqlite(&file.path),
        Err(ExportError::Cancelled)
    ));
    assert_eq!(fs::read(&file.path).unwrap(), b"mine");
    export().overwrite(true).write_sqlite(&file.path).unwrap();
    assert_eq!(file.query("SELECT sum(_doc) FROM debits"), ["600"]);

    for name in ["debits.csv", "out.db-wal"] {
        fs::write(file.folder.path().join(name), "mine").unwrap();
    }
    assert!(matches!(
        export().write_folder(TextFormat::Csv, &file.folder),
        Err(ExportError::Exists(_))
    ));
    assert!(
        export()
            .overwrite(true)
            .write_sqlite(&file.path)
            .unwrap_err()
            .to_string()
            .contains("out.db-wal")
    );
    assert_eq!(listing(&file), ["debits.csv", "out.db", "out.db-wal"]);
}

#[test]
fn a_truncated_dump_leaves_no_file() {
    let (dump, file) = (
        Dump::new(&ledger(), &[])
            .unwrap()
            .flat_map(Result::unwrap)
            .collect::<Vec<_>>(),
        File::new(),
    );
    let write = |dump: &[u8]| {
        Export::from_dump(dump.chunks(77).map(|chunk| Ok(chunk.to_vec())))
            .unwrap()
            .write_sqlite(&file.path)
    };
    write(dump.strip_suffix(b"{\"end\":\"debits\"}\n").unwrap()).unwrap_err();
    assert_eq!(listing(&file), [""; 0]);
    assert_eq!(write(&dump).unwrap()[1].documents, 600);
}

#[test]
fn unreadable_documents_are_named_and_mark_their_file() {
    let (ledger, mut file) = (ledger(), File::new());
    ledger
        .collection::<Credit>()
        .push_bytes(b"damaged".to_vec())
        .unwrap();
    let export = || Export::new(&ledger).unwrap();
    for written in [
        export().write_sqlite(&file.path),
        export().write_folder(TextFormat::JsonLines, &file.folder),
    ] {
        assert!(matches!(
            written,
            Err(ExportError::Unreadable { count: 1, first })
                if first[0].starts_with("../credits 601: ")
        ));
    }
    assert_eq!(
        listing(&file),
        ["_._credits.jsonl.part", "debits.jsonl", "out.db.part"]
    );
    file.path.set_extension("db.part");
    assert_eq!(file.query("SELECT count(*) FROM ___credits"), ["600"]);
}

#[test]
fn an_older_program_omits_no_collection_unasked() {
    #[derive(Debug, Schema)]
    #[schema(name = "ledger", collections = [Credit])]
    struct Older;

    let folder = tempfile::tempdir().unwrap();
    book(
        &Database::open::<Ledger>(StorageConfiguration::new(&folder)).unwrap(),
        1,
    );
    let older = Database::open::<Older>(StorageConfiguration::new(&folder)).unwrap();
    assert!(
        Export::new(&older)
            .unwrap_err()
            .to_string()
            .contains("`debits`")
    );
    assert!(Export::of_collections(&older, &[Credit::collection_name()]).is_ok());
}
