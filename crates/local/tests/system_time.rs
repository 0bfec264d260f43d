//! Times that Linux has stored to the nanosecond, on a system whose `SystemTime` may be coarser. Only Windows has one.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::Findable;
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::schema::{Collection, ExpiryTime, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::golden::{pack, unpack};
use serde::{Deserialize, Serialize};

use crate::golden::golden;

const EVENTS: u64 = 300;
/// The only event with nanoseconds, which the sampling of indexes misses.
const FINE: u64 = 151;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "events")]
#[index(desc(indexed), unique)]
struct Event {
    indexed: SystemTime,
    scanned: SystemTime,
    #[expires]
    until: Option<SystemTime>,
}

fn since_epoch(number: u64) -> Duration {
    Duration::new(
        9_000_000_000 + number,
        if number == FINE { 123_456_789 } else { 0 },
    )
}

fn open(folder: &Path) -> Database {
    Database::open::<Event>(StorageConfiguration::new(folder)).unwrap()
}

fn make() -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    for time in (0..EVENTS).map(|number| UNIX_EPOCH + since_epoch(number)) {
        Event {
            indexed: time,
            scanned: time,
            until: Some(time),
        }
        .push_into(&db)
        .unwrap();
        assert!(
            Event::find(&db)
                .filter(|e| e.indexed.eq(time))
                .require_index()
                .exists()
                .unwrap()
        );
    }
    drop(db);
    pack(folder.path())
}

#[test]
fn a_golden_document_is_found_by_the_time_that_was_read_from_it() {
    for packed in golden("nanoseconds", make) {
        check(&packed);
    }
}

fn check(packed: &[u8]) {
    let folder = tempfile::tempdir().unwrap();
    unpack(packed, folder.path());
    let db = open(folder.path());
    let (mut indexed, mut scanned) = (0, 0);
    for event in Event::all(&db).query().unwrap() {
        indexed += Event::find(&db)
            .filter(|e| e.indexed.eq(event.contents.indexed))
            .require_index()
            .count()
            .unwrap();
        scanned += Event::find(&db)
            .filter(|e| e.scanned.eq(event.contents.scanned))
            .count()
            .unwrap();
    }
    assert_eq!(
        (indexed, scanned, db.verify().unwrap()),
        (EVENTS, EVENTS, vec![])
    );
}

#[test]
fn an_id_is_never_rounded() {
    // A duration has the key of the time that lies so long after the epoch.
    let id = DocumentId::new(&(7_u8, since_epoch(FINE))).unwrap();
    match id.deserialize::<(u8, SystemTime)>() {
        Ok(key) => assert_eq!(DocumentId::new(&key).unwrap(), id),
        Err(error) => assert!(
            cfg!(windows) && error.to_string().contains("100 ns"),
            "{error}"
        ),
    }
    let now = SystemTime::now();
    assert_eq!(
        DocumentId::new(&now)
            .unwrap()
            .deserialize::<SystemTime>()
            .unwrap(),
        now
    );
}

#[test]
fn a_timestamp_expires_at_the_same_nanosecond_on_every_system() {
    let nanos = |count| {
        TimestampAsNanoseconds::from_representation(count)
            .unix_nanos()
            .unwrap()
    };
    assert_eq!(nanos(42) - nanos(0), 42);
}
