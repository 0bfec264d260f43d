//! What documents and keys were before transactions changed them. With it and a later state, a series of backups restores the state after any
//! transaction.
//!
//! It is kept if the configuration says so, until a backup has it. Each transaction has a [changeset](crate::changeset) of the former values, under the sequence of its
//! [record](super) and in pieces like that.

use std::ops::ControlFlow;

use bonsaidb_store::{Database, Plan, Scope, Snapshot, TableId};

use super::PIECE_BYTES;
use super::retention::{HISTORY_SEGMENTS, Segment};
use crate::Error;
use crate::changeset::{self, Changeset, State, key_of, split_key};
use crate::tables::{META_TABLE, scan};

/// The table of the history.
pub const HISTORY_TABLE: &str = "history";

/// Stands in front of the key of what could not be read.
const DAMAGED: &str = "~damaged";

/// Creates the table if history is to be kept, and drops it if not.
pub fn update(database: &Database, is_kept: bool) -> Result<(), Error> {
    let found = database.snapshot()?;
    if found.find_table(HISTORY_TABLE, Scope::Replicated).is_some() == is_kept {
        return Ok(());
    }
    database.transact(|plan| {
        let table = plan.table(HISTORY_TABLE, Scope::Replicated)?;
        if is_kept {
            return Ok(());
        }
        let meta = plan.table(META_TABLE, Scope::Replicated)?;
        for segment in Segment::read_all(plan, meta, HISTORY_SEGMENTS)? {
            plan.delete(meta, Segment::key_of(HISTORY_SEGMENTS, segment.last));
        }
        plan.drop_table(table).map_err(Error::from)
    })?;
    Ok(())
}

pub fn find(snapshot: &Snapshot) -> Option<TableId> {
    snapshot.find_table(HISTORY_TABLE, Scope::Replicated)
}

/// Notes what there was under a key before a transaction, or that it is damaged.
pub fn note<T: AsRef<[u8]>>(
    former: &mut Changeset,
    key: &[u8],
    before: Result<Option<T>, Error>,
) -> Result<(), Error> {
    match before {
        Err(error) if error.is_damaged_value() => former.push(&key_of(DAMAGED, key), None),
        before => former.push(key, before?.as_ref().map(T::as_ref)),
    }
    Ok(())
}

/// Adds a changeset to a transaction whose record was added last. An empty one says that nothing is missing.
pub fn append(plan: &mut Plan<'_>, history: TableId, changes: &[u8]) {
    let (first, others) = changes.split_at(changes.len().min(PIECE_BYTES));
    plan.append_part(history, &[], first.to_vec());
    for (number, piece) in (1_u32..).zip(others.chunks(PIECE_BYTES)) {
        plan.append_part(history, &number.to_be_bytes(), piece.to_vec());
    }
}

/// Calls `visit` with each transaction and its changeset, or why that cannot be read, in their order.
pub fn visit(
    snapshot: &Snapshot,
    history: TableId,
    mut visit: impl FnMut(u64, Result<Vec<u8>, Error>) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut rows = scan(snapshot, history)?;
    let mut last = None;
    loop {
        let mut row = None;
        rows.visit_all(|key, piece| {
            row = Some((key.to_vec(), piece.map(<[u8]>::to_vec)));
            Ok::<_, Error>(ControlFlow::Break(()))
        })?;
        let Some((key, piece)) = row else {
            break;
        };
        let (transaction, number) = key.split_first_chunk().ok_or_else(damaged)?;
        let transaction = u64::from_be_bytes(*transaction);
        if number.is_empty() {
            let record = last.replace((transaction, piece.map_err(Error::from)));
            record.map_or(Ok(()), |(transaction, changes)| visit(transaction, changes))?;
        } else if let Some((_, changes)) = last.as_mut().filter(|last| last.0 == transaction) {
            match (&mut *changes, piece) {
                (Ok(changes), Ok(piece)) => changes.extend_from_slice(&piece),
                (Ok(_), Err(error)) => *changes = Err(error.into()),
                (Err(_), _) => {}
            }
        }
        // Others are the rest of what is being trimmed.
    }
    last.map_or(Ok(()), |(transaction, changes)| visit(transaction, changes))
}

/// A key, and what there was under it.
type Former<'a> = (Vec<u8>, State<&'a [u8]>);

/// Returns what there was under the keys of a changeset, in the order of the changes.
pub fn read(mut changes: &[u8]) -> Result<Vec<Former<'_>>, Error> {
    let mut read = Vec::new();
    let mut key = Vec::new();
    while !changes.is_empty() {
        let before = changeset::take(&mut changes, &mut key).ok_or_else(damaged)?;
        read.push(match (split_key(&key), before) {
            (Some((DAMAGED, key)), _) => (key.to_vec(), State::Damaged),
            _ => (key.clone(), before.into()),
        });
    }
    Ok(read)
}

fn damaged() -> Error {
    Error::damaged("the history")
}
