//! Tests of awaiting a commit as a future: every outcome wakes the task, and polling does no I/O.

use std::pin::Pin;
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;
use std::time::Duration;

use bonsaidb_store::{Database, Error, Pending, Store, TableId};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};

use crate::support::{
    self, get, is_failed_commit, open_in, open_with, put, small, tiny, with_seeds,
};
use crate::sync_gate::{GateFolder, OpenOnDrop};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A future that was polled once, and is polled again only after a wake-up.
pub struct Task<F: Future> {
    future: F,
    first_poll: Poll<F::Output>,
    wake_ups: mpsc::Receiver<()>,
}

struct Notify(mpsc::Sender<()>);

impl Wake for Notify {
    fn wake(self: Arc<Self>) {
        let _ = self.0.send(());
    }
}

impl<F: Future + Unpin + Send + 'static> Task<F> {
    pub fn spawn(mut future: F) -> Self {
        let (sender, wake_ups) = mpsc::channel();
        let waker = Waker::from(Arc::new(Notify(sender)));
        let first_poll = Pin::new(&mut future).poll(&mut Context::from_waker(&waker));
        Self {
            future,
            first_poll,
            wake_ups,
        }
    }

    pub fn assert_asleep(&self) {
        assert!(self.first_poll.is_pending() && self.wake_ups.try_recv().is_err());
    }

    pub fn join(self) -> F::Output {
        if let Poll::Ready(output) = self.first_poll {
            return output;
        }
        self.wake_ups.recv_timeout(TIMEOUT).expect("a lost wake-up");
        match Self::spawn(self.future).first_poll {
            Poll::Ready(output) => output,
            Poll::Pending => panic!("a spurious wake-up"),
        }
    }
}

fn submit(database: &Database, table: TableId, key: u8) -> Result<Pending<(), Error>, Error> {
    let pending = database.submit(|plan| {
        plan.put(table, vec![key], vec![key; 100]);
        Ok::<_, Error>(())
    });
    Ok(pending?.map(|result| result.map(drop)))
}

fn gated() -> (Arc<GateFolder>, Store, Database, TableId) {
    let folder = Arc::new(GateFolder::default());
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    (folder, store, database, table)
}

/// Returns one task whose sync is held back, and 99 that are queued after it.
fn hold(folder: &GateFolder, database: &Database, table: TableId) -> Vec<Task<Pending<(), Error>>> {
    folder.close();
    let spawn = |key| {
        let task = Task::spawn(submit(database, table, key).unwrap());
        folder.wait_until_held();
        task
    };
    (0..100).map(spawn).collect()
}

#[test]
fn futures_share_a_sync_and_wake_when_their_writes_are_visible() {
    let (folder, _store, database, table) = gated();
    let (_open, before) = (OpenOnDrop(&folder), folder.syncs());
    let mut tasks = hold(&folder, &database, table);
    // The last future moves to another task.
    let moved = tasks.pop().unwrap().future;
    tasks.push(Task::spawn(moved));
    let refused = Task::spawn(database.submit(|_| Err::<(), _>(Error::Cancelled)).unwrap());
    refused.assert_asleep();
    tasks.iter().for_each(Task::assert_asleep);
    assert_eq!(get(&database, table, &[0]), None);
    folder.open();
    for (key, task) in (0..).zip(tasks) {
        task.join().unwrap();
        assert!(get(&database, table, &[key]).is_some());
    }
    assert!(matches!(refused.join(), Err(Error::Cancelled)));
    assert_eq!(folder.syncs() - before, 2);
}

#[test]
fn a_failed_or_panicking_sync_wakes_all_futures() {
    for fail in [GateFolder::open_failing, GateFolder::open_panicking] {
        let (folder, _store, database, table) = gated();
        let tasks = hold(&folder, &database, table);
        fail(&folder);
        for task in tasks {
            assert!(is_failed_commit(&task.join().unwrap_err()));
        }
    }
}

#[test]
fn closing_commits_pending_futures() {
    let (folder, store, database, table) = gated();
    let tasks = hold(&folder, &database, table);
    let unpolled = submit(&database, table, 200).unwrap();
    let closing = thread::spawn(move || store.close());
    while database.snapshot().is_ok() {
        thread::yield_now();
    }
    folder.open();
    closing.join().unwrap().unwrap();
    tasks.into_iter().try_for_each(Task::join).unwrap();
    Task::spawn(unpolled).join().unwrap();
}

#[test]
fn a_full_disk_fails_futures_until_there_is_room() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    folder.set_faults(Faults {
        room_bytes: Some(0),
        ..Faults::default()
    });
    let pending = (0..250).map(|key| submit(&database, table, key).unwrap());
    let tasks = pending.collect::<Vec<_>>().into_iter().map(Task::spawn);
    for task in tasks.collect::<Vec<_>>() {
        assert!(task.join().unwrap_err().is_disk_full());
    }
    folder.set_faults(Faults::default());
    Task::spawn(submit(&database, table, 0).unwrap())
        .join()
        .unwrap();
    assert_eq!(support::content(&database, table).len(), 1);
}

#[test]
fn a_dropped_future_still_commits() {
    for is_polled in [false, true] {
        let folder = Arc::new(FaultyFolder::new(0));
        let (_store, database) = open_in(&folder).unwrap();
        let table = database.table("things").unwrap();
        let (sender, commits) = mpsc::channel();
        database.on_commit(move || sender.send(()).unwrap_or(()));
        let pending = submit(&database, table, 1).unwrap();
        drop(is_polled.then(move || Task::spawn(pending)));
        commits.recv_timeout(TIMEOUT).unwrap();
        assert!(get(&database, table, &[1]).is_some());
        let (_store, database) = open_in(&Arc::new(folder.restart(1))).unwrap();
        assert!(get(&database, table, &[1]).is_some());
    }
}

#[test]
fn a_store_in_memory_commits_at_the_first_poll_or_drop() {
    let (_store, database, table) = support::open();
    assert!(
        Task::spawn(submit(&database, table, 1).unwrap())
            .first_poll
            .is_ready()
    );
    drop(submit(&database, table, 2));
    assert_eq!(support::content(&database, table).len(), 2);
}

/// Increments a counter in bursts until the power fails. Returns the acknowledged values.
fn increment(database: &Database, table: TableId, is_async: bool) -> Vec<u8> {
    let submit = |_| {
        let pending = database.submit(|plan| {
            let next = plan.get_guarded(table, b"n")?.map_or(1, |n| n[0] + 1);
            plan.put(table, b"n".to_vec(), vec![next; 200]);
            Ok::<_, Error>(next)
        });
        pending.ok()
    };
    let mut results = Vec::new();
    for _ in 0..8 {
        let burst = (0..8).filter_map(submit);
        if is_async {
            results.extend(
                burst
                    .map(Task::spawn)
                    .collect::<Vec<_>>()
                    .into_iter()
                    .map(Task::join),
            );
        } else {
            results.extend(burst.collect::<Vec<_>>().into_iter().map(Pending::wait));
        }
    }
    results.into_iter().flatten().map(|(n, _)| n).collect()
}

#[test]
fn awaited_commits_are_serial_and_survive_a_power_loss() {
    with_seeds(40, |seed| {
        let (folder, mut random) = (Arc::new(FaultyFolder::new(seed)), Random::new(seed));
        let (store, first) = open_with(&folder, tiny(&mut random)).unwrap();
        let databases = [first, store.database("other").unwrap()]
            .map(|database| (database.table("things").unwrap(), database));
        folder.set_faults(Faults {
            power_off_at_sync: Some(1 + random.number() % 60),
            ..Faults::default()
        });
        let acknowledged = thread::scope(|scope| {
            let writers = databases.each_ref().map(|(table, database)| {
                [true, true, false]
                    .map(|is_async| scope.spawn(move || increment(database, *table, is_async)))
            });
            writers.map(|writers| writers.map(|writer| writer.join().unwrap()).concat())
        });
        let (store, _) = open_in(&Arc::new(folder.restart(random.number()))).unwrap();
        for ((table, database), mut values) in databases.iter().zip(acknowledged) {
            values.sort_unstable();
            assert!(values.is_sorted_by(|a, b| a < b), "a lost update");
            let found = get(&store.database(database.name()).unwrap(), *table, b"n");
            assert!(found.map(|n| n[0]) >= values.pop(), "a lost commit");
        }
    });
}

#[test]
fn the_first_write_a_suspended_file_and_back_pressure_would_block() {
    let folder = Arc::new(GateFolder::default());
    let options = small().open_databases_max(1).memtable_bytes_max(20_000);
    let (store, database) = open_with(&folder, options).unwrap();
    assert!(database.submit_would_block());
    let table = database.table("things").unwrap();
    assert!(!database.submit_would_block());
    store.database("other").unwrap();
    assert!(database.submit_would_block());
    put(&database, table, b"", b"");
    let _open = OpenOnDrop(&folder);
    folder.close_for("data.btree");
    // With the checkpoint held back, a missed warning would hang.
    let keys = (0..=255).take_while(|_| !database.submit_would_block());
    let written = keys.map(|key| put(&database, table, &[key], &[0; 100]));
    assert!((120..160).contains(&written.collect::<Vec<_>>().len()));
}

#[test]
fn the_lease_of_another_transaction_would_block() {
    let (_store, database, table) = support::open();
    let mut seen = Vec::new();
    let result = database.transact(|plan| {
        seen.push(database.submit_would_block());
        plan.guard(table, b"hot");
        if seen.len() < 4 {
            thread::scope(|scope| drop(scope.spawn(|| put(&database, table, b"hot", b""))));
        }
        Ok::<_, Error>(())
    });
    result.unwrap();
    assert_eq!(seen, [false, false, false, true]);
    assert!(!database.submit_would_block());
}
