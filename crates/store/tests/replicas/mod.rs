//! Tests of Raft replicas in the storage engine, and their fixture: a running node with a counter workload.

mod batches;
mod entries;
mod simulation;
mod snapshots;

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};

use bonsaidb_store::{
    Content, Database, Direction, Entry, EntryId, Error, Folder, Import, LogIndex, Pending, Plan,
    Proposal, RaftLog, Read, Replica, Scope, Step, Store,
};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};

use crate::support::{ALL, entries, open_with, tiny, with_seeds};

const COUNT: &[u8] = b"count";

type PendingCommit = Pending<((), Option<LogIndex>), Error>;

/// A node that is running.
struct RunningNode {
    store: Store,
    database: Database,
    replica: Replica,
    proposals: Arc<Mutex<VecDeque<Proposal>>>,
    /// Uncommitted transactions, each with its mark.
    waiting: Vec<(u64, PendingCommit)>,
}

fn transact(plan: &mut Plan<'_>, mark: u64) -> Result<(), Error> {
    let things = plan.table("things", Scope::Replicated)?;
    let marks = plan.table("marks", Scope::Replicated)?;
    let count = plan.get_guarded(things, COUNT)?;
    let count = count.map_or(0, |count| u64::from_be_bytes((&*count).try_into().unwrap()));
    plan.put(things, COUNT.to_vec(), (count + 1).to_be_bytes().to_vec());
    plan.append(marks, b"", mark.to_be_bytes().to_vec());
    record_locally(plan, mark)
}

/// Writes the node-local rows for a mark.
fn record_locally(plan: &mut Plan<'_>, mark: u64) -> Result<(), Error> {
    let noted = plan.table("noted", Scope::Node)?;
    plan.append(noted, b"", mark.to_be_bytes().to_vec());
    Ok(())
}

/// Writes the node-local rows for an entry from another leader.
fn local_effects(plan: &mut Plan<'_>, entry: &Entry) -> Result<(), Error> {
    let marks = plan.find_table("marks", Scope::Replicated);
    let mut found = Vec::new();
    entry.visit(|table, _, value| {
        if Some(table) == marks {
            found.push(u64::from_be_bytes(value.unwrap().try_into().unwrap()));
        }
    });
    found
        .into_iter()
        .try_for_each(|mark| record_locally(plan, mark))
}

fn marks(database: &Database, name: &str) -> Vec<u64> {
    let snapshot = database.snapshot().unwrap();
    let scope = if name == "noted" {
        Scope::Node
    } else {
        Scope::Replicated
    };
    let Some(table) = snapshot.find_table(name, scope) else {
        return Vec::new();
    };
    let rows = entries(&snapshot, table, ALL, Direction::Ascending);
    let marks = rows.into_iter();
    marks
        .map(|(_, mark)| u64::from_be_bytes(mark.try_into().unwrap()))
        .collect()
}

fn send_snapshot(from: &Replica, to: &Store) -> Result<(), Error> {
    to.install(snapshots::transfer(from, to, usize::MAX)?.0)
}

impl RunningNode {
    fn open(folder: &Arc<impl Folder>, random: &mut Random) -> Self {
        // The memtables must hold all pending transactions, or back-pressure would block this single thread.
        let room = [20_000, 60_000][random.below(2)];
        let options = tiny(random).memtable_bytes_max(room);
        let (store, database) = open_with(folder, options).unwrap();
        drop(database);
        store.replicate("test", None).unwrap();
        Self::of(store)
    }

    fn of(store: Store) -> Self {
        let database = store.database("test").unwrap();
        let replica = store.replica("test").unwrap();
        let proposals = Arc::<Mutex<VecDeque<_>>>::default();
        let sent = Arc::clone(&proposals);
        replica.on_propose(move |proposal| sent.lock().unwrap().push_back(proposal));
        Self {
            store,
            database,
            replica,
            proposals,
            waiting: Vec::new(),
        }
    }

    /// Installs a snapshot of another node.
    fn install(self, from: &Replica) -> Self {
        // The first transfer is interrupted.
        let state = from.snapshot().unwrap().state();
        let cut_off = self.store.receive("test", state).unwrap();
        let second = self.store.receive("test", state);
        assert!(matches!(second, Err(Error::SnapshotInProgress { .. })));
        drop(cut_off);
        self.check();
        send_snapshot(from, &self.store).unwrap();
        let installed = Self::of(self.store);
        // Rebuild the node-local table.
        let marks = marks(&installed.database, "marks");
        let made = installed.database.derive(|plan| {
            let noted = plan.table("noted", Scope::Node)?;
            for (place, mark) in (0_u64..).zip(&marks) {
                plan.put(
                    noted,
                    place.to_be_bytes().to_vec(),
                    mark.to_be_bytes().to_vec(),
                );
            }
            Ok::<_, Error>(())
        });
        made.unwrap();
        installed.database.flush().unwrap();
        installed
    }

    fn check(&self) {
        let snapshot = self.database.snapshot().unwrap();
        let count = snapshot.find_table("things", Scope::Replicated);
        let count = count.and_then(|table| snapshot.get(table, COUNT).unwrap());
        let count = count.map_or(0, |count| u64::from_be_bytes((&*count).try_into().unwrap()));
        let marks = marks(&self.database, "marks");
        assert_eq!(marks.len() as u64, count, "1: {marks:?}");
        assert_eq!(
            self::marks(&self.database, "noted"),
            marks,
            "2: what the node has noted"
        );
    }
}

/// Returns a single-node group with the given number of transactions.
fn single_node(folder: &Arc<impl Folder>, transactions: u64) -> RunningNode {
    let up = RunningNode::open(folder, &mut Random::new(1));
    let entries = up.replica.entries();
    let append = |step| {
        let index = LogIndex::from(entries.last().index.as_u64() + 1);
        entries
            .append([(EntryId { term: 1, index }, step)])
            .unwrap();
        entries.sync().unwrap();
        index
    };
    up.replica
        .apply(append(Step::Known(Content::Empty)), &local_effects)
        .unwrap();
    assert!(up.replica.lead(1));
    for mark in 0..transactions {
        let pending = up.database.submit(|plan| transact(plan, mark)).unwrap();
        let proposal = up.proposals.lock().unwrap().pop_front().unwrap();
        up.replica
            .apply(append(Step::Proposed(proposal)), &local_effects)
            .unwrap();
        pending.wait().unwrap();
    }
    up
}

fn append_empty(entries: &RaftLog, term: u64, index: u64) -> LogIndex {
    let index = LogIndex::from(index);
    entries
        .append([(EntryId { term, index }, Step::Known(Content::Empty))])
        .unwrap();
    index
}
