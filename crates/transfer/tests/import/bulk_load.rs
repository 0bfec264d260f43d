//! A long import pipelines its commits, and still reports only what is durable.

use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use bonsaidb_transfer::Error;
use bonsaidb_transfer::import::{Csv, Import};

use crate::support::{Note, run};

/// The rows before the first pipelined batch.
const FIRST: u64 = 20_000;

#[test]
fn a_failed_commit_is_not_reported_as_stored() {
    let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(1));
    let open = |disk: FaultyFolder| {
        Database::open::<Note>(StorageConfiguration::new(folder.path()).on_folder(Arc::new(disk)))
            .unwrap()
    };
    let csv = format!("number\n{}", "1\n".repeat(24_010));
    let (db, mut source) = (
        open(disk.clone()),
        Csv::new("rows.csv", csv.as_bytes()).unwrap(),
    );
    let result = Import::new().run_with_progress(&mut source, &db, "rows", |report| {
        assert!(report.stored <= FIRST);
        if report.stored == FIRST {
            disk.set_faults(Faults {
                power_off_at_sync: Some(1),
                ..Faults::default()
            });
        }
        ControlFlow::Continue(())
    });
    let Err(Error::Partial { report, .. }) = result else {
        panic!("{result:?}")
    };
    assert_eq!((report.stored, report.last_row), (FIRST, FIRST + 1));

    drop(db);
    let db = open(disk.restart(1));
    assert!(run(&Import::new().resume(), &db, &csv).unwrap().resumed >= FIRST);
    assert_eq!(Note::all(&db).count().unwrap(), 24_010);
}
