//! The traits of the typed-records benchmark: a record type, and the operations of a database adapter.

use std::ops::Range;
use std::path::Path;

use crate::Result;

pub const AUTHORS: u32 = 5_000;
pub const PROJECTS: u32 = 100;
pub const STATUSES: u8 = 4;
pub const PRIORITIES: u8 = 5;
/// The number of records in a page.
pub const PAGE: u32 = 20;

/// A project, a status and a priority.
pub type Group = (u32, u8, u8);

/// A record with three indexes: by author and time, by group, and a unique one by its reference.
pub trait Record: Sized + PartialEq + 'static {
    /// Returns the record with this id, which is always the same. Later ones have later times.
    fn generate(id: u64) -> Self;
    fn author_and_time(&self) -> (u32, i64);
    fn group(&self) -> Group;
    fn set_status(&mut self, status: u8);
}

/// Writes are durable when they return. Ids are assigned from 1 on.
pub trait Database<R>: Sized {
    fn open(folder: &Path, memory: Option<usize>) -> Result<Self>;
    fn close(self) -> Result;
    /// Inserts records in one transaction. `first` is the id that the first one gets.
    fn insert(&mut self, first: u64, records: Vec<R>) -> Result;
    fn get(&mut self, id: u64) -> Result<Option<R>>;
    /// Visits each record without collecting them.
    fn scan(&mut self, each: impl FnMut(R)) -> Result;
    /// Returns a page of the author's records, the newest first.
    fn newest(&mut self, author: u32) -> Result<Vec<R>>;
    /// Advances the status of these records in one transaction. The ids are ascending.
    fn advance(&mut self, ids: &[u64]) -> Result;
    /// Counts by the index.
    fn count(&mut self, groups: Range<Group>) -> Result<u64>;
}

pub const fn next_status(status: u8) -> u8 {
    (status + 1) % STATUSES
}

/// The generator `SplitMix64`, by Steele, Lea and Flood.
pub struct Random(pub u64);

impl Random {
    pub const fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    pub fn below<T: Into<u64> + TryFrom<u64> + Default>(&mut self, end: T) -> T {
        (self.next() % end.into()).try_into().unwrap_or_default()
    }
}

/// Returns 12 pseudo-random hexadecimal digits that are unique for the id.
pub fn reference(id: u64) -> String {
    format!(
        "{:012x}",
        id.wrapping_mul(0x9e37_79b9_7f4b) & ((1 << 48) - 1)
    )
}
