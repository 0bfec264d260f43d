//! The volatile tier of idempotent results, for writes that commit no transaction under their token.
//!
//! 1. A record exists from the start of its write, so a concurrent retry finds it. It is never evicted before the write ends.
//! 2. Finished records expire, and the oldest are evicted beyond a budget. Protected records have a budget of their own.

use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

use bonsaidb_core::internal::request::write::WriteToken;

use super::{Record, SlotKey, slot_key};
use crate::Result;

/// The budget of each eviction queue.
const BYTES_MAX: usize = 64 << 20;
/// The approximate overhead of a record.
const RECORD_BYTES: usize = 512;
/// The time of a record whose write has not ended.
const RUNNING: u64 = u64::MAX;

/// The in-memory records. `O` is a shared handle to an outcome that may still be pending.
#[derive(Debug)]
pub struct MemoryTier<O> {
    records: HashMap<SlotKey, Record<O>>,
    /// The unprotected and the protected records.
    queues: [EvictionQueue; 2],
    /// The origin of the monotonic clock.
    origin: Instant,
}

/// The sizes of finished records, by time and key.
#[derive(Debug, Default)]
struct EvictionQueue {
    sizes: BTreeMap<(u64, SlotKey), usize>,
    bytes: usize,
}

impl<O> Default for MemoryTier<O> {
    fn default() -> Self {
        Self {
            records: HashMap::new(),
            queues: Default::default(),
            origin: Instant::now(),
        }
    }
}

impl<O: Clone> MemoryTier<O> {
    /// Returns the outcome of an earlier attempt. Without one, it records `outcome`, and the caller must [`finish`](Self::finish) the write.
    pub fn begin(&mut self, token: &WriteToken, outcome: O) -> Result<Option<O>> {
        let key = slot_key(token);
        if let Some(last) = self.records.get(&key) {
            if let Some(outcome) = last.lookup(token)? {
                return Ok(Some(outcome.clone()));
            }
            for queue in &mut self.queues {
                queue.bytes -= queue.sizes.remove(&(last.recorded_at_ms, key)).unwrap_or(0);
            }
        }
        let record = Record {
            number: token.number,
            recorded_at_ms: RUNNING,
            outcome,
        };
        self.records.insert(key, record);
        Ok(None)
    }

    /// Starts the retention of a write whose outcome has `bytes`, unless a later write has its slot.
    pub fn finish(&mut self, token: &WriteToken, bytes: usize, is_protected: bool) {
        let now_ms = u64::try_from(self.origin.elapsed().as_millis()).unwrap_or(u64::MAX);
        let (key, queue) = (slot_key(token), &mut self.queues[usize::from(is_protected)]);
        if let Some(record) = self.records.get_mut(&key)
            && record.number == token.number
            && record.recorded_at_ms == RUNNING
        {
            record.recorded_at_ms = now_ms;
            queue.sizes.insert((now_ms, key), RECORD_BYTES + bytes);
            queue.bytes += RECORD_BYTES + bytes;
        }
        let is_expired = |record: &Record<O>| record.is_expired(now_ms);
        while let Some(oldest) = queue.sizes.first_entry()
            && let (_, key) = *oldest.key()
            && (queue.bytes > BYTES_MAX || self.records.get(&key).is_none_or(is_expired))
        {
            queue.bytes -= oldest.remove();
            self.records.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn token(slot: u16, number: u64) -> WriteToken {
        WriteToken {
            client: [1; 16],
            slot,
            number,
        }
    }

    /// Returns whether the write was new.
    fn write(tier: &mut MemoryTier<()>, token: WriteToken, is_protected: bool) -> bool {
        let is_new = tier.begin(&token, ()).unwrap().is_none();
        tier.finish(&token, 64 << 10, is_protected);
        is_new
    }

    #[test]
    fn a_flood_evicts_neither_protected_nor_running_writes() {
        let mut tier = MemoryTier::default();
        write(&mut tier, token(0, 1), true);
        tier.begin(&token(1, 1), ()).unwrap();
        for slot in 2..2_000 {
            write(&mut tier, token(slot, 1), false);
        }
        assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&tier.queues[0].bytes));
        let are_new = [0, 1, 2, 1_999].map(|slot| write(&mut tier, token(slot, 1), false));
        assert_eq!(are_new, [false, false, true, false]);
    }

    #[test]
    fn a_slot_takes_the_space_of_one_record() {
        let mut tier = MemoryTier::default();
        for number in 1..100 {
            assert!(write(&mut tier, token(0, number), number % 2 == 0));
        }
        assert_eq!(
            tier.queues.map(|queue| queue.bytes),
            [RECORD_BYTES + (64 << 10), 0]
        );
    }
}
