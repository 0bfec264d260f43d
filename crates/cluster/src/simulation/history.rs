//! The workload and the checker of the Raft simulation tests: it records the outcome of each write, and verifies the
//! replicas against that history.
//!
//! A transaction appends its number, the *mark*, and mixes it into a checksum that it has read. Each node also records
//! the marks in a node-local table.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bonsaidb_store::{
    Database, Direction, Entry, Error, LogIndex, Pending, Plan, Read, Replica, Scope, TableId,
};

/// A transaction that waits for its group, with its mark.
pub(super) type Write = (u64, Pending<((), Option<LogIndex>), Error>);

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct History {
    pub last_mark: u64,
    pub acknowledged: BTreeSet<u64>,
    pub refused: BTreeSet<u64>,
    pub undecided: BTreeSet<u64>,
    /// The first checksum that was observed at each index.
    checksums: BTreeMap<LogIndex, u64>,
}

impl History {
    pub fn submit(&mut self, database: &Database) -> Option<Write> {
        self.last_mark += 1;
        let mark = self.last_mark;
        let pending = database.submit(|plan| transact(plan, mark));
        if pending.is_err() {
            self.refused.insert(mark);
        }
        Some((mark, pending.ok()?))
    }

    /// Records the result of a completed transaction.
    pub fn record(&mut self, (mark, pending): Write) {
        match pending.wait() {
            Ok(_) => self.acknowledged.insert(mark),
            Err(Error::Undecided { .. }) => self.undecided.insert(mark),
            Err(_) => self.refused.insert(mark),
        };
    }

    /// Compares a replica with all that were seen at the same index.
    pub fn observe(&mut self, database: &Database, replica: &Replica) -> Result<(), Error> {
        let snapshot = database.snapshot()?;
        let found = checksum(
            &snapshot,
            snapshot.find_table("checksum", Scope::Replicated),
        )?;
        let index = replica.applied()?.index;
        let expected = *self.checksums.entry(index).or_insert(found);
        assert_eq!(found, expected, "1: replicas differ at index {index}");
        Ok(())
    }

    /// Checks a replica that has applied everything.
    pub fn check(&self, database: &Database) {
        let snapshot = database.snapshot().unwrap();
        let read = |scope| {
            let all = (Bound::Unbounded, Bound::Unbounded);
            let table = snapshot.find_table("marks", scope).into_iter();
            let rows =
                table.flat_map(|table| snapshot.range(table, all, Direction::Ascending).unwrap());
            rows.map(|row| decode(&row.unwrap().1)).collect::<Vec<_>>()
        };
        let marks = read(Scope::Replicated);
        let found = checksum(
            &snapshot,
            snapshot.find_table("checksum", Scope::Replicated),
        );
        assert_eq!(
            marks.iter().copied().fold(0, mix),
            found.unwrap(),
            "2: a write rests on a missing one"
        );
        // A snapshot does not include node-local rows.
        assert!(
            marks.ends_with(&read(Scope::Node)),
            "2: the notes of a node differ"
        );
        let marks = BTreeSet::from_iter(marks);
        assert_eq!(
            self.acknowledged.difference(&marks).next(),
            None,
            "3: an acknowledged write is lost"
        );
        assert_eq!(
            self.refused.intersection(&marks).next(),
            None,
            "3: a refused write is there"
        );
    }
}

/// All replicated rows, as a snapshot has them.
pub(super) fn rows(replica: &Replica) -> Vec<Vec<u8>> {
    let mut copy = replica.snapshot().unwrap();
    std::iter::from_fn(|| copy.next_chunk().unwrap()).collect()
}

pub(super) fn transact(plan: &mut Plan<'_>, mark: u64) -> Result<(), Error> {
    let table = plan.table("checksum", Scope::Replicated)?;
    plan.guard(table, b"");
    let mixed = mix(checksum(plan, Some(table))?, mark);
    plan.put(table, Vec::new(), mixed.to_be_bytes().to_vec());
    append(plan, Scope::Replicated, mark)?;
    append(plan, Scope::Node, mark)
}

/// Records the mark of an entry from another leader.
pub(super) fn local_effects(plan: &mut Plan<'_>, entry: &Entry) -> Result<(), Error> {
    let marks = plan.find_table("marks", Scope::Replicated);
    let mut mark = None;
    entry.visit(|table, _, value| {
        if Some(table) == marks {
            mark = value.map(decode);
        }
    });
    mark.map_or(Ok(()), |mark| append(plan, Scope::Node, mark))
}

fn append(plan: &mut Plan<'_>, scope: Scope, mark: u64) -> Result<(), Error> {
    let table = plan.table("marks", scope)?;
    // Long enough that records span sectors and segments.
    plan.append(table, b"", mark.to_be_bytes().repeat(12));
    Ok(())
}

fn checksum(reader: &impl Read, table: Option<TableId>) -> Result<u64, Error> {
    let value = table.map(|table| reader.get(table, b"")).transpose()?;
    Ok(value.flatten().map_or(0, |value| decode(&value)))
}

fn mix(checksum: u64, mark: u64) -> u64 {
    checksum.wrapping_mul(1_000_003).wrapping_add(mark)
}

fn decode(value: &[u8]) -> u64 {
    u64::from_be_bytes(*value.first_chunk().unwrap())
}
