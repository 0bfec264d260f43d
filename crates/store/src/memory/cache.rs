//! The page cache of all files of a store: sharded, with second-chance (CLOCK) eviction.
//!
//! A full cache keeps most new pages only for a short *probation*, unless they are read again (bimodal insertion; Qureshi et
//! al., 2007). So scattered reads of a large file do not evict its branches, and reuse a few buffers that the CPU has cached.
//!
//! An entry is valid only for the checksum that it was verified against, so a reused page needs no invalidation.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, RwLock};

use super::prefetch::{PREFETCH_KEYS, prefetch_start};
use crate::sync::{read, write};

const SHARDS: usize = 16;
/// The number of pages in use that one eviction skips, because their buffers cannot be reused.
const SKIPS_MAX: usize = 16;
/// The number of evictions in its shard that a page on probation survives.
const PROBATION_PAGES: usize = 2;
/// One in so many pages skips the probation, so that the cache follows a changing working set.
const ADMISSION_PERIOD: usize = 8;
/// The memory overhead of an entry.
const ENTRY_BYTES: usize = 128;
/// The cache lines with the offsets and keys of a usual leaf.
const HEAD_LINES: usize = 3;
/// The cache lines around the guessed row. With `HEAD_LINES`, about as many as a CPU loads in parallel.
const GUESSED_LINES: usize = 9;

/// The number of an open file, and that of a page in it.
pub(crate) type CacheKey = (u64, u64);

/// Whether a page is likely to be read again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reuse {
    Likely,
    /// It is evicted first, so that a long scan does not flush the cache.
    Unlikely,
    /// It is not cached.
    Never,
}

#[derive(Default)]
pub(crate) struct PageCache([RwLock<Shard>; SHARDS]);

#[derive(Default)]
#[repr(align(64))] // One lock per cache line, against false sharing.
struct Shard {
    entries: HashMap<CacheKey, Entry, foldhash::fast::FixedState>,
    /// Each key once, the next candidate for eviction first.
    clock: VecDeque<CacheKey>,
    /// The buffers of retired pages.
    spare: Vec<Arc<[u8]>>,
    /// The cost of all buffers. Reusing one does not change it, so a full cache neither frees nor allocates.
    bytes: usize,
    /// The number of entries retired since the last cleanup.
    retired: usize,
    /// The number of pages that have replaced others.
    replacements: usize,
}

struct Entry {
    /// `None` once it is retired.
    page: Option<Arc<[u8]>>,
    checksum: [u8; 7],
    was_used: AtomicBool,
}

const fn shard_of((file, page): CacheKey) -> usize {
    (file ^ page).to_le_bytes()[0] as usize % SHARDS
}

impl PageCache {
    /// Returns a page, of which the start and the bytes before `offset` are read next.
    #[inline]
    pub fn get(&self, key: CacheKey, checksum: &[u8; 16], offset: usize) -> Option<Arc<[u8]>> {
        let shard = read(&self.0[shard_of(key)]);
        let page = shard.get(key, checksum)?;
        // The reference count misses on one cache line of the page. Prefetch the others in parallel.
        prefetch_start::<HEAD_LINES>(page);
        if offset > 0 {
            prefetch_start::<GUESSED_LINES>(
                page.get(offset.saturating_sub(64 * (GUESSED_LINES - 2))..)
                    .unwrap_or_default(),
            );
        }
        Some(Arc::clone(page))
    }

    /// Like [`get`](Self::get) for several pages at once. A page counts as missing while its shard is being written.
    pub fn get_many<'c>(
        &self,
        wanted: impl Iterator<Item = (CacheKey, &'c [u8; 16])> + Clone,
    ) -> [Option<Arc<[u8]>>; PREFETCH_KEYS] {
        // An atomic write waits for all earlier loads, so locking comes first and counting references last.
        let mut shards = [const { None }; SHARDS];
        for index in wanted.clone().map(|(key, _)| shard_of(key)) {
            shards[index] = shards[index]
                .take()
                .or_else(|| self.0[index].try_read().ok());
        }
        let mut pages = [None; PREFETCH_KEYS];
        for (page, (key, checksum)) in pages.iter_mut().zip(wanted) {
            *page = shards[shard_of(key)]
                .as_ref()
                .and_then(|shard| shard.get(key, checksum));
        }
        pages
            .iter()
            .flatten()
            .for_each(|page| prefetch_start::<HEAD_LINES>(page));
        pages.map(Option::<&_>::cloned)
    }

    /// Marks the buffer of a page that a commit has replaced for reuse.
    pub fn retire(&self, key: CacheKey) {
        let shard = &mut *write(&self.0[shard_of(key)]);
        // A page that a reader holds is left to the clock.
        let unshared = |entry: &mut Entry| entry.page.take_if(|page| Arc::strong_count(page) == 1);
        if let Some(page) = shard.entries.get_mut(&key).and_then(unshared) {
            shard.spare.push(page);
            shard.retired += 1;
        }
        if shard.retired > shard.entries.len() / 4 {
            shard.remove_if(|_| false);
        }
    }

    /// Loads a page with `read`, which also decides whether to cache it. `read` gets an evicted buffer of the same
    /// `length`, if any. Without this reuse, each per-thread allocator arena could grow to the size of the cache.
    pub fn load<E>(
        &self,
        (key, checksum): (CacheKey, [u8; 16]),
        length: usize,
        (reuse, bytes_max): (Reuse, usize),
        read: impl FnOnce(Option<Arc<[u8]>>) -> Result<Arc<[u8]>, E>,
    ) -> Result<Arc<[u8]>, E> {
        let (lock, cost) = (&self.0[shard_of(key)], length.saturating_add(ENTRY_BYTES));
        let Some(bytes_left) = (bytes_max / SHARDS)
            .checked_sub(cost)
            .filter(|_| reuse != Reuse::Never)
        else {
            return read(None);
        };
        let mut shard = write(lock);
        let place = shard.place(reuse, bytes_left);
        let evicted = shard.shrink_to(bytes_left).or_else(|| shard.take_spare());
        // Account for it now, or another thread would fill the space with a new buffer.
        shard.bytes += cost;
        drop(shard);
        let loaded = read(evicted.filter(|buffer| buffer.len() == length));
        match &loaded {
            Ok(page) => write(lock).insert(key, checksum, page, place),
            Err(_) => write(lock).bytes -= cost,
        }
        loaded
    }

    pub fn shrink_to(&self, bytes_max: usize) {
        for shard in &self.0 {
            write(shard).shrink_to(bytes_max / SHARDS);
        }
    }

    /// Retires the pages of a file that is closed.
    pub fn remove_file(&self, file: u64) {
        for shard in &self.0 {
            write(shard).remove_if(|key| key.0 == file);
        }
    }

    #[cfg(test)]
    pub fn bytes(&self) -> usize {
        self.0.iter().map(|shard| read(shard).bytes).sum()
    }
}

impl Shard {
    /// Returns the number of evictions that a new page is to survive.
    fn place(&mut self, reuse: Reuse, bytes_left: usize) -> usize {
        if reuse != Reuse::Likely {
            return 0;
        }
        if self.bytes <= bytes_left || !self.spare.is_empty() {
            return usize::MAX;
        }
        self.replacements = self.replacements.wrapping_add(1);
        match self.replacements % ADMISSION_PERIOD {
            0 => usize::MAX,
            _ => PROBATION_PAGES,
        }
    }

    fn insert(&mut self, key: CacheKey, checksum: [u8; 16], page: &Arc<[u8]>, place: usize) {
        let entry = Entry {
            page: Some(Arc::clone(page)),
            checksum: std::array::from_fn(|at| checksum[at]),
            was_used: AtomicBool::new(false),
        };
        match self.entries.insert(key, entry) {
            Some(replaced) => self.spare.extend(replaced.page),
            None => self.clock.insert(place.min(self.clock.len()), key),
        }
    }

    #[inline]
    fn get(&self, key: CacheKey, checksum: &[u8; 16]) -> Option<&Arc<[u8]>> {
        let entry = self
            .entries
            .get(&key)
            .filter(|entry| checksum.starts_with(&entry.checksum))?;
        if !entry.was_used.load(Relaxed) {
            entry.was_used.store(true, Relaxed);
        }
        entry.page.as_ref()
    }

    /// Removes some entries, and all that are retired.
    fn remove_if(&mut self, is_removed: impl Fn(&CacheKey) -> bool) {
        let removed = self
            .entries
            .extract_if(|key, entry| entry.page.is_none() || is_removed(key));
        self.spare
            .extend(removed.filter_map(|(_, entry)| entry.page));
        self.clock.retain(|key| self.entries.contains_key(key));
        self.retired = 0;
    }

    fn take_spare(&mut self) -> Option<Arc<[u8]>> {
        self.spare
            .pop()
            .inspect(|spare| self.bytes -= ENTRY_BYTES + spare.len())
    }

    /// Returns the last page that it evicts.
    fn shrink_to(&mut self, bytes_max: usize) -> Option<Arc<[u8]>> {
        let (mut evicted, mut skips) = (None, 0..SKIPS_MAX);
        while self.bytes > bytes_max {
            if let Some(spare) = self.take_spare() {
                evicted = Some(spare);
                continue;
            }
            let key = self.clock.pop_front()?;
            let entry = self.entries.get_mut(&key)?;
            let is_held = |page| Arc::strong_count(page) > 1 && skips.next().is_some();
            if std::mem::take(entry.was_used.get_mut()) || entry.page.as_ref().is_some_and(is_held)
            {
                self.clock.push_back(key);
            } else {
                self.spare.extend(self.entries.remove(&key)?.page);
            }
        }
        evicted
    }
}

impl std::fmt::Debug for PageCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PageCache").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES_MAX: usize = 1 << 20;

    fn load(
        cache: &PageCache,
        page: u64,
        reuse: Reuse,
        read: impl FnOnce(Option<Arc<[u8]>>) -> Arc<[u8]>,
    ) {
        cache
            .load(((1, page), [0; 16]), 4_096, (reuse, BYTES_MAX), |buffer| {
                Ok::<_, ()>(read(buffer))
            })
            .unwrap();
    }

    /// Returns the number of cache hits.
    fn read(cache: &PageCache, pages: std::ops::Range<u64>, reuse: Reuse) -> usize {
        let is_hit = |page: &u64| {
            let is_hit = cache.get((1, *page), &[0; 16], 0).is_some();
            if !is_hit {
                load(cache, *page, reuse, |_| Arc::from([0; 4_096]));
            }
            assert!(cache.bytes() <= BYTES_MAX);
            is_hit
        };
        pages.filter(is_hit).count()
    }

    #[test]
    fn a_scan_does_not_flush_the_cache() {
        let cache = PageCache::default();
        read(&cache, 0..100, Reuse::Likely);
        read(&cache, 100..5_000, Reuse::Unlikely);
        assert_eq!(read(&cache, 0..100, Reuse::Likely), 100);
        read(&cache, 100..5_000, Reuse::Likely);
        assert_eq!(read(&cache, 0..100, Reuse::Likely), 0);
        assert!(cache.get((1, 99), &[1; 16], 0).is_none());
        cache.remove_file(1);
        assert_eq!(read(&cache, 0..100, Reuse::Likely), 0);
        cache.shrink_to(0);
        assert_eq!(cache.bytes(), 0);
    }

    #[test]
    fn scattered_reads_keep_the_pages_that_are_read_again() {
        let cache = PageCache::default();
        let round = |round: u64| {
            read(&cache, 1_000 * round..1_000 * round + 500, Reuse::Likely);
            read(&cache, 0..50, Reuse::Likely)
        };
        // They arrive in a full cache, and twice its size is read between two uses.
        let hits = (1..200).map(round).skip(150).sum::<usize>();
        assert!(hits > 49 * 50 / 2, "{hits}");
    }

    #[test]
    fn a_full_cache_reuses_its_buffers() {
        let cache = PageCache::default();
        read(&cache, 0..1_000, Reuse::Likely);
        for page in 1_000..20_000 {
            if page / 1_000 % 2 == 0 {
                cache.retire((1, page - 16));
            }
            load(&cache, page, Reuse::Likely, |buffer| {
                // Simulate a concurrent thread.
                load(&cache, page + 160_000, Reuse::Likely, Option::unwrap);
                buffer.unwrap()
            });
        }
    }
}
