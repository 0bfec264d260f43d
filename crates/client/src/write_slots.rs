//! The allocator of idempotency keys for a client's writes. Each write in flight takes a slot from a fixed pool, and
//! the client's next sequence number. The server recognizes a retry by this pair.

use std::sync::{Mutex, MutexGuard, PoisonError};

use bonsaidb_wire::{WriteNumber, WriteNumbers};
use tokio::sync::{Semaphore, SemaphorePermit};

/// The most writes in flight. It exceeds the request limit of every server.
const SLOTS: usize = 4_096;

/// The free slots of a client, and the number of its last write.
#[derive(Debug)]
pub(crate) struct WriteSlots {
    slots: Mutex<WriteNumbers>,
    unused: Semaphore,
}

/// A write in flight, which owns a slot.
#[derive(Debug)]
pub(crate) struct WriteSlot<'a> {
    write_slots: &'a WriteSlots,
    _permit: Option<SemaphorePermit<'a>>,
    number: WriteNumber,
}

impl Default for WriteSlots {
    fn default() -> Self {
        Self {
            slots: Mutex::default(),
            unused: Semaphore::new(SLOTS),
        }
    }
}

impl WriteSlots {
    fn lock(&self) -> MutexGuard<'_, WriteNumbers> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn begin(&self) -> WriteSlot<'_> {
        let permit = self.unused.acquire().await.ok(); // The semaphore is never closed.
        let number = self.lock().begin();
        WriteSlot {
            write_slots: self,
            _permit: permit,
            number,
        }
    }
}

impl WriteSlot<'_> {
    pub const fn number(&self) -> WriteNumber {
        self.number
    }
}

impl Drop for WriteSlot<'_> {
    fn drop(&mut self) {
        self.write_slots.lock().end(self.number);
    }
}
