//! Jumps of the wall clock. A suspension is a jump ahead, since the monotonic clock stops meanwhile.

use std::time::{Duration, SystemTime};
use std::{env, fs};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_testkit::process;

use super::{HOUR, Note};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `test` in a process whose wall clock [`set_offset`] moves.
fn with_fake_clock(test: fn(&Database)) {
    if process::is_child() {
        return test(&Database::open::<Note>(StorageConfiguration::default()).unwrap());
    }
    let home = tempfile::tempdir().unwrap();
    let offset = home.path().join("offset");
    fs::write(&offset, "+0").unwrap();
    let library = format!(
        "/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1",
        env::consts::ARCH
    );
    let mut child = process::this_test();
    child
        .current_dir(&home)
        .env("LD_PRELOAD", library)
        .env("FAKETIME_TIMESTAMP_FILE", offset);
    child.envs([
        ("FAKETIME_NO_CACHE", "1"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ]);
    process::run(&mut child).unwrap_or_else(|output| panic!("{output}"));
}

fn set_offset(hours: i32) {
    let before = SystemTime::now();
    fs::write("next", format!("{hours:+}h")).unwrap();
    fs::rename("next", "offset").unwrap();
    let jump = before.elapsed().unwrap_or_else(|back| back.duration());
    assert!(jump > HOUR, "libfaketime is not installed");
}

#[test]
#[ignore = "needs libfaketime"]
fn expiry_catches_up_after_a_suspension() {
    with_fake_clock(|db| {
        Note::push_all([1, 9].map(Note::expiring), db).unwrap();
        db.set_key("token", &1).expire_in(HOUR).execute().unwrap();
        let mut live = Note::find(db).watch();
        assert_eq!(live.next().unwrap().unwrap().len(), 2);
        std::thread::sleep(Duration::from_secs(1)); // The timer is set meanwhile.

        set_offset(8);
        assert_eq!(Note::all(db).count().unwrap(), 1);
        assert!(db.get_key("token").query().unwrap().is_none());
        assert_eq!(live.next_timeout(TIMEOUT).unwrap().unwrap().len(), 1);

        set_offset(0);
        assert_eq!(Note::all(db).count().unwrap(), 1);
    });
}

#[test]
#[ignore = "needs libfaketime"]
fn writes_and_timers_continue_after_a_jump_back() {
    with_fake_clock(|db| {
        let first = Note::expiring(1).push_into(db).unwrap();
        let transaction = db.last_transaction_id().unwrap();

        set_offset(-24 * 365 * 20);
        let until = Some(SystemTime::now() + Duration::from_secs(2));
        let second = Note {
            until,
            ..Note::expiring(0)
        }
        .push_into(db)
        .unwrap();
        assert!(second.header.id > first.header.id);
        assert!(db.last_transaction_id().unwrap() > transaction);
        let mut live = Note::find(db).watch();
        while live.next_timeout(TIMEOUT).unwrap().unwrap().len() > 1 {}
        assert_eq!(Note::all(db).query().unwrap(), [first]);
    });
}
