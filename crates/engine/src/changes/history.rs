//! The undo log (*history*): the before-images of each transaction's writes, which incremental backups use for
//! point-in-time restore.
//!
//! It is optional, and retained until a backup holds it. Each transaction has one [`changeset`], keyed
//! and split like its [log record](super::record).

use std::ops::Bound::{Excluded, Unbounded};
use std::ops::ControlFlow;

use bonsaidb_store::{ALL_KEYS, Direction, Plan, Read, Scope, Snapshot, TableId};

use super::gaps::{self, Gap};
use super::record::PIECE_BYTES;
use super::retention::{HISTORY_SEGMENTS, Segment};
use crate::changeset::{self, Changeset, State, key_of, split_key};
use crate::tables::{META_TABLE, intact_keys, replicated_table};
use crate::{Error, Result};

/// The table of the history.
const HISTORY_TABLE: &str = "history";

/// The key prefix that marks an unreadable before-image.
const DAMAGED: &str = "~damaged";

/// Creates or drops the table, as the setting says. Without a setting, the database stays as it is.
pub fn update(plan: &mut Plan<'_>, setting: Option<bool>) -> Result<()> {
    let exists = plan.find_table(HISTORY_TABLE, Scope::Replicated).is_some();
    if setting.unwrap_or(exists) == exists {
        return Ok(());
    }
    let table = plan.table(HISTORY_TABLE, Scope::Replicated)?;
    if !exists {
        return Ok(());
    }
    let meta = plan.table(META_TABLE, Scope::Replicated)?;
    for segment in Segment::read_all(plan, meta, HISTORY_SEGMENTS)? {
        plan.delete(meta, Segment::key_of(HISTORY_SEGMENTS, segment.last));
    }
    Ok(plan.drop_table(table)?)
}

/// Deletes all before-images. The history stays enabled, if it is.
pub fn clear(plan: &mut Plan<'_>) -> Result<()> {
    let exists = plan.find_table(HISTORY_TABLE, Scope::Replicated).is_some();
    update(plan, Some(false))?;
    update(plan, Some(exists))
}

/// Returns the history table, if history is enabled.
pub fn find(snapshot: &Snapshot) -> Option<TableId> {
    snapshot.find_table(HISTORY_TABLE, Scope::Replicated)
}

/// Returns the gaps before the transactions of the history. Damage hides them, so that it prevents no backup.
pub fn gaps(snapshot: &Snapshot) -> Result<Vec<Gap>> {
    let read = |history| -> Result<_> {
        let first = intact_keys(snapshot, history, ALL_KEYS, 1)?.pop();
        let first = first
            .and_then(|key| key.first_chunk().copied())
            .map_or(u64::MAX, u64::from_be_bytes);
        // A gap just before the first transaction ends at `first - 1`.
        gaps::after(
            snapshot,
            replicated_table(snapshot, META_TABLE),
            first.saturating_sub(2),
        )
    };
    match find(snapshot).map(read).transpose() {
        Err(error) if error.is_damaged_data() => Ok(Vec::new()),
        found => Ok(found?.unwrap_or_default()),
    }
}

/// Adds the before-image of a key, or a marker that it is damaged.
pub fn record<T: AsRef<[u8]>>(
    before_images: &mut Changeset,
    key: &[u8],
    before: Result<Option<T>>,
) -> Result<()> {
    match before {
        Err(error) if error.is_damaged_data() => before_images.push(&key_of(DAMAGED, key), None),
        before => before_images.push(key, before?.as_ref().map(T::as_ref)),
    }
    Ok(())
}

/// Appends the before-images, after the transaction's log record. An empty changeset is stored too, so that gaps are
/// detectable.
pub fn append(plan: &mut Plan<'_>, history: TableId, changes: &[u8]) {
    let (first, others) = changes.split_at(changes.len().min(PIECE_BYTES));
    plan.append_part(history, &[], first.to_vec());
    for (number, piece) in (1_u32..).zip(others.chunks(PIECE_BYTES)) {
        plan.append_part(history, &number.to_be_bytes(), piece.to_vec());
    }
}

/// Calls `visit` with each transaction id and its changeset, in order. A damaged page gives one error, with an id that
/// is not below those in it.
pub fn visit(
    snapshot: &Snapshot,
    history: TableId,
    mut visit: impl FnMut(u64, Result<Vec<u8>>) -> Result<()>,
) -> Result<()> {
    let mut rows = snapshot.range_past_damage(history, ALL_KEYS, Direction::Ascending)?;
    let mut last = None;
    rows.visit_all(|key, piece| {
        if key.is_empty() {
            return Ok(ControlFlow::Continue(())); // a damaged branch that ends before this table
        }
        let (transaction, number) = key.split_first_chunk().ok_or_else(damaged)?;
        let transaction = u64::from_be_bytes(*transaction);
        match piece {
            Err(error) => {
                last = None; // The page may have its other pieces.
                visit(transaction, Err(error.into()))?;
            }
            Ok(piece) if number.is_empty() => {
                let record = last.replace((transaction, piece.to_vec()));
                record.map_or(Ok(()), |(transaction, changes)| {
                    visit(transaction, Ok(changes))
                })?;
            }
            // Other pieces belong to a partly trimmed record.
            Ok(piece) => {
                if let Some((_, changes)) = last.as_mut().filter(|last| last.0 == transaction) {
                    changes.extend_from_slice(piece);
                }
            }
        }
        Ok::<_, Error>(ControlFlow::Continue(()))
    })?;
    last.map_or(Ok(()), |(transaction, changes)| {
        visit(transaction, Ok(changes))
    })
}

/// Plans the deletion of the history up to the last before-image of a container. No earlier state can then be restored.
pub(crate) fn trim_past(plan: &mut Plan<'_>, snapshot: &Snapshot, container: &str) -> Result<()> {
    let Some(history) = find(snapshot) else {
        return Ok(());
    };
    let (prefix, mut end) = (key_of(container, &[]), 0);
    visit(snapshot, history, |transaction, changes| {
        // No state before a damaged changeset can be restored anyway.
        let changes = changes.unwrap_or_default();
        let images = read(&changes).unwrap_or_default();
        if images.iter().any(|(key, _)| key.starts_with(&prefix)) {
            end = transaction + 1;
        }
        Ok(())
    })?;
    let end = end.to_be_bytes();
    for key in intact_keys(
        snapshot,
        history,
        (Unbounded, Excluded(&end[..])),
        usize::MAX,
    )? {
        plan.delete(history, key);
    }
    Ok(())
}

/// A key and its before-image.
type BeforeImage<'a> = (Vec<u8>, State<&'a [u8]>);

/// Decodes the before-images of a changeset, in order.
pub fn read(mut changes: &[u8]) -> Result<Vec<BeforeImage<'_>>> {
    let mut read = Vec::new();
    let mut key = Vec::new();
    while !changes.is_empty() {
        let before = changeset::decode_next(&mut changes, &mut key).ok_or_else(damaged)?;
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
