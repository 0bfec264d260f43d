//! The disk refuses the background flush of the key-value store. Writes report that, and the flush is retried after a pause.

use std::thread::sleep;
use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb_local::config::{Builder, KeyValuePersistence, PersistenceThreshold};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use super::full_disk::{fill, set_capacity};
use super::workload::{DATABASES, Plant, Workload};

const TIMEOUT: Duration = Duration::from_secs(60);
const STEP: Duration = Duration::from_millis(20);

/// Counts up in a key until a write is refused. Returns the last acknowledged count, and the error.
fn count_until_refused(db: &Database) -> (Option<u64>, Error) {
    let (mut count, deadline) = (None, Instant::now() + TIMEOUT);
    loop {
        match db.increment_key_by("count", 1_u64).execute() {
            Ok(new) => count = Some(new),
            Err(error) => return (count, error),
        }
        assert!(Instant::now() < deadline, "writes are still acknowledged");
        sleep(STEP);
    }
}

fn stored_count(workload: &Workload, disk: &FaultyFolder) -> Option<u64> {
    let [busy, _] = workload.open(disk).unwrap();
    busy.get_key("count").into_u64().unwrap()
}

/// Regression: they were acknowledged until the cache was full, although no flush could succeed.
#[test]
fn writes_stop_after_a_failed_sync() {
    let (mut workload, disk) = (Workload::new(0), FaultyFolder::new(0));
    let databases = workload.open(&disk).unwrap();
    workload.fill(&databases, 0, 0..1, 100).unwrap();
    disk.set_faults(Faults {
        error_at: Some(("sync", 1)),
        ..Faults::default()
    });
    while workload.fill(&databases, 0, 0..1, 100).is_ok() {}
    let (count, _) = count_until_refused(&databases[0]);
    let reads = KeyTransaction::new().get("count").get("other");
    databases[0].execute_key_transaction(reads).unwrap();
    assert_eq!(stored_count(&workload, &disk.kill()), count);
}

/// Regression: the flush was retried without a pause, and writes were acknowledged meanwhile.
#[test]
fn a_full_disk_refuses_writes_and_gets_the_acknowledged_ones_later() {
    let (mut workload, disk) = (Workload::new(0), FaultyFolder::new(0));
    // Without a journal, only the flush meets the disk.
    let persistence = KeyValuePersistence::lazy([PersistenceThreshold::after_changes(1)]);
    let configuration = workload.configuration(&disk);
    let storage = Storage::open(configuration.key_value_persistence(persistence)).unwrap();
    let databases = DATABASES.map(|name| storage.create_database::<Plant>(name, true).unwrap());
    databases[0].compact().unwrap();
    set_capacity(&disk, 3 << 20);
    fill(&mut workload, &databases, 1_000);
    let large = vec![1; 1 << 20];
    databases[0]
        .set_binary_key("large", &large)
        .execute()
        .unwrap();
    let (count, error) = count_until_refused(&databases[0]);
    assert!(matches!(error, Error::DiskFull(_)), "{error:?}");

    disk.set_faults(Faults::default());
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let [busy, _] = workload.open(&disk.crash_image(0)).unwrap();
        if busy.get_key("large").query().unwrap().is_some() {
            assert_eq!(busy.get_key("count").into_u64().unwrap(), count);
            break;
        }
        assert!(Instant::now() < deadline, "the flush is not retried");
        sleep(10 * STEP);
    }
    databases[0].delete_key("large").unwrap();
}
