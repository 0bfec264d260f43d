//! The record type of the events benchmark, and the operations of a database adapter.

use std::path::Path;

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::Result;
use crate::record::Random;

pub const DEVICES: u32 = 20_000;
/// The number of events in a page.
pub const PAGE: usize = 10;
const KINDS: [&str; 5] = ["boot", "reading", "warning", "heartbeat", "error"];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "events", primary_key = Uuid)]
#[index(device, at)]
#[index(at)]
pub struct Event {
    pub device: u32,
    pub at: i64,
    pub kind: String,
    pub value: f64,
    pub counter: u64,
    pub path: String,
}

/// Returns the random id of the event with this number.
pub fn id(number: u64) -> Uuid {
    let random = &mut Random(!number << 16);
    let bits = u128::from(random.next()) << 64 | u128::from(random.next());
    uuid::Builder::from_random_bytes(bits.to_be_bytes()).into_uuid()
}

/// Returns the time of the event with this number, in milliseconds. Later ones have later times.
pub const fn time(number: u64) -> i64 {
    1_700_000_000_000 + 13 * number.cast_signed()
}

impl Event {
    /// Returns the event with this number, which is always the same.
    pub fn generate(number: u64) -> Self {
        let random = &mut Random(number << 16);
        let device = random.below(DEVICES);
        Self {
            device,
            at: time(number),
            kind: KINDS[usize::from(random.below(5_u8))].to_owned(),
            value: f64::from(random.below(1_000_000_u32)) / 997.,
            counter: 0,
            path: format!(
                "/devices/{device:05}/sensors/{:08x}/raw",
                random.next() >> 32
            ),
        }
    }
}

/// Writes are durable when they return.
pub trait Events: Sized {
    /// Opens the database with a memory budget or cache of so many bytes.
    fn open(folder: &Path, memory: usize) -> Result<Self>;
    fn close(self) -> Result;
    /// Inserts events in one transaction.
    fn insert(&mut self, events: &[(Uuid, Event)]) -> Result;
    fn get(&mut self, id: Uuid) -> Result<Option<Event>>;
    /// Returns a page of the device's events, the newest first.
    fn newest(&mut self, device: u32) -> Result<Vec<Event>>;
    /// Returns the time of the oldest event.
    fn first_time(&mut self) -> Result<Option<i64>>;
    /// Adds 1 to the counters of distinct events, in one transaction.
    fn increment(&mut self, ids: &[Uuid]) -> Result;
    /// Deletes the oldest events in one transaction, and returns their number.
    fn delete_oldest(&mut self, count: u64) -> Result<u64>;
}
