//! Tests of closure transactions with priority, which the simulation lacks.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::thread::{scope, sleep};
use std::time::Duration;

use bonsaidb_core::Result;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::seeds::seeds;
use serde::{Deserialize, Serialize};

use crate::machines::{Machine, configuration, until, wait};

/// Only the validation of queries keeps two entries from having one position.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "entries")]
#[index(position)]
struct Entry {
    position: u64,
    mark: String,
}

fn with_entries(configuration: StorageConfiguration) -> StorageConfiguration {
    configuration.with_schema::<Entry>().unwrap()
}

/// Returns the machines of a cluster with the database `ledger`.
fn start(count: usize) -> Vec<Machine> {
    let mut machines = vec![Machine::with(with_entries).bootstrap()];
    let storage = &machines[0].storage;
    storage.create_database::<Entry>("ledger", false).unwrap();
    for _ in 1..count {
        machines.push(Machine::with(with_entries).join(&machines[0]));
    }
    machines.iter().for_each(Machine::wait_converged);
    machines
}

fn ledger(machine: &Machine) -> Database {
    machine.database::<Entry>("ledger")
}

fn leads(machine: &Machine) -> bool {
    ledger(machine).access().engine.store.takes_writes()
}

/// Regression: the writes that it delayed filled the window of admission, so it waited for them until its lease ended.
#[test]
fn a_closure_with_priority_passes_the_writes_that_it_delays() {
    let machines = start(2);
    for db in machines.iter().map(ledger) {
        let write = |bytes| {
            let mark = "x".repeat(bytes);
            let entry = Entry { position: 0, mark };
            entry.overwrite_into(&1, &db).map(drop).unwrap();
        };
        let attempts = scope(|scope| {
            db.transact(|tx| {
                Entry::get(&1, tx)?;
                match tx.attempt() {
                    few @ ..4 => _ = scope.spawn(move || write(few as usize)),
                    4 => _ = [(); 2].map(|()| scope.spawn(move || write(4 << 20))),
                    _ => {}
                }
                sleep(Duration::from_millis(700));
                Entry::get(&2, tx)?;
                Entry::default().push_into(tx)?;
                Ok(tx.attempt())
            })
        });
        assert!(matches!(attempts, Ok(..=4)), "{attempts:?}");
    }
}

/// Returns the last entry. All ways to read it must agree.
fn last(tx: &impl Connection) -> Result<Option<Entry>> {
    let found = Entry::find(tx).order_by(|e| e.position.desc()).first()?;
    let length = found.as_ref().map_or(0, |one| one.contents.position + 1);
    assert_eq!(Entry::find(tx).count()?, length);
    let Some(found) = found else { return Ok(None) };
    let by_id = Entry::get(&found.header.id, tx)?.map(|one| one.contents);
    assert_eq!(by_id, Some(found.contents));
    Ok(by_id)
}

fn append(tx: &impl Connection, mark: &str, pause: Duration) -> Result<Option<Entry>> {
    let position = last(tx)?.map_or(0, |last| last.position + 1);
    sleep(pause);
    let mark = mark.to_owned();
    Entry { position, mark }.push_into(tx)?;
    last(tx)
}

#[derive(Default)]
struct History {
    /// The handle of each machine. The clients end when there is none.
    handles: Mutex<Vec<Database>>,
    /// The last entry that each successful closure has seen or appended.
    seen: Mutex<Vec<Entry>>,
    length: AtomicU64,
    /// The successes of each client. The slow one counts only those with priority.
    successes: [AtomicU64; 5],
}

impl History {
    fn run_client(&self, client: usize) {
        for number in 0.. {
            let Some(db) = self.handles.lock().unwrap().get(number % 3).cloned() else {
                return;
            };
            let (before, mark) = (self.length.load(SeqCst), format!("{client}: {number}"));
            let result = match client {
                0 => db.transact_read_only(|tx| {
                    let first = last(tx)?;
                    sleep(Duration::from_millis(20));
                    assert_eq!(last(tx)?, first);
                    Ok((first, true))
                }),
                1 => db.transact(|tx| Ok((last(tx)?, true))),
                2 => db.transact(|tx| {
                    let slow = append(tx, &mark, Duration::from_millis(60))?;
                    Ok((slow, tx.attempt() >= 4))
                }),
                _ => db.transact(|tx| Ok((append(tx, &mark, Duration::ZERO)?, true))),
            };
            // After an error, the outcome is unknown.
            if let Ok((entry, counts)) = result {
                let length = entry.as_ref().map_or(0, |entry| entry.position + 1);
                assert!(length >= before + u64::from(client > 1), "{mark} is stale");
                self.length.fetch_max(length, SeqCst);
                self.seen.lock().unwrap().extend(entry);
                self.successes[client].fetch_add(counts.into(), SeqCst);
            }
            sleep(Duration::from_millis(20));
        }
    }

    fn wait_for_all_clients(&self) {
        for successes in &self.successes {
            let before = successes.load(SeqCst);
            until(|| successes.load(SeqCst) > before);
        }
    }
}

/// Ends the clients, also after a panic.
struct Running<'a>(&'a History);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.handles.lock().unwrap().clear();
    }
}

/// Each closure appends an entry at the position that its queries have found. So the ledger is the serial order.
#[test]
fn closures_are_strictly_serializable_across_failovers() {
    let (mut machines, history) = (start(3), &History::default());
    *history.handles.lock().unwrap() = machines.iter().map(ledger).collect();
    scope(|scope| {
        let _running = Running(history);
        for client in 0..history.successes.len() {
            scope.spawn(move || history.run_client(client));
        }
        for seed in seeds(2) {
            history.wait_for_all_clients();
            sleep(Duration::from_millis(seed * 97 % 300));
            let old = wait(|| machines.iter().position(leads).ok_or("none leads"));
            let machine = &mut machines[old];
            machine.kill();
            history.wait_for_all_clients();
            let program = with_entries(configuration(machine.path()));
            machine.start_with(program).unwrap();
            let handle = ledger(machine);
            history.handles.lock().unwrap()[old] = handle;
            machine.wait_converged();
            machine.lead();
        }
        history.wait_for_all_clients();
    });
    let db = ledger(&machines[0]);
    let entries = wait(|| Entry::find(&db).order_by(|e| e.position).documents());
    let mut marks = BTreeSet::new();
    for (entry, position) in entries.iter().zip(0..) {
        assert_eq!(entry.contents.position, position, "a conflict was missed");
        assert!(marks.insert(&entry.contents.mark), "{entry:?} is repeated");
    }
    for seen in &*history.seen.lock().unwrap() {
        let stored = entries.get(usize::try_from(seen.position).unwrap());
        assert_eq!(stored.map(|entry| &entry.contents), Some(seen));
    }
}
