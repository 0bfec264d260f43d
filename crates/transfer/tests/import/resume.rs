//! Resuming: after any interruption, each row is stored exactly once.

use std::ops::{ControlFlow, Range};

use bonsaidb_core as core;
use bonsaidb_core::connection::{HasSchema, StorageConnection};
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};
use bonsaidb_core::schema::{Collection, Schema, Schematic};
use bonsaidb_core::transaction::Steps;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_transfer::Result;
use bonsaidb_transfer::import::{Csv, Existing, Import, Report};
use bonsaidb_transfer::internal::remote;

use crate::support::{Note, all, fails, open, run};

/// The rows of one transaction.
const BATCH: i64 = 1_000;
const ROWS: i64 = 2 * BATCH + 10;

/// Returns rows without ids.
fn csv(numbers: Range<i64>) -> String {
    numbers.fold("id,number\n".to_owned(), |csv, number| {
        csv + "," + &number.to_string() + "\n"
    })
}

#[track_caller]
fn assert_rows(db: &Database, count: i64) {
    let mut numbers = all::<Note>(db)
        .iter()
        .map(|note| note.number.unwrap())
        .collect::<Vec<_>>();
    numbers.sort_unstable();
    assert!(
        numbers.iter().copied().eq(0..count),
        "{} rows",
        numbers.len()
    );
}

fn observe(
    db: &Database,
    observer: impl FnMut(&Report) -> ControlFlow<()> + Send,
) -> Result<Report> {
    Import::new().run_with_progress(
        &mut Csv::new("rows.csv", csv(0..ROWS).as_bytes())?,
        db,
        "rows",
        observer,
    )
}

/// Returns a database with the first batch of an import.
fn interrupted() -> Database {
    let db = open::<Note>();
    fails(
        observe(&db, |_| ControlFlow::Break(())),
        &format!("cancelled; {BATCH} documents are stored"),
    );
    db
}

/// A database that loses the response to each write.
struct Lossy<'a>(&'a Database);

impl Service for Lossy<'_> {
    fn call(&self, request: Request) -> core::Result<Response> {
        let is_write = match &request {
            Request::Write(write) => write.keys.iter().any(|keys| !keys.conditions.is_empty()),
            _ => false,
        };
        let response = self.0.call(request);
        if is_write {
            return Err(core::Error::protocol("the response is lost"));
        }
        response
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> core::Result<Box<dyn Pages>> {
        self.0.scan(selection, page_bytes)
    }
}

impl HasSchema for Lossy<'_> {
    fn schematic(&self) -> &Schematic {
        self.0.schematic()
    }
}

#[test]
fn an_import_may_stop_after_every_commit_of_every_shard() {
    let csv = (1..9).fold(csv(0..ROWS), |csv, id| {
        csv.replace(&format!("\n,{id}\n"), &format!("\n{id},{id}\n"))
    });
    for shards in [1, 3] {
        let folder = tempfile::tempdir().unwrap();
        let open = || {
            Storage::open(
                StorageConfiguration::new(folder.path())
                    .with_schema::<Note>()
                    .unwrap(),
            )
            .unwrap()
        };
        let attempt = || {
            let db = open()
                .create_sharded_database::<Note>("notes", shards, true)
                .unwrap();
            let lossy = Lossy(&db);
            let mut source = Csv::new("rows.csv", csv.as_bytes())?;
            Import::new().resume().run_remote(
                &mut source,
                &|call| remote::serve(&lossy, "rows", &call),
                &mut |_| ControlFlow::Continue(()),
            )
        };
        for _ in 0..3 * shards {
            fails(attempt(), "the response is lost");
        }
        let report = attempt().unwrap();
        assert_eq!((report.stored, report.resumed), (0, ROWS.unsigned_abs()));
        let db = open().database::<Note>("notes").unwrap();
        assert_rows(&db, ROWS);
        assert_eq!(db.verify().unwrap(), []);
    }
}

#[test]
fn a_bad_row_can_be_corrected() {
    let db = open::<Note>();
    fails(
        run(&Import::new(), &db, csv(0..ROWS) + ",x"),
        &format!("line {}: column `number`", ROWS + 2),
    );
    assert_eq!(
        run(
            &Import::new().resume(),
            &db,
            csv(0..ROWS + 1).replace('\n', "\r\n")
        )
        .unwrap()
        .stored,
        11
    );
    assert_rows(&db, ROWS + 1);
}

#[test]
fn a_changed_input_is_refused() {
    let db = interrupted();
    for changed in [
        csv(1..ROWS),
        csv(0..BATCH - 1),
        csv(0..0),
        csv(0..ROWS).replace(",77\n", ",78\n"),
        csv(0..ROWS).replace("number", "text"),
    ] {
        fails(
            run(&Import::new().resume(), &db, changed),
            "the input has changed",
        );
    }
    assert_rows(&db, BATCH);
}

#[test]
fn an_unfinished_import_is_not_repeated_by_accident() {
    let db = interrupted();
    fails(
        run(&Import::new(), &db, csv(0..ROWS)),
        "`rows.csv` is unfinished",
    );
    fails(
        run(&Import::new().resume().name("copy.csv"), &db, csv(0..ROWS)),
        "`rows.csv` is unfinished",
    );
    run(&Import::new().restart(), &db, csv(BATCH..ROWS)).unwrap();
    run(&Import::new(), &db, csv(ROWS..ROWS + 1)).unwrap();
    assert_rows(&db, ROWS + 1);
}

#[test]
fn an_input_may_end_at_its_checkpoint_or_grow() {
    let db = interrupted();
    run(&Import::new().resume(), &db, csv(0..BATCH)).unwrap();
    run(&Import::new(), &db, csv(BATCH..BATCH + 5)).unwrap();
    run(&Import::new().resume(), &db, csv(BATCH..ROWS)).unwrap();
    assert_rows(&db, ROWS);
}

#[test]
fn two_runs_never_store_the_same_batch() {
    let db = open::<Note>();
    let overtake = |_: &Report| {
        run(&Import::new().resume(), &db, csv(0..ROWS)).unwrap();
        ControlFlow::Continue(())
    };
    fails(observe(&db, overtake), "another import of the same name");
    assert_rows(&db, ROWS);
}

#[test]
fn the_permission_to_insert_allows_an_import_without_checkpoints() {
    let db = open::<Note>();
    let insert = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Insert));
    let limited = db
        .with_effective_permissions(Statement::for_any().allowing(&insert).into())
        .unwrap();
    fails(
        run(&Import::new().resume(), &limited, csv(0..5)),
        "needs the permission",
    );
    assert!(
        !run(&Import::new().first_row(4), &limited, csv(-2..5))
            .unwrap()
            .is_resumable
    );
    assert_rows(&db, 5);
}

#[test]
fn no_damaged_call_panics_a_server() {
    let db = open::<Note>();
    let transport = |call: Vec<u8>| {
        for at in 0..call.len() {
            for bits in [1, 2, 0x80] {
                let mut damaged = call.clone();
                damaged[at] ^= bits;
                let response = remote::serve(&db, "rows", &damaged).unwrap_or_default();
                assert!(!String::from_utf8_lossy(&response).contains("panicked"));
            }
        }
        remote::serve(&db, "rows", &call)
    };
    let mut source = Csv::new("rows.csv", "id,text\n1,é".as_bytes()).unwrap();
    fails(
        Import::new().run_remote(&mut source, &transport, &mut |_| ControlFlow::Continue(())),
        "line 2",
    );
}

#[test]
fn a_restart_does_not_take_assigned_ids_for_those_of_the_input() {
    let restart = Import::new().restart().existing(Existing::Skip);
    fails(
        run(&restart, &interrupted(), "id,number\n1,7"),
        "has assigned ids",
    );
}

#[test]
fn an_import_resumes_after_its_collection_is_renamed() {
    #[derive(Debug, serde::Serialize, serde::Deserialize, Collection)]
    #[collection(name = "drafts")]
    struct Draft {
        text: Option<String>,
        number: Option<i64>,
    }

    #[derive(Debug, Schema)]
    #[schema(name = "notes", collections = [Draft])]
    struct Before;

    #[derive(Debug, Schema)]
    #[schema(name = "notes", collections = [Note], steps = steps)]
    struct After;

    fn steps(steps: &mut Steps) {
        steps.rename_collection("rename-drafts", "drafts", Note::collection_name());
    }

    let (folder, input) = (tempfile::tempdir().unwrap(), csv(0..ROWS));
    let db = Database::open::<Before>(StorageConfiguration::new(folder.path())).unwrap();
    let mut source = Csv::new("rows.csv", input.as_bytes()).unwrap();
    fails(
        Import::new().run_with_progress(&mut source, &db, "drafts", |_| ControlFlow::Break(())),
        "cancelled",
    );
    drop(db);

    let db = Database::open::<After>(StorageConfiguration::new(folder.path())).unwrap();
    for _ in 0..2 {
        run(&Import::new().resume(), &db, &input).unwrap();
        assert_rows(&db, ROWS);
    }
}
