//! The row cache of one immutable tree: copies of short rows that multi-gets have read from disk.
//!
//! Under random keys, each row in use has a leaf of its own. Copies fit up to 40 times as many into the same memory. They need no
//! invalidation, since they end with their tree.
//!
//! It takes its memory from the page cache, and evicts nothing. Once it is full and seldom hit, it is emptied, and pauses.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::{Arc, RwLock};

use foldhash::fast::FixedState;

use crate::ids::TableId;
use crate::memory::{MemoryBudget, Reservation, Usage, reserve_mapped};

/// The memory of a slot of the hash table.
const SLOT_BYTES: usize = 11;
/// A full cache is kept while it serves one in so many lookups.
const LOOKUPS_PER_HIT_MAX: usize = 8;
/// The length of a pause, in lookups for each row that the cache had.
const PAUSE_FACTOR: usize = 8;

pub(super) struct RowCache {
    rows: RwLock<Rows>,
    reservation: Reservation,
}

#[derive(Default)]
struct Rows {
    /// For each row its table, the lengths of its key and its value in a byte each, and these.
    bytes: Vec<u8>,
    /// The offset of each row, by its hash.
    offsets: HashMap<u32, u32, FixedState>,
    /// The lookups and hits since the cache was found full, or useful.
    lookups: usize,
    hits: usize,
    /// The remaining lookups of a pause.
    pause: usize,
}

#[allow(clippy::cast_possible_truncation)] // The truncation is intended.
fn hash(table: TableId, key: &[u8]) -> u32 {
    foldhash::quality::FixedState::default().hash_one((table.to_bytes(), key)) as u32
}

impl RowCache {
    pub fn new(memory: &Arc<MemoryBudget>) -> Self {
        Self {
            rows: RwLock::default(),
            reservation: memory.reserve(Usage::Rows),
        }
    }

    /// Calls `found` with the position and the value of each cached key. None is cached while another thread adds rows.
    pub fn get(&self, table: TableId, keys: &[&[u8]], mut found: impl FnMut(usize, &[u8])) {
        let Ok(rows) = self.rows.try_read() else {
            return;
        };
        for (position, key) in keys.iter().enumerate() {
            rows.get(table, key).inspect(|value| found(position, value));
        }
    }

    /// Counts `lookups` with so many `hits`, and adds the keys and values that they had to read from disk.
    pub fn add<'r>(
        &self,
        table: TableId,
        read: impl Iterator<Item = (&'r [u8], &'r [u8])>,
        lookups: usize,
        hits: usize,
    ) {
        let Ok(mut rows) = self.rows.try_write() else {
            return;
        };
        if rows.pause > 0 {
            rows.pause = rows.pause.saturating_sub(lookups);
        } else if self.reservation.budget().has_room_for_rows() {
            read.for_each(|(key, value)| _ = rows.add(table, key, value));
        } else {
            rows.empty_if_seldom_hit(lookups, hits);
        }
        let bytes = rows.bytes.len() + SLOT_BYTES * rows.offsets.capacity();
        self.reservation.resize(bytes);
    }
}

impl Rows {
    fn get(&self, table: TableId, key: &[u8]) -> Option<&[u8]> {
        let offset = *self.offsets.get(&hash(table, key))?;
        let row = self.bytes.get(offset as usize..)?;
        let (lengths, rest) = row
            .strip_prefix(&table.to_bytes())?
            .split_first_chunk::<2>()?;
        let (found, rest) = rest.split_at_checked(lengths[0].into())?;
        rest.get(..lengths[1].into()).filter(|_| found == key)
    }

    /// Returns `None` if the row is too long.
    fn add(&mut self, table: TableId, key: &[u8], value: &[u8]) -> Option<()> {
        let lengths = [key.len().try_into().ok()?, value.len().try_into().ok()?];
        let offset = self.bytes.len().try_into().ok()?;
        self.offsets.insert(hash(table, key), offset);
        for part in [&table.to_bytes()[..], &lengths, key, value] {
            reserve_mapped(&mut self.bytes).extend_from_slice(part);
        }
        Some(())
    }

    fn empty_if_seldom_hit(&mut self, lookups: usize, hits: usize) {
        (self.lookups, self.hits) = (self.lookups + lookups, self.hits + hits);
        if self.lookups < self.offsets.len() / 4 {
            return;
        }
        if self.hits * LOOKUPS_PER_HIT_MAX < self.lookups {
            *self = Self {
                pause: PAUSE_FACTOR * self.offsets.len(),
                ..Self::default()
            };
        }
        (self.lookups, self.hits) = (0, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Looks up keys, and adds those that are missing. Returns the number of hits.
    fn read(cache: &RowCache, keys: std::ops::Range<u32>) -> usize {
        let is_hit = |key: &u32| {
            let (key, value, mut hits) = (key.to_be_bytes(), key.to_le_bytes().repeat(20), 0);
            cache.get(TableId::META, &[&key], |_, _| {
                panic!("a row of another table")
            });
            cache.get(TableId::FIRST, &[&key], |_, found| {
                assert_eq!(found, value);
                hits += 1;
            });
            let read = (hits == 0).then_some((&key[..], &value[..]));
            cache.add(TableId::FIRST, read.into_iter(), 1, hits);
            hits == 1
        };
        keys.filter(is_hit).count()
    }

    #[test]
    fn a_full_cache_stays_while_it_is_hit() {
        let memory = MemoryBudget::new(1 << 20);
        let cache = RowCache::new(&memory);
        read(&cache, 0..7_500);
        let hits = read(&cache, 0..7_500);
        assert!((6_000..7_500).contains(&hits), "{hits}");
        assert_eq!(read(&cache, 0..7_500), hits);
        assert!(memory.cache_bytes_max() < 400_000);
        drop(cache);
        assert_eq!(memory.cache_bytes_max(), 1 << 20);
    }

    #[test]
    fn a_cache_that_is_seldom_hit_returns_its_memory_and_follows_the_working_set() {
        let memory = MemoryBudget::new(1 << 20);
        let cache = RowCache::new(&memory);
        read(&cache, 0..20_000);
        assert_eq!(memory.reserved_bytes(Usage::Rows), 0);
        let hits = [(); 100].map(|()| read(&cache, 50_000..51_000));
        assert!(hits[1] == 0 && hits[99] == 1_000, "{hits:?}");
    }
}
