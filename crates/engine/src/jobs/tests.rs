//! Tests of the job pool, and of the background work that outlasts a lack of threads.

use std::sync::mpsc;
use std::time::{Duration, SystemTime};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::keyvalue::{Command, KeyOperation, Numeric};
use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

use super::*;
use crate::options::KeyValuePersistence;
use crate::sync::WaitPolicy;
use crate::tables::has_row;
use crate::testing::TestDatabase;

#[test]
fn a_panicking_job_does_not_stop_the_others() {
    let jobs = Jobs::new(1);
    let (sender, receiver) = mpsc::channel();
    jobs.spawn(|| panic!("on purpose"));
    jobs.spawn(move || sender.send(1).unwrap());
    assert_eq!(receiver.recv(), Ok(1));
    jobs.stop();
}

#[test]
fn jobs_wait_until_they_are_due() {
    let jobs = Jobs::new(1);
    let (sender, receiver) = mpsc::channel();
    let now = Instant::now();
    for (place, millis) in [(3, 3_600_000), (2, 40), (1, 20), (0, 0)] {
        let sender = sender.clone();
        let due = now + Duration::from_millis(millis);
        jobs.spawn_at(due, move || {
            sender.send((place, Instant::now() >= due)).unwrap();
        });
    }
    drop(sender);
    for place in 0..3 {
        assert_eq!(receiver.recv(), Ok((place, true)));
    }
    jobs.stop();
    assert!(receiver.recv().is_err());
}

#[test]
fn stopping_waits_for_running_jobs_and_drops_the_rest() {
    let jobs = Jobs::new(1);
    let (started, running) = mpsc::channel();
    let (release, held) = mpsc::channel::<()>();
    jobs.spawn(move || {
        started.send(()).unwrap();
        let _ = held.recv();
    });
    running.recv().unwrap();
    let (sender, receiver) = mpsc::channel();
    jobs.spawn(move || sender.send(()).unwrap());
    drop(release);
    jobs.stop();
    // The job either ran or was dropped.
    assert!(matches!(
        receiver.try_recv(),
        Ok(()) | Err(mpsc::TryRecvError::Disconnected)
    ));
    jobs.spawn(|| panic!("never runs"));
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tickets")]
struct Ticket {
    #[expires]
    until: SystemTime,
}

/// Calls `write` with 0 while no thread can start, and with 1 afterwards. Then it waits for the background work.
fn outlasts_a_lack_of_threads(write: fn(&TestDatabase, u64), is_done: fn(&TestDatabase) -> bool) {
    let jobs = Arc::new(Jobs::new(2));
    jobs.pool.lacks_threads.store(true, Ordering::Relaxed);
    let db = TestDatabase::open_with::<Ticket>(|options| {
        (options.jobs, options.kv_flusher) = (Arc::clone(&jobs), Arc::clone(&jobs));
        options.key_value_persistence = KeyValuePersistence::immediate();
    });
    write(&db, 0);
    assert!(!is_done(&db));
    jobs.pool.lacks_threads.store(false, Ordering::Relaxed);
    write(&db, 1);
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is_done(&db) {
        assert!(Instant::now() < deadline, "the work has not resumed");
        thread::sleep(Duration::from_millis(10));
    }
}

/// Regression: the dropped job still counted as queued, so no other one was.
#[test]
fn expiry_outlasts_a_lack_of_threads() {
    outlasts_a_lack_of_threads(
        |db, days| {
            let until = SystemTime::now() + Duration::from_secs(days * 86_400);
            db.overwrite([(days, Ticket { until })]);
        },
        |db| {
            let documents = db.collection(&Ticket::collection_name()).unwrap().documents;
            let expired = DocumentId::from_u64(0);
            !has_row(&db.store.snapshot().unwrap(), documents, &expired).unwrap()
        },
    );
}

#[test]
fn key_value_flushes_outlast_a_lack_of_threads() {
    outlasts_a_lack_of_threads(
        |db, _| {
            let mut operation = KeyOperation {
                namespace: None,
                key: "count".to_owned(),
                command: Command::Increment {
                    amount: Numeric::UnsignedInteger(1),
                    saturating: false,
                },
            };
            db.key_value
                .execute(&mut operation, WaitPolicy::Block)
                .unwrap();
        },
        |db| db.key_value.full_snapshot().unwrap().dirty_keys().count() == 0,
    );
}
