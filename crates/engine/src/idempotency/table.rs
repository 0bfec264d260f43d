//! The durable tier of idempotent results: a replicated table, whose rows commit with their transactions.
//!
//! Client, 16 bytes ‖ slot, 2 bytes big-endian -> write number, varint ‖ planning time in Unix milliseconds, varint ‖
//! CRC-32 of the transaction, 4 bytes little-endian ‖ outcome length, varint ‖ outcome. A long outcome uses [overflow
//! rows](crate::documents::overflow) in the same table.
//!
//! The outcome holds only what the request lacks, in operation order: each assigned id (length, varint ‖ id), and the
//! revision counter of each update or overwrite (varint). The result of a modification or an upsert is in Pot, after its
//! length (varint). The key-value outputs follow, in Pot. The outcome of a view deletion is its count (varint).
//!
//! The token [of a request](WriteToken::of_request) has the checksum 0, and all results in Pot.
//!
//! The conflict of a closure transaction is recorded too, as is a refused retry in a cluster: with
//! an inverted checksum and the error in Pot as its outcome.
//!
//! 1. The record commits atomically with its transaction.
//! 2. The record is in the read set. Of two concurrent attempts, one retries and finds the other's result.

use std::ops::{Bound, ControlFlow};

use bonsaidb_store::{Direction, Plan, Read, Snapshot, TableId};

use super::{Record, SlotKey};
use crate::documents::overflow;
use crate::tables::{continue_if, scan};
use crate::{Error, Result, varint};

/// The table of idempotency records.
pub const IDEMPOTENCY_TABLE: &str = "outcomes";

/// The outcome in a row.
pub(super) struct StoredOutcome<'r> {
    pub checksum: u32,
    /// The length of an outcome in overflow rows, or 0.
    pub overflow: usize,
    /// The outcome, unless it is in overflow rows.
    pub inline: &'r [u8],
}

pub(super) fn decode_row(mut row: &[u8]) -> Result<Record<StoredOutcome<'_>>> {
    let number = varint::split(&mut row).ok_or_else(damaged)?;
    let recorded_at_ms = varint::split(&mut row).ok_or_else(damaged)?;
    let (checksum, mut inline) = row.split_first_chunk().ok_or_else(damaged)?;
    let length = varint::split_length(&mut inline).ok_or_else(damaged)?;
    let is_long = length > overflow::INLINE_BYTES_MAX;
    Ok(Record {
        number,
        recorded_at_ms,
        outcome: StoredOutcome {
            checksum: u32::from_le_bytes(*checksum),
            overflow: if is_long { length } else { 0 },
            inline,
        },
    })
}

/// Returns the keys of up to `count` expired records after `after`.
pub fn expired(
    snapshot: &Snapshot,
    table: TableId,
    after: &[u8],
    now_ms: u64,
    count: usize,
) -> Result<Vec<Vec<u8>>> {
    let range = (Bound::Excluded(after), Bound::Unbounded);
    let mut keys = Vec::new();
    let mut rows = snapshot.range_past_damage(table, range, Direction::Ascending)?;
    rows.visit_all(|key, row| {
        // Longer keys are overflow rows.
        if key.len() == size_of::<SlotKey>()
            && let Ok(row) = row
            && decode_row(row)?.is_expired(now_ms)
        {
            keys.push(key.to_vec());
        }
        Ok::<_, Error>(continue_if(keys.len() < count))
    })?;
    Ok(keys)
}

/// Removes the last write of a slot, unless the client has used the slot again.
pub fn remove_expired(plan: &mut Plan<'_>, table: TableId, key: &[u8], now_ms: u64) -> Result<()> {
    let Some(row) = plan.get_guarded(table, key)? else {
        return Ok(());
    };
    let last = decode_row(&row)?;
    if last.is_expired(now_ms) {
        plan.delete(table, key.to_vec());
        overflow::replace(plan, table, key, last.outcome.overflow, Vec::new());
    }
    Ok(())
}

/// Fails if a record is damaged or incomplete.
pub fn verify(snapshot: &Snapshot, table: TableId) -> Result<()> {
    let mut rows = scan(snapshot, table)?;
    rows.visit_all(|key, row| {
        if key.len() == size_of::<SlotKey>()
            && let Ok(row) = row
        {
            let length = decode_row(row)?.outcome.overflow;
            if !overflow::is_intact(snapshot, table, key, length)? {
                return Err(damaged());
            }
        }
        Ok(ControlFlow::Continue(()))
    })
}

pub(super) fn damaged() -> Error {
    Error::damaged("the idempotency table")
}
