//! Tests of transient and permanent I/O errors: no acknowledged write is lost, and nothing panics.

use std::sync::Arc;

use bonsaidb_store::{Error, Import, Read};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::seeds::fault_points;

use crate::support::{content, get, is_failed_commit, open_in, put, small, try_put, with_seeds};

/// The number of rows per import.
const IMPORTED: u8 = 100;

fn value(number: u32) -> Vec<u8> {
    number.to_be_bytes().repeat(100)
}

/// Opens, writes, imports, compacts, drops a table, and closes. Returns what was acknowledged.
fn work(folder: &Arc<FaultyFolder>) -> (u32, Result<(), Error>) {
    let mut acknowledged = 0;
    let mut work = || {
        let (store, database) = open_in(folder)?;
        let table = database.table("things")?;
        for number in 0..12_u32 {
            if number == 4 {
                let other = database.table("other")?;
                try_put(&database, other, b"a", b"b")?;
                database.drop_table(other)?;
            }
            if number == 6 {
                let imported = database.table("imported")?;
                let mut rows = Import::default();
                for row in 0..IMPORTED {
                    rows.put(
                        imported,
                        |key| key.push(row),
                        |value| value.extend([row; 99]),
                    );
                }
                database.import(&mut rows)?;
            }
            if number == 8 {
                database.compact()?;
            }
            try_put(&database, table, &number.to_be_bytes(), &value(number))?;
            acknowledged = number + 1;
        }
        store.close()
    };
    let result = work();
    (acknowledged, result)
}

fn check(folder: &Arc<FaultyFolder>, acknowledged: u32) {
    folder.set_faults(Faults::default());
    let (_store, database) = open_in(folder).unwrap();
    let verification = database.verify().unwrap();
    assert!(verification.is_sound(), "{:?}", verification.problems);
    let table = database.table("things").unwrap();
    let found = content(&database, table);
    let count = u32::try_from(found.len()).unwrap();
    assert!(count >= acknowledged, "{count} of {acknowledged} found");
    for number in 0..count {
        assert_eq!(found.get(&number.to_be_bytes()[..]), Some(&value(number)));
    }
    if let Some(imported) = crate::support::find_table(&database, "imported") {
        let rows = content(&database, imported).len();
        let expected = usize::from(IMPORTED);
        assert!(
            rows == expected || rows == 0 && acknowledged <= 6,
            "{rows} rows"
        );
    }
    put(&database, table, b"after", b"");
}

/// Dropping the last snapshot of a compacted file writes to it once more, on any thread. That error is not reported, so
/// the test cannot require a report for every failed call.
#[test]
fn any_io_call_may_fail_without_data_loss() {
    let folder = Arc::new(FaultyFolder::new(0));
    work(&folder).1.unwrap();
    let calls = folder.counts().calls;
    assert!(calls > 100, "only {calls} calls");
    let mut unreported = Vec::new();
    for call in fault_points(1..=calls, 3) {
        let folder = Arc::new(FaultyFolder::new(call));
        folder.set_faults(Faults {
            error_at_call: Some(call),
            ..Faults::default()
        });
        let (acknowledged, result) = work(&folder);
        if let Err(error) = result {
            assert!(
                is_failed_commit(&error) || matches!(error, Error::Io { .. }),
                "call {call}: {error:?}"
            );
        } else if let Some(failed) = folder.failed_call()
            // A sweep or a checkpoint that cannot read is repeated.
&& !["read", "look for"].contains(&failed.action) && let Some(path) = failed.path
// No data depends on these.
&& !["_log/manifest", "_log/reserve"].contains(&&*path)
        {
            unreported.push((failed.action, path));
        }
        // Check without a power loss, then with one: a failed sync must not count as durable.
        check(&Arc::new(folder.fork()), acknowledged);
        check(&Arc::new(folder.restart(call)), acknowledged);
    }
    // After the final checkpoint, closing truncates the WAL, which may fail harmlessly.
    let log = "_log/0000000000000001.log".to_owned();
    let cuts = ["open", "measure", "resize"].map(|action| (action, log.clone()));
    // The sweep runs concurrently, so the number of calls varies. Truncating a file's free end may fail harmlessly too.
    let is_cut =
        |call: &(&str, String)| cuts.contains(call) || ["measure", "resize"].contains(&call.0);
    let others = unreported.iter().filter(|call| !is_cut(call));
    assert_eq!(others.collect::<Vec<_>>(), Vec::<&(&str, String)>::new());
}

#[test]
fn the_disk_may_be_full_at_any_byte() {
    let folder = Arc::new(FaultyFolder::new(0));
    work(&folder).1.unwrap();
    let bytes = folder.counts().bytes;
    with_seeds(6, |seed| {
        let room = Random::new(seed).below(bytes);
        let folder = Arc::new(FaultyFolder::new(seed));
        folder.set_faults(Faults {
            room_bytes: Some(room),
            ..Faults::default()
        });
        let (acknowledged, result) = work(&folder);
        if let Err(error) = result {
            assert!(error.is_disk_full(), "{error:?}");
        }
        check(&folder, acknowledged);
    });
}

#[test]
fn a_read_that_fails_is_an_error_of_that_read_alone() {
    let folder = Arc::new(FaultyFolder::new(0));
    let options = || small().memory_bytes(0);
    let open = || {
        let store = bonsaidb_store::Store::open(Arc::clone(&folder) as _, options()).unwrap();
        let database = store.database("test").unwrap();
        let table = database.table("things").unwrap();
        (store, database, table)
    };
    {
        let (store, database, table) = open();
        for number in 0..200_u32 {
            put(&database, table, &number.to_be_bytes(), &value(number));
        }
        store.close().unwrap();
    }
    let (store, database, table) = open();
    folder.set_faults(Faults {
        error_at_call: Some(1),
        ..Faults::default()
    });
    let snapshot = database.snapshot().unwrap();
    let error = snapshot.get(table, &7_u32.to_be_bytes()).unwrap_err();
    assert!(matches!(error, Error::Io { .. }), "{error}");
    assert_eq!(
        snapshot
            .get(table, &7_u32.to_be_bytes())
            .unwrap()
            .as_deref(),
        Some(&value(7)[..])
    );
    put(&database, table, b"a", b"1");
    database.compact().unwrap();
    store.close().unwrap();
    let (_store, database, table) = open();
    assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
    assert_eq!(content(&database, table).len(), 201);
}

/// Regression: a header whose sync had failed was read from the cache, and the pages of the durable one were
/// overwritten.
#[test]
fn a_power_loss_after_reopening_from_a_failed_sync_loses_nothing() {
    let failing = |call, seed| {
        let folder = Arc::new(FaultyFolder::new(seed));
        folder.set_faults(Faults {
            error_at_call: Some(call),
            ..Faults::default()
        });
        (work(&folder).0, folder)
    };
    for call in 1.. {
        let Some(failed) = failing(call, 0).1.failed_call() else {
            break;
        };
        if !failed.action.contains("sync")
            || failed.path.is_none_or(|path| !path.ends_with("data.btree"))
        {
            continue;
        }
        for sync in 1..8 {
            let (acknowledged, folder) = failing(call, call * 8 + sync);
            folder.set_faults(Faults {
                power_off_at_sync: Some(sync),
                ..Faults::default()
            });
            drop(open_in(&folder).and_then(|(_store, database)| {
                try_put(&database, database.table("later")?, b"a", &[1; 16_000])
            }));
            for seed in 0..4 {
                check(&Arc::new(folder.restart(seed)), acknowledged);
            }
        }
    }
}
