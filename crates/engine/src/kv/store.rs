//! The key-value store's single-key operations and key listing, with flush scheduling and back-pressure for its
//! write-back cache.

use std::ops::{Bound, ControlFlow};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex};
use std::time::Instant;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyRange, Output, Timestamp, Value};
use bonsaidb_store::environment;
use bonsaidb_store::{self as store, Snapshot};

use super::cache::{Cache, Key, Lookup, STEP, Slot};
use super::command::{self, EntryChange};
use super::entry::{Entry, SHORT_KEY_BYTES, row_key_of, short_row_key};
use super::snapshot::KvSnapshot;
use super::tables::{EXPIRATIONS_TABLE, KEYS_TABLE, KvTables};
use crate::changes::Topic;
use crate::context::Context;
use crate::sync::{Latch, LatchGuard, WaitPolicy, lock};
use crate::tables::{ABSENT, continue_if, has_rows, replicated_table, split_row_key};
use crate::{Error, Result};

/// The key-value store of one database.
pub struct KeyValueStore {
    pub(super) context: Arc<Context>,
    /// The persistent part.
    pub tables: KvTables,
    /// Never held while an entry is read from disk.
    pub(super) cache: Latch<Cache>,
    /// Notified when a key is loaded or unlocked, or a batch ends.
    pub(super) released: Condvar,
    /// Held during a flush.
    pub(super) flushing: Mutex<()>,
    /// Held from taking a batch until its admission, so that batches commit in order.
    pub(super) planning: Mutex<()>,
    /// The [version](Self::version), or 0 if nobody has asked for it since the last change.
    version: AtomicU64,
}

/// The time that expirations are compared with. Before 1970, nothing has expired.
pub(super) fn now() -> Timestamp {
    Timestamp::MIN + environment::unix_time()
}

impl KeyValueStore {
    /// Returns the expiration time of a key.
    pub fn expiration(
        &self,
        namespace: Option<&str>,
        key: &str,
        wait: WaitPolicy,
    ) -> Result<Option<Timestamp>> {
        let (mut cache, slot) = self.load_entry(&row_key_of(namespace, key)?, wait)?;
        Ok(cache.get(slot).and_then(|entry| entry.expiration))
    }

    pub(crate) fn new(context: &Arc<Context>, snapshot: &Snapshot) -> Self {
        let reservation = context.store.memory().reserve(store::Usage::Entries);
        let mut cache = Cache::new(reservation);
        cache.keeps_history = context.transaction_log.history.is_some();
        Self {
            context: Arc::clone(context),
            tables: KvTables {
                context: Arc::clone(context),
                keys: replicated_table(snapshot, KEYS_TABLE),
                expirations: replicated_table(snapshot, EXPIRATIONS_TABLE),
            },
            cache: Latch::new(cache),
            released: Condvar::new(),
            flushing: Mutex::default(),
            planning: Mutex::default(),
            version: AtomicU64::new(0),
        }
    }

    /// Replays the journal, and schedules the deletion of expired entries.
    pub fn start(self: &Arc<Self>) -> Result<()> {
        self.recover()?;
        if self.tables.expirations == ABSENT || self.context.options.read_only {
            return Ok(());
        }
        if has_rows(&self.context.store.snapshot()?, self.tables.expirations).unwrap_or(true) {
            self.schedule(Instant::now());
        }
        Ok(())
    }

    /// Reads the value of a key.
    #[inline]
    pub fn get(
        self: &Arc<Self>,
        namespace: Option<&str>,
        key: &str,
        wait: WaitPolicy,
    ) -> Result<Option<Value>> {
        match self.execute_command(namespace, key, &mut Command::Get { delete: false }, wait)? {
            Output::Value(value) => Ok(value),
            Output::Status(_) => Err(Error::InternalCommunication),
        }
    }

    /// Executes one operation. It consumes the command, unless `wait` refuses the operation.
    #[inline]
    pub fn execute(
        self: &Arc<Self>,
        operation: &mut KeyOperation,
        wait: WaitPolicy,
    ) -> Result<Output> {
        let namespace = operation.namespace.as_deref();
        self.execute_command(namespace, &operation.key, &mut operation.command, wait)
    }

    fn execute_command(
        self: &Arc<Self>,
        namespace: Option<&str>,
        key: &str,
        command: &mut Command,
        wait: WaitPolicy,
    ) -> Result<Output> {
        let long;
        let mut buffer = [0; SHORT_KEY_BYTES];
        let key = if let Some(short) = short_row_key(namespace, key, &mut buffer) {
            short
        } else {
            long = row_key_of(namespace, key)?;
            &long
        };
        if !command.is_read() {
            self.check_cacheable()?;
            if matches!(command, Command::Delete) && self.cache.lock().has_failed(key) {
                // It may withdraw the very value that does not fit on the disk.
                self.context.store.check_usable()?;
            } else {
                self.apply_back_pressure(wait)?;
            }
        }
        let (mut cache, slot) = self.load_entry(key, wait)?;
        let stored = cache.get(slot);
        // Most entries never expire, which saves reading the clock.
        let before = stored.filter(|one| one.expiration.is_none() || !one.has_expired(now()));
        let has_expired = stored.is_some() && before.is_none();
        let command = std::mem::replace(command, Command::Get { delete: false });
        let (output, change) = command::execute(before, command, now)?;
        // An expired entry is deleted, so that it does not reappear if the clock is set back. Reads have no
        // back-pressure, so they leave that to the background job once the before-images reach the limit.
        let only_expires = matches!(change, EntryChange::None);
        if only_expires && (!has_expired || cache.is_full_of_before_images()) {
            return Ok(output);
        }
        let after = change.into_entry();
        if !self.is_writable() {
            // A read-only storage keeps expired entries.
            return match (has_expired, after) {
                (true, None) => Ok(output),
                _ => Err(store::Error::ReadOnly.into()),
            };
        }
        if !only_expires {
            cache.journal([(key, after.as_ref())])?;
        }
        cache.change(slot, after);
        self.on_change(cache);
        Ok(output)
    }

    pub(super) fn is_writable(&self) -> bool {
        self.tables.keys != ABSENT && !self.context.options.read_only
    }

    /// Fails in a forked process, and for the replica of a stopped cluster node, which would never flush a change.
    pub(super) fn check_cacheable(&self) -> Result<()> {
        self.context.store.check_process()?;
        if self.context.store.is_replicated() && !self.context.options.read_only {
            let database = self.context.name.clone();
            return Err(store::Error::NotLeading { database }.into());
        }
        Ok(())
    }

    /// Flushes if dirty entries exceed their limit, or the last flush failed. An error refuses the write, so that no
    /// write is acknowledged that is known to be at risk.
    pub(super) fn apply_back_pressure(self: &Arc<Self>, wait: WaitPolicy) -> Result<()> {
        if !self.cache.lock().needs_flush() {
            return Ok(());
        }
        if wait == WaitPolicy::Block {
            self.flush()
        } else {
            Err(Error::FlushNeeded)
        }
    }

    /// Returns a number that differs after each change. Take it first and then read, to miss none.
    pub fn version(&self) -> Result<u64> {
        if self.context.store.is_replicated() {
            return Ok(self.context.store.snapshot()?.sequence().as_u64());
        }
        self.context.store.snapshot_if_open()?;
        // The latch orders this with each change.
        let cache = self.cache.lock();
        if cache.is_closed {
            return Err(store::Error::Closed.into());
        }
        let new = environment::random() | 1;
        let known = self
            .version
            .compare_exchange(0, new, Ordering::SeqCst, Ordering::SeqCst);
        Ok(known.err().unwrap_or(new))
    }

    /// Ends the current version, after a change has become visible.
    #[inline]
    pub(super) fn end_version(&self) {
        if self.version.load(Ordering::SeqCst) != 0 {
            self.version.store(0, Ordering::SeqCst);
            self.context.waiters.wake(Topic::Keys);
        }
    }

    /// Notifies waiters of a change, and schedules its flush.
    pub(super) fn on_change(self: &Arc<Self>, cache: LatchGuard<'_, Cache>) {
        let due = self.next_flush(&cache);
        drop(cache);
        self.end_version();
        if let Some(due) = due {
            self.schedule(due);
        }
    }

    /// Schedules the background job, unless it runs earlier anyway.
    pub(super) fn schedule(self: &Arc<Self>, at: Instant) {
        if !self.cache.lock().schedule.add(at) {
            return;
        }
        let weak = Arc::downgrade(self);
        let job = move || {
            // A closed store has flushed everything.
            if let Some(store) = weak.upgrade() {
                store.cache.lock().schedule.remove(at);
                store.run_due_work();
            }
        };
        if !self.context.options.kv_flusher.spawn_at(at, job) {
            self.cache.lock().schedule.remove(at);
        }
    }

    /// Returns the due time of the next flush.
    pub(super) fn next_flush(&self, cache: &Cache) -> Option<Instant> {
        if cache.is_half_full() {
            return Some(cache.schedule.last_flush); // Flush early, to avoid back-pressure.
        }
        let persistence = &self.context.options.key_value_persistence;
        let wait = persistence.wait_after(cache.changes())?;
        cache.schedule.last_flush.checked_add(wait)
    }

    /// Loads the entry of `key`, and returns the latched cache and the slot.
    pub(super) fn load_entry(
        &self,
        key: &[u8],
        wait: WaitPolicy,
    ) -> Result<(LatchGuard<'_, Cache>, Slot)> {
        self.load_entry_with(key, wait, |key| self.tables.read(key))
    }

    /// Like [`load_entry`](Self::load_entry), with `read` as the loader.
    pub(super) fn load_entry_with(
        &self,
        key: &[u8],
        wait: WaitPolicy,
        read: impl FnOnce(&[u8]) -> Result<Option<Entry>>,
    ) -> Result<(LatchGuard<'_, Cache>, Slot)> {
        self.context.store.check_process()?;
        let mut cache = self.cache.lock();
        loop {
            if cache.is_closed {
                drop(cache);
                // The database was closed or deleted, or is about to be.
                self.context.store.snapshot()?;
                return Err(store::Error::Closed.into());
            }
            match cache.lookup(key) {
                Lookup::Cached(slot) => return Ok((cache, slot)),
                Lookup::Locked if wait != WaitPolicy::Block => return Err(Error::KeyLocked),
                Lookup::Locked | Lookup::Loading => cache = cache.wait(&self.released),
                Lookup::Missing => break,
            }
        }
        let key = Key::from(key);
        let slot = cache.begin_loading(&key);
        drop(cache);
        let read = read(&key);
        let mut cache = self.cache.lock();
        self.released.notify_all();
        match read {
            Ok(entry) => {
                cache.finish_loading(slot, entry);
                Ok((cache, slot))
            }
            Err(error) => {
                cache.remove(slot);
                Err(error)
            }
        }
    }

    /// Returns the committed entry of a key, even if it has expired.
    pub fn committed(
        self: &Arc<Self>,
        namespace: Option<&str>,
        key: &str,
    ) -> Result<Option<Entry>> {
        self.flush()?; // A no-op, except just after replication was enabled.
        self.tables.read(&row_key_of(namespace, key)?)
    }

    /// Lists keys in the order of their bytes.
    pub fn list(&self, range: &KeyRange) -> Result<Vec<String>> {
        self.list_at(range, now())
    }

    /// Lists the keys that have not expired at `now`.
    pub fn list_at(&self, range: &KeyRange, now: Timestamp) -> Result<Vec<String>> {
        let row = |key| row_key_of(range.namespace.as_deref(), key);
        let (prefix, after) = (row(&range.prefix)?, range.after.as_deref().map(row));
        let after = after.transpose()?.filter(|after| *after >= prefix);
        let limit = range.limit.map_or(usize::MAX, |limit| limit as usize);
        let is_listed = |key: &[u8]| {
            key.starts_with(&prefix) && after.as_deref().is_none_or(|after| key > after)
        };
        let mut keys = Vec::new();
        if limit == 0 {
            return Ok(keys);
        }
        let is_present = |entry: &Entry| (!entry.has_expired(now)).then_some(());
        let snapshot = self.snapshot(is_listed, is_present)?;
        let is_stored = |_: &[u8], value: &[u8]| {
            let has_expired = Entry::is_expired(value, now).ok_or_else(damaged)?;
            Ok((!has_expired).then_some(()))
        };
        let start = match &after {
            Some(after) => Bound::Excluded(&after[..]),
            None => Bound::Included(&prefix[..]),
        };
        snapshot.visit(start, is_stored, |key, entry| {
            if !key.starts_with(&prefix) {
                return Ok(ControlFlow::Break(()));
            }
            entry?;
            let (_, key) = split_row_key(key).ok_or_else(damaged)?;
            keys.push(key.to_owned());
            Ok(continue_if(keys.len() < limit))
        })?;
        Ok(keys)
    }

    /// Takes a snapshot. It includes the dirty entries that pass `is_wanted`, converted by `take`, for which `None`
    /// means absent.
    pub fn snapshot<T>(
        &self,
        is_wanted: impl Fn(&[u8]) -> bool,
        take: impl Fn(&Entry) -> Option<T>,
    ) -> Result<KvSnapshot<T>> {
        // This opens the file, so that the snapshot under the latch does no I/O.
        let _open = self.context.store.snapshot()?;
        let cache = self.cache.lock();
        let dirty = cache.dirty().filter(|(key, _)| is_wanted(key));
        let dirty = dirty.map(|(key, entry)| (Arc::clone(key), entry.and_then(&take)));
        Ok(KvSnapshot {
            dirty: dirty.collect_map(),
            // With the latch held, so that nothing is written between the two.
            snapshot: self.context.store.snapshot()?,
            keys: self.tables.keys,
        })
    }

    /// Takes a snapshot of all entries that is consistent with its documents.
    pub fn full_snapshot(&self) -> Result<KvSnapshot<Entry>> {
        // A transaction on documents and keys is visible before it updates the cache. Wait for that, and block new
        // ones.
        let _planning = lock(&self.planning);
        let mut cache = self.cache.lock();
        while cache.is_flushing_locked() {
            cache = cache.wait(&self.released);
        }
        drop(cache);
        self.snapshot(|_| true, |entry| Some(entry.clone()))
    }

    /// Evicts all clean entries, and closes the journal.
    pub fn release(&self) {
        self.evict(0);
        if let Err(error) = self.remove_journal() {
            tracing::warn!(%error, "removing the key-value journal failed");
        }
    }

    /// Evicts clean entries down to `bytes_max`, releasing the latch between steps.
    pub(super) fn evict(&self, bytes_max: usize) {
        // CLOCK visits each entry at most twice.
        let mut visits = 2 * self.cache.lock().eviction_queue_len();
        while self.cache.lock().evict(bytes_max) && visits > 0 {
            visits = visits.saturating_sub(STEP);
        }
        self.cache.lock().shrink();
    }
}

pub(super) fn damaged() -> Error {
    Error::damaged("the key-value store")
}
