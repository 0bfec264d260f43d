//! Multi-key transactions of the key-value store.
//!
//! A transaction locks its keys in sorted order, which prevents deadlock. Other operations on those keys wait, and so
//! see all changes or none. With documents, the locks last until the commit is durable. The commit itself releases them,
//! so a future that is dropped or not polled holds none.

use std::collections::HashSet;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::request::write::KeyWrite;
use bonsaidb_core::keyvalue::{Command, Output, Timestamp, Value};
use bonsaidb_store::{self as store, Plan};

use super::cache::{ChangedEntries, Key, Lookup};
use super::command::{self, EntryChange};
use super::entry::{Entry, VALUE_BYTES_MAX, row_key, row_key_of};
use super::flush::PlannedBatch;
use super::store::{KeyValueStore, now};
use crate::changes::Topic;
use crate::limits::Budget;
use crate::sync::WaitPolicy;
use crate::{Error, Result};

/// The locked keys of a transaction, with their entries.
struct KeyLocks {
    store: Arc<KeyValueStore>,
    entries: ChangedEntries,
}

impl Drop for KeyLocks {
    fn drop(&mut self) {
        let mut cache = self.store.cache.lock();
        for key in self.entries.keys() {
            cache.unlock_key(key);
        }
        drop(cache);
        self.store.released.notify_all();
        self.store.context.waiters.wake(Topic::KeyLocks);
    }
}

/// Key-value changes that are planned together with documents. Their keys stay locked until the transaction is durable.
pub struct LockedWrite<'a> {
    // Dropped in this order.
    batch: PlannedBatch<'a>,
    locks: KeyLocks,
}

impl LockedWrite<'_> {
    /// Records that the store has admitted the write. Returns its completion, which takes whether the write has committed, updates
    /// the cache, and unlocks the keys.
    pub fn admitted(self) -> impl FnOnce(bool) + use<> {
        let (batch, locks) = (self.batch.admitted(), self.locks);
        move |is_written| {
            locks.store.finish_batch(batch, is_written);
            drop(locks);
        }
    }
}

impl KeyValueStore {
    /// Adds a key-value transaction to a plan. Fails with [`Error::ConditionFailed`] if a condition does not hold.
    ///
    /// An unreplicated store caches its entries, and returns locks. No user code may run until the write is [admitted](LockedWrite::admitted).
    pub fn plan(
        self: &Arc<Self>,
        plan: &mut Plan<'_>,
        transaction: &KeyWrite,
        wait: WaitPolicy,
    ) -> Result<(Vec<Output>, Option<Box<LockedWrite<'_>>>)> {
        if self.context.store.is_replicated() {
            let outputs = self.tables.plan(plan, transaction)?;
            return Ok((outputs.ok_or(Error::ConditionFailed)?, None));
        }
        let locks = self.lock_keys(transaction, wait)?;
        let (outputs, changes) = locks.execute(transaction)?.ok_or(Error::ConditionFailed)?;
        let batch = self.plan_batch(plan, changes)?;
        Ok((outputs, Some(Box::new(LockedWrite { batch, locks }))))
    }

    /// Fails with [`Error::KeyLocked`] if a key of the transaction is locked. This saves a futile plan.
    pub fn check_unlocked(&self, transaction: &KeyWrite) -> Result<()> {
        let (keys, cache) = (row_keys(transaction)?, self.cache.lock());
        let is_locked = |key: &Vec<u8>| cache.lookup(key) == Lookup::Locked;
        if keys.iter().any(is_locked) {
            return Err(Error::KeyLocked);
        }
        Ok(())
    }

    /// Executes the operations of a transaction, or none of them.
    pub fn execute_all(
        self: &Arc<Self>,
        transaction: &KeyWrite,
        wait: WaitPolicy,
    ) -> Result<Option<Vec<Output>>> {
        self.check_cacheable()?;
        if !(transaction.operations.iter()).all(|one| one.command.is_read()) {
            self.apply_back_pressure(wait)?;
        }
        let locks = self.lock_keys(transaction, wait)?;
        let Some((outputs, changes)) = locks.execute(transaction)? else {
            return Ok(None);
        };
        // Dropped before `locks`, whose `Drop` takes this latch.
        let mut cache = self.cache.lock();
        if cache.is_closed {
            return Err(store::Error::Closed.into());
        }
        if !changes.is_empty() {
            cache.journal(changes.iter().map(|(key, entry)| (&**key, entry.as_ref())))?;
        }
        for (key, entry) in changes {
            cache.change_key(&key, entry);
        }
        drop(cache);
        drop(locks);
        self.on_change(self.cache.lock());
        Ok(Some(outputs))
    }

    /// Locks all keys of a transaction.
    fn lock_keys(self: &Arc<Self>, kv: &KeyWrite, wait: WaitPolicy) -> Result<KeyLocks> {
        let keys = row_keys(kv)?;
        let mut locks = KeyLocks {
            store: Arc::clone(self),
            entries: ChangedEntries::new(),
        };
        for key in keys {
            let (mut cache, slot) = self.load_entry(&key, wait)?;
            let entry = cache.lock_key(slot);
            drop(cache);
            locks.entries.insert(Key::from(key), entry);
        }
        Ok(locks)
    }
}

impl KeyLocks {
    /// Computes the outputs and changes, without applying them.
    pub fn execute(&self, transaction: &KeyWrite) -> Result<Option<(Vec<Output>, ChangedEntries)>> {
        let Some((outputs, changes)) = evaluate(&self.entries, transaction, now())? else {
            return Ok(None);
        };
        if !changes.is_empty() && !self.store.is_writable() {
            return Err(store::Error::ReadOnly.into());
        }
        Ok(Some((outputs, changes)))
    }
}

/// Returns the sorted, distinct row keys of a transaction.
pub(super) fn row_keys(transaction: &KeyWrite) -> Result<Vec<Vec<u8>>> {
    let keys = transaction
        .names()
        .map(|(namespace, key)| row_key_of(namespace, key));
    let mut keys = keys.try_collect_vec()?;
    keys.sort_unstable();
    keys.dedup();
    Ok(keys)
}

/// Computes the outputs and changes of a transaction from the entries of its keys. Returns `None` if a condition does
/// not hold.
pub(super) fn evaluate(
    entries: &ChangedEntries,
    transaction: &KeyWrite,
    now: Timestamp,
) -> Result<Option<(Vec<Output>, ChangedEntries)>> {
    let mut changes = ChangedEntries::new();
    let current = |changes: &ChangedEntries, key: &[u8]| -> Option<Entry> {
        let entry = changes.get(key).or_else(|| entries.get(key));
        let entry = entry.and_then(Option::as_ref);
        entry.filter(|entry| !entry.has_expired(now)).cloned()
    };
    for condition in &transaction.conditions {
        let key = row_key_of(condition.namespace.as_deref(), &condition.key)?;
        let value: Option<Value> = current(&changes, &key).map(|entry| entry.value);
        if value != condition.value {
            return Ok(None);
        }
    }
    let mut outputs = Vec::with_capacity(transaction.operations.len());
    let (mut seen, mut repeated) = (HashSet::new(), Budget::REPEATED);
    for operation in &transaction.operations {
        let key = row_key(operation)?;
        let before = match (&operation.command, changes.get(&*key)) {
            // A counter keeps the expiration that this transaction gave it, also one that is past.
            (Command::Increment { .. } | Command::Decrement { .. }, Some(entry)) => entry.clone(),
            _ => current(&changes, &key),
        };
        if !seen.insert(key.clone()) {
            repeated.spend(before.as_ref().map_or(0, Entry::bytes))?;
        }
        let (output, change) =
            command::execute(before.as_ref(), operation.command.clone(), || now)?;
        outputs.push(output);
        if !matches!(change, EntryChange::None) {
            changes.insert(Key::from(key), change.into_entry());
        }
    }
    let bytes = changes.values().flatten().map(Entry::bytes).sum::<usize>();
    if bytes > VALUE_BYTES_MAX {
        return Err(Error::ValueTooLong { bytes });
    }
    Ok(Some((outputs, changes)))
}
