//! A damaged page of one table leaves the others, and the rest of its own, usable.

use std::time::{Duration, Instant};

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_maintenance::recover_database;
use bonsaidb_testkit::disk::{BLOCK_BYTES, Faults, FaultyFolder};

use super::workload::{Plant, Workload};

/// The first byte of a packed leaf.
const PACKED: u8 = 3;

/// Returns a closed storage after some writes.
fn closed(workload: &Workload, write: impl FnOnce(&Database)) -> FaultyFolder {
    let disk = FaultyFolder::new(0);
    let [db, _] = workload.open(&disk).unwrap();
    write(&db);
    db.storage().close().unwrap();
    disk.kill()
}

fn damage(disk: &FaultyFolder, is_chosen: impl Fn(&[u8]) -> bool) {
    let mut bytes = disk.content("busy/data.btree").unwrap();
    let blocks = bytes
        .chunks_mut(BLOCK_BYTES)
        .filter(|block| is_chosen(block));
    assert_ne!(blocks.map(|block| block[8] ^= 1).count(), 0);
    disk.set_content("busy/data.btree", bytes);
}

fn has_marker(block: &[u8]) -> bool {
    block.windows(6).any(|text| text == b"MARKER")
}

#[test]
fn the_only_page_of_a_collection_stops_neither_keys_nor_new_documents() {
    let mut workload = Workload::new(0);
    let [mut first, second] = [(); 2].map(|()| Plant::new(&mut workload.random, 0));
    first.notes = "MARKER".to_owned();
    let disk = closed(&workload, |db| drop(first.insert_into(&1, db).unwrap()));
    damage(&disk, has_marker);
    let [db, _] = workload.open(&disk).unwrap();
    Plant::get(&1, &db).unwrap_err();
    db.set_key("key", &1).execute().unwrap();
    let second = second.push_into(&db).unwrap();
    db.storage().close().unwrap();
    let [db, _] = workload.open(&disk.kill()).unwrap();
    assert_eq!(Plant::get(&2, &db).unwrap(), Some(second));
    assert_eq!(
        db.verify().unwrap()[0].collection,
        Some("private.plants".parse().unwrap())
    );
}

#[test]
fn the_expiration_index_is_rebuilt() {
    let workload = Workload::new(0);
    let expire = |db: &Database, keys, hours: u64| {
        for key in 0..keys {
            db.set_key(format!("{key}"), &1)
                .expire_in(Duration::from_secs(hours * 3_600))
                .execute()
                .unwrap();
        }
    };
    let disk = closed(&workload, |db| expire(db, 600, 2));
    damage(&disk, |block| block[0] == PACKED);
    let [db, _] = workload.open(&disk).unwrap();
    expire(&db, 300, 1);
    db.compact().unwrap();
    assert_eq!(db.verify().unwrap(), []);
}

/// Returns a closed storage whose first and last key have expired since, each in a page of its own.
fn with_due_keys(workload: &Workload, lifetime: Duration) -> FaultyFolder {
    let due = Instant::now() + lifetime;
    let disk = closed(workload, |db| {
        db.set_binary_key("b", &vec![0; 20_000]).execute().unwrap();
        for (key, value) in [("a", "MARKER"), ("c", "intact")] {
            let set = db.set_key(key, &value).expire_in(lifetime);
            set.execute().unwrap();
        }
    });
    let Some(rest) = due.checked_duration_since(Instant::now()) else {
        return with_due_keys(workload, 2 * lifetime);
    };
    std::thread::sleep(rest);
    disk
}

#[test]
fn a_due_key_in_a_damaged_page_lets_the_others_expire() {
    let workload = Workload::new(0);
    let disk = with_due_keys(&workload, Duration::from_millis(500));
    damage(&disk, has_marker);
    let [db, _] = workload.open(&disk).unwrap();
    let deleted = || {
        let log = db.list_executed_transactions(None, None).unwrap();
        let keys = log.iter().filter_map(|one| one.changes.keys()).flatten();
        let keys = keys.filter(|key| key.deleted).map(|key| key.key.clone());
        keys.collect::<Vec<_>>()
    };
    let start = Instant::now();
    while deleted().is_empty() {
        assert!(start.elapsed().as_secs() < 30, "no key has expired");
        std::thread::sleep(Duration::from_millis(20));
    }
    assert_eq!(deleted(), ["c"]);
}

/// Returns a storage whose journal has a change of the last key of a damaged page.
fn with_unwritable_key(workload: &Workload) -> FaultyFolder {
    let set = |db: &Database, key| _ = db.set_key(key, &"MARKER").execute().unwrap();
    let disk = closed(workload, |db| {
        set(db, "a");
        set(db, "b");
    });
    let [db, _] = workload.open(&disk).unwrap();
    set(&db, "b");
    let disk = disk.kill();
    damage(&disk, has_marker);
    disk
}

#[test]
fn a_changed_key_does_not_hide_the_damage_of_its_page() {
    let workload = Workload::new(0);
    let [db, _] = workload.open(&with_unwritable_key(&workload)).unwrap();
    db.list_keys("").query().unwrap_err();
}

#[test]
fn a_database_that_cannot_checkpoint_does_not_pin_later_segments() {
    let mut workload = Workload::new(0);
    let disk = with_unwritable_key(&workload);
    let configuration = workload
        .configuration(&disk)
        .memtable_bytes(30_000)
        .log_segment_bytes(16 << 10);
    let storage = bonsaidb_local::Storage::open(configuration).unwrap();
    let databases = ["busy", "quiet"].map(|name| storage.database::<Plant>(name).unwrap());
    databases[0].compact().unwrap_err();
    for _ in 0..300 {
        workload.fill(&databases, 1, 0..1, 16_000).unwrap();
    }
    let segments = disk
        .files()
        .into_iter()
        .filter(|name| name.starts_with("_log/0"))
        .count();
    assert!(segments < 50, "{segments}");
}

#[test]
fn a_salvage_that_meets_a_failed_read_loses_nothing() {
    let (mut workload, disk) = (Workload::new(0), FaultyFolder::new(0));
    let databases = workload.open(&disk).unwrap();
    workload.fill(&databases, 0, 0..20, 1_000).unwrap();
    databases[0].storage().close().unwrap();
    let disk = disk.kill();
    for nth in bonsaidb_testkit::seeds::fault_points(1..80, 4) {
        let disk = disk.fork();
        disk.set_faults(Faults {
            error_at: Some(("read", nth)),
            ..Faults::default()
        });
        let recover = || recover_database(workload.configuration(&disk), "busy");
        recover().or_else(|_| recover()).unwrap();
        workload.assert_intact(&disk.kill());
    }
}

#[test]
fn salvage_leaves_another_damaged_or_outdated_database_alone() {
    for is_outdated in [false, true] {
        let mut workload = Workload::new(0);
        let mut plant = Plant::new(&mut workload.random, 0);
        plant.notes = "MARKER".to_owned();
        let disk = closed(&workload, |_| ());
        let older = disk.content("busy/data.btree").unwrap();
        let [db, _] = workload.open(&disk).unwrap();
        plant.insert_into(&1, &db).unwrap();
        db.storage().close().unwrap();
        let disk = disk.kill();
        let databases = workload.open(&disk).unwrap();
        workload.fill(&databases, 0, 1..2, 0).unwrap();
        let disk = disk.kill();
        if is_outdated {
            disk.set_content("busy/data.btree", older);
        } else {
            damage(&disk, has_marker);
        }
        recover_database(workload.configuration(&disk), "quiet").unwrap();
        assert_eq!(workload.open(&disk).is_err(), is_outdated);
    }
}
