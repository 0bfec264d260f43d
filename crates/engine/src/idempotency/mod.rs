//! The store of idempotent results, from which the retry of a write gets the result of its first attempt.
//!
//! A [`WriteToken`] names a *slot* of a client, and each slot has one [`Record`]: its last write. The key, the lookup and the retention
//! are defined here. A record is as durable as its write, so it is in exactly one of two tiers:
//!
//! - The [`table`] of a database has the records that commit with a transaction. They survive restarts, and are replicated.
//! - The [`MemoryTier`] has the records of all other writes, such as buffered key-value writes and calls of custom APIs.
//!
//! The [`Effect`](bonsaidb_core::internal::request::Effect) of a request selects the tier.

mod checksum;
mod memory;
mod table;
mod write;

use bonsaidb_core::internal::request::write::WriteToken;
pub use memory::MemoryTier;
pub use table::{IDEMPOTENCY_TABLE, expired, remove_expired, verify};
pub(crate) use write::IdempotentWrite;

use crate::{Error, Result};

/// The key of a record: client, 16 bytes ‖ slot, 2 bytes big-endian.
type SlotKey = [u8; 18];

fn slot_key(token: &WriteToken) -> SlotKey {
    let mut key = SlotKey::default();
    key[..16].copy_from_slice(&token.client);
    key[16..].copy_from_slice(&token.slot.to_be_bytes());
    key
}

/// The last write of a slot.
#[derive(Debug)]
struct Record<O> {
    number: u64,
    /// The time of its outcome, by the clock of the tier.
    recorded_at_ms: u64,
    outcome: O,
}

impl<O> Record<O> {
    /// Returns the outcome if `token` retries this write, and `None` if it is a later write. Fails for an earlier one.
    fn lookup(&self, token: &WriteToken) -> Result<Option<&O>> {
        let (WriteToken { slot, number, .. }, last) = (*token, self.number);
        if number < last {
            return Err(Error::OutdatedWrite { slot, number, last });
        }
        Ok((number == last).then_some(&self.outcome))
    }

    /// Whether the retry window has passed. Setting the clock back expires nothing.
    fn is_expired(&self, now_ms: u64) -> bool {
        let age_ms = now_ms.saturating_sub(self.recorded_at_ms);
        u128::from(age_ms) >= WriteToken::RETENTION.as_millis()
    }
}
