//! Queries on a natural id. The planner once read the id in its place, also where older documents had another value in the field.

use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "rooms")]
struct OldRoom {
    number: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "rooms")]
struct Room {
    #[natural_id]
    number: u64,
}

fn open<S: Schema>(folder: &TempDir) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder.path())).unwrap()
}

/// Returns a folder whose ids 1 and 2 have these numbers.
fn written_without_the_attribute(numbers: [u64; 2]) -> TempDir {
    let folder = tempdir().unwrap();
    drop(open::<Room>(&folder));
    OldRoom::push_all(
        numbers.map(|number| OldRoom { number }),
        &open::<OldRoom>(&folder),
    )
    .unwrap();
    folder
}

fn assert_reads_the_field(db: &Database) {
    let first = Room::find(db)
        .filter(|r| r.number.eq(1))
        .select(|r| (r.id(), r.number));
    assert_eq!(first.rows().unwrap(), [(2, 1)]);
    let sorted = Room::find(db)
        .order_by(|r| r.number)
        .select(|r| (r.id(), r.number));
    assert_eq!(sorted.rows().unwrap(), [(2, 1), (1, 2)]);
}

#[test]
fn a_field_that_differs_from_the_id_is_read() {
    assert_reads_the_field(&open::<Room>(&written_without_the_attribute([2, 1])));
}

#[test]
fn older_documents_that_agree_are_found_by_id() {
    let folder = written_without_the_attribute([1, 2]);
    let db = open::<Room>(&folder);
    assert_eq!(
        Room::find(&db)
            .filter(|r| r.number.eq(1))
            .require_index()
            .count()
            .unwrap(),
        1
    );
}

#[cfg(feature = "maintenance")]
#[test]
fn a_restored_field_that_differs_from_the_id_is_read() {
    use bonsaidb_core::connection::Connection;

    let (old, backup, new) = (
        written_without_the_attribute([2, 1]),
        tempdir().unwrap(),
        tempdir().unwrap(),
    );
    open::<OldRoom>(&old)
        .storage()
        .backup(&backup.path().to_owned())
        .unwrap();
    let db = open::<Room>(&new);
    db.storage().restore(&backup.path().to_owned()).unwrap();
    assert_reads_the_field(&db);
}
