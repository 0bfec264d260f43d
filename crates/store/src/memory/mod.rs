//! The memory budget of a store. Memtables and other buffers reserve what they use, and the page cache gets the rest.
//!
//! The cache does not regrow when a reservation is released. Allocators retain freed memory, often in another thread's
//! arena, so the process would grow each time.

mod cache;
mod mapped;
mod prefetch;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

pub(crate) use self::cache::{PageCache, Reuse};
pub(crate) use self::mapped::reserve_mapped;
pub(crate) use self::prefetch::PREFETCH_KEYS;
pub(crate) use self::prefetch::prefetch_start;

/// Reservations are multiples of this, so that most changes touch nothing shared.
const STEP_BYTES: usize = 32 << 10;
/// The divisor of the budget that gives the minimum size of the page cache.
const CACHE_SHARE_MIN: usize = 16;
/// Up to this size, memtables take precedence over the page cache.
const SMALL_MEMTABLE_BYTES: usize = 16 << 20;

/// The memory that all databases of a store share.
pub struct MemoryBudget {
    bytes: usize,
    reserved: [AtomicUsize; 6],
    /// The most that was reserved for each purpose, up to its share of the budget.
    peaks: [AtomicUsize; 6],
    pub(crate) cache: PageCache,
}

/// The purpose of a [`Reservation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    /// Committed rows that are not in their files yet.
    Memtables,
    /// Rows that are gathered for an [`Import`](crate::Import), and the buffers of other bulk work.
    Imports,
    /// Entries that the caller keeps in memory.
    Entries,
    /// The upper levels of the trees of files.
    Branches,
    /// The sort buffers and groups of queries.
    Queries,
    /// The row caches. They take the place of cached pages, and give it back.
    Rows,
}

impl MemoryBudget {
    /// Returns a budget of the given size in bytes. A store creates its own.
    pub fn new(bytes: usize) -> Arc<Self> {
        Arc::new(Self {
            bytes,
            reserved: Default::default(),
            peaks: Default::default(),
            cache: PageCache::default(),
        })
    }

    /// Returns the whole budget, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the part of a budget that memtables should get: a quarter, but two thirds of a small one. Fewer rows in a checkpoint
    /// would each cost a leaf of their own.
    pub fn memtable_share(bytes: usize) -> usize {
        (bytes / 4).max((bytes / 3 * 2).min(SMALL_MEMTABLE_BYTES))
    }

    /// Returns the bytes that all databases have reserved for one purpose.
    pub fn reserved_bytes(&self, usage: Usage) -> usize {
        self.reserved[usage as usize].load(Ordering::Relaxed)
    }

    /// Returns an empty reservation.
    pub fn reserve(self: &Arc<Self>, usage: Usage) -> Reservation {
        Reservation {
            budget: Arc::clone(self),
            usage,
            bytes: AtomicUsize::new(0),
        }
    }

    /// Returns the limit of the page cache.
    pub(crate) fn cache_bytes_max(&self) -> usize {
        let shared = self.caches_bytes();
        shared - self.reserved_bytes(Usage::Rows).min(shared / 3 * 2)
    }

    /// Returns whether the row caches may grow.
    pub(crate) fn has_room_for_rows(&self) -> bool {
        self.reserved_bytes(Usage::Rows) < self.caches_bytes() / 3 * 2
    }

    /// Returns the size that the page cache shares with the row caches.
    pub(crate) fn caches_bytes(&self) -> usize {
        self.peaks
            .iter()
            .map(|peak| peak.load(Ordering::Relaxed))
            .fold(self.bytes, usize::saturating_sub)
            .max(self.bytes / CACHE_SHARE_MIN)
    }
}

impl std::fmt::Debug for MemoryBudget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemoryBudget")
            .field("bytes", &self.bytes)
            .field("reserved", &self.reserved)
            .finish_non_exhaustive()
    }
}

/// A part of a [`MemoryBudget`], which is released on drop. Its owner limits its size.
#[derive(Debug)]
pub struct Reservation {
    budget: Arc<MemoryBudget>,
    usage: Usage,
    bytes: AtomicUsize,
}

impl Reservation {
    /// Sets the size. The page cache shrinks by the same amount, by up to a quarter of the budget for each purpose, or the
    /// [share of the memtables](MemoryBudget::memtable_share).
    #[inline]
    pub fn resize(&self, bytes: usize) {
        let bytes = bytes - bytes % STEP_BYTES;
        if self.bytes.load(Ordering::Relaxed) != bytes {
            self.replace(bytes);
        }
    }

    fn replace(&self, bytes: usize) {
        let (budget, before) = (&self.budget, self.bytes.swap(bytes, Ordering::Relaxed));
        budget.reserved[self.usage as usize]
            .fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        let share = match self.usage {
            Usage::Memtables => MemoryBudget::memtable_share(budget.bytes),
            Usage::Rows => 0, // They are mapped, so the allocator retains none of them.
            _ => budget.bytes / 4,
        };
        let now = budget.reserved_bytes(self.usage).min(share);
        if now > budget.peaks[self.usage as usize].fetch_max(now, Ordering::Relaxed) {
            budget.cache.shrink_to(budget.cache_bytes_max());
        }
    }

    /// Returns the budget that this is a part of.
    pub fn budget(&self) -> &Arc<MemoryBudget> {
        &self.budget
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}
