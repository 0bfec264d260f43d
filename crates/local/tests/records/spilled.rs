//! References, expiry, live queries and backups over rows that are only in the spill tree.
//!
//! A row is there if its memtable is gone, and the database file has not changed since before it was written.

use std::fs;
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, SystemTime};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::find::{Find, Findable};
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_engine::tables::count_rows;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::Random;
use serde::{Deserialize, Serialize};

use super::{data_file, wait_until};
use crate::memory_location::MemoryLocation;

/// The size at which a memtable is frozen. A checkpoint must replace eight times as much.
const FULL_BYTES: u64 = 96 << 10;
const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Schema)]
#[schema(name = "tracker", collections = [Team, Bug, Invite, Padding])]
struct Tracker;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
struct Team {
    name: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(hours)]
struct Bug {
    hours: u32,
    #[references(on_delete = cascade)]
    team: Ref<Team>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "invites")]
struct Invite {
    #[expires]
    time: SystemTime,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "padding")]
struct Padding(String);

fn bug(team: u64) -> Bug {
    let team = Ref::new(team);
    Bug { hours: 1, team }
}

fn pad(db: &Database, random: &mut Random, count: usize, text: &str) {
    let (mut transaction, padding) = (Transaction::new(), Padding(text.to_owned()));
    for _ in 0..count {
        let id: u64 = random.number();
        transaction.push(Operation::overwrite_serialized::<Padding, _>(&id, &padding).unwrap());
    }
    transaction.apply(db).unwrap();
}

fn memtable_bytes(db: &Database) -> u64 {
    let databases = db.storage().statistics().unwrap().databases;
    let found = databases.iter().find(|one| one.name == "default");
    found.unwrap().memtable_bytes
}

/// Fills the memtable with scattered rows, and waits until it is gone. Returns whether it was spilled.
fn flush(db: &Database, folder: &Path, random: &mut Random) -> bool {
    let (file, mut before) = (fs::read(data_file(folder)).unwrap(), 0);
    loop {
        pad(db, random, 100, "");
        let bytes = memtable_bytes(db);
        if !(before..FULL_BYTES).contains(&bytes) {
            break;
        }
        before = bytes;
    }
    wait_until(|| memtable_bytes(db) < FULL_BYTES / 2);
    fs::read(data_file(folder)).unwrap() == file
}

/// Counts the stored documents, including expired ones.
fn stored<C: Collection>(db: &Database) -> usize {
    let engine = db.access().engine;
    let table = engine.collection(&C::collection_name()).unwrap().documents;
    count_rows(&engine.store.snapshot().unwrap(), table, usize::MAX).unwrap()
}

fn check_end_state(db: &Database) {
    assert_eq!(Bug::by_hours(db).count().unwrap(), 1);
    assert!(Team::get(&1, db).unwrap().is_none() && Team::get(&2, db).unwrap().is_some());
    assert_eq!((stored::<Bug>(db), stored::<Invite>(db)), (1, 1));
    let error = bug(1).push_into(db).unwrap_err().error;
    assert!(matches!(error, Error::ReferenceNotFound(_)), "{error}");
}

#[test]
fn references_expiry_live_queries_and_backups_see_spilled_rows() {
    let (folder, random) = (tempfile::tempdir().unwrap(), &mut Random::new(1));
    let configuration = StorageConfiguration::new(folder.path())
        .memtable_bytes(2 * usize::try_from(FULL_BYTES).unwrap())
        .tasks_worker_count(1);
    let (db, folder) = (
        &Database::open::<Tracker>(configuration).unwrap(),
        folder.path(),
    );
    pad(db, random, 2_000, &"ж".repeat(350)); // This script is not compressed.
    wait_until(|| memtable_bytes(db) < FULL_BYTES / 2);
    // A checkpoint has to show its cost first. Then four memtables are spilled.
    assert!((0..4).any(|_| flush(db, folder, random)));
    let file = fs::read(data_file(folder)).unwrap();

    let mut live = Bug::find(db)
        .filter(|one| one.hours.eq(1))
        .watch_with(Find::count);
    let mut next_count = || live.next_timeout(Duration::from_secs(50)).unwrap();
    assert_eq!(next_count(), Some(0));
    // This occupies the only background thread, so that the expired invite stays.
    let (paused, released) = mpsc::sync_channel::<()>(0);
    let pause = move || while released.recv().is_ok() {};
    db.access().engine.options.jobs.spawn(pause);
    paused.send(()).unwrap();
    for id in [1_u64, 2] {
        let name = format!("team {id}");
        Team { name }.insert_into(&id, db).unwrap();
        bug(id).push_into(db).unwrap();
    }
    for (id, time) in [
        (1_u64, SystemTime::now() - HOUR),
        (2, SystemTime::now() + HOUR),
    ] {
        Invite { time }.insert_into(&id, db).unwrap();
    }
    assert!(flush(db, folder, random), "the documents are spilled");
    assert_eq!(next_count(), Some(2));
    assert!(Invite::get(&1, db).unwrap().is_none() && Invite::get(&2, db).unwrap().is_some());
    assert_eq!(
        (Invite::find(db).count().unwrap(), stored::<Invite>(db)),
        (1, 2)
    );

    // The sweeper and the cascade find their documents by spilled entries.
    drop(paused);
    wait_until(|| stored::<Invite>(db) == 1);
    Team::get(&1, db).unwrap().unwrap().delete(db).unwrap();
    // They must be fewer than a 64th of the rows.
    assert!(flush(db, folder, random), "the tombstones are spilled");
    assert_eq!(next_count(), Some(1));
    check_end_state(db);

    // An idle database checkpoints, but the backup takes its snapshot at once.
    let (backup, padding) = (MemoryLocation::default(), stored::<Padding>(db));
    assert!(
        fs::read(data_file(folder)).unwrap() == file,
        "all are still spilled"
    );
    db.storage().backup(&backup).unwrap();
    let configuration = StorageConfiguration::default().memory_only();
    let storage = Storage::open(configuration.with_schema::<Tracker>().unwrap()).unwrap();
    storage.restore(&backup).unwrap();
    let restored = &storage.database::<Tracker>("default").unwrap();
    assert_eq!(stored::<Padding>(restored), padding);
    check_end_state(restored);
    assert_eq!(db.verify().unwrap().len(), 0);
}
