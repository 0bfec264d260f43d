//! The on-disk tables of the key-value store: entries and their expiration index. Replicated databases bypass the
//! cache, and run their key-value transactions and expiry directly on these tables.
//!
//! A replicated database has no cache, because other nodes write too. Its key-value transactions are planned here, with
//! optimistic concurrency. Only the leader's clock counts, and expiry is a write, so no later leader revives a key.

use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_core::internal::request::write::KeyWrite;
use bonsaidb_core::keyvalue::{Output, Timestamp};
use bonsaidb_store::{Plan, Read, Snapshot, TableId};

use super::cache::{ChangedEntries, Key};
use super::entry::{Entry, decode_time, encode_time};
use super::store::{damaged, now};
use super::transaction::{evaluate, row_keys};
use crate::changes::{KeyRecord, history};
use crate::changeset::{Changeset, KEYS, key_of};
use crate::context::Context;
use crate::tables::{ABSENT, scan};
use crate::{Error, Result};

/// The table of entries.
pub const KEYS_TABLE: &str = "keys";

/// The expiration index: expiration, 12 bytes big-endian ‖ row key -> nothing.
pub const EXPIRATIONS_TABLE: &str = "expirations";

/// The most expired entries deleted in one batch.
const EXPIRY_BATCH: usize = 1_024;
/// The size of their values at which a batch ends early. The history keeps each of them.
const EXPIRY_BATCH_BYTES: usize = 4 << 20;

/// An expiration time and a row key.
type ExpirationRow = (Timestamp, Vec<u8>);

/// The write of one entry.
pub(super) struct Row<'r> {
    pub key: &'r [u8],
    pub entry: Option<&'r Entry>,
    /// The expiration of the entry that it replaces.
    pub stored_expiration: Option<Timestamp>,
}

/// The two tables of a key-value store.
pub struct KvTables {
    pub(super) context: Arc<Context>,
    pub(super) keys: TableId,
    pub(super) expirations: TableId,
}

impl KvTables {
    pub(super) fn read(&self, key: &[u8]) -> Result<Option<Entry>> {
        if self.keys == ABSENT {
            return Ok(None);
        }
        self.read_in(&self.context.store.snapshot()?, key)
    }

    fn read_in(&self, snapshot: &Snapshot, key: &[u8]) -> Result<Option<Entry>> {
        let stored = snapshot.get(self.keys, key)?;
        stored.map(|value| Entry::decode(key, &value)).transpose()
    }

    pub(super) fn plan_entries<'r>(
        &self,
        plan: &mut Plan<'_>,
        rows: impl Iterator<Item = Row<'r>>,
    ) -> Result<()> {
        let mut record = KeyRecord::default();
        let mut before_images = Changeset::default();
        let mut has_rows = false;
        for written in rows {
            has_rows = true;
            if self.context.transaction_log.history.is_some() {
                // In the read set, because a transaction that waited for the key's lock may have an older snapshot.
                let before = self.read_guarded(plan, written.key);
                let before = before.map(|entry| entry.map(|entry| entry.encode(None)));
                history::record(&mut before_images, &key_of(KEYS, written.key), before)?;
            }
            let row = |time| expiration_row(time, written.key);
            let expiration = written.entry.and_then(|entry| entry.expiration);
            if written.stored_expiration != expiration {
                if let Some(before) = written.stored_expiration {
                    plan.delete(self.expirations, row(before));
                }
                if let Some(after) = expiration {
                    plan.put(self.expirations, row(after), Vec::new());
                }
            }
            match written.entry {
                Some(entry) => {
                    plan.put(
                        self.keys,
                        written.key.to_vec(),
                        entry.encode(self.context.options.compression),
                    );
                }
                None => plan.delete(self.keys, written.key.to_vec()),
            }
            record.push(written.key, written.entry.is_none());
        }
        if has_rows {
            record.append_to(plan, self.context.transaction_log.table, self.context.meta);
            if let Some(history) = self.context.transaction_log.history {
                history::append(plan, history, &before_images.bytes);
            }
        }
        Ok(())
    }

    /// Returns a batch of due rows of the expiration index, and the time of the next row.
    pub(super) fn expired(
        &self,
        snapshot: &Snapshot,
        now: Timestamp,
    ) -> Result<(Vec<ExpirationRow>, Option<Timestamp>)> {
        let mut rows = scan(snapshot, self.expirations)?;
        let (mut expired, mut bytes, mut next) = (Vec::new(), 0, None);
        rows.visit(|row, _| {
            let (time, key) = row.split_first_chunk().ok_or_else(damaged)?;
            let time = decode_time(time);
            if time > now || expired.len() == EXPIRY_BATCH || bytes >= EXPIRY_BATCH_BYTES {
                next = Some(time);
                return Ok::<_, Error>(ControlFlow::Break(()));
            }
            match self.read_in(snapshot, key) {
                // It stays until a salvage, and must not hold up the others.
                Err(error) if error.is_damaged_page() => {}
                entry => {
                    bytes += entry.ok().flatten().as_ref().map_or(0, Entry::bytes);
                    expired.push((time, key.to_vec()));
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok((expired, next))
    }

    /// Deletes rows of the expiration index that match no entry. Failed flushes leave such rows.
    pub(super) fn remove_orphans(&self, rows: &[ExpirationRow]) -> Result<()> {
        let removed = self.context.store.submit(|plan| {
            for (time, key) in rows {
                let entry = plan.get(self.keys, key)?;
                let expires =
                    entry.map(|value| Entry::expires_at(&value, *time).ok_or_else(damaged));
                if !expires.transpose()?.unwrap_or(false) {
                    plan.delete(self.expirations, expiration_row(*time, key));
                }
            }
            Ok::<_, Error>(())
        })?;
        removed.wait()?;
        Ok(())
    }

    /// Plans a transaction without the cache. Returns `None` if a condition does not hold.
    pub fn plan(&self, plan: &mut Plan<'_>, transaction: &KeyWrite) -> Result<Option<Vec<Output>>> {
        let mut stored = ChangedEntries::new();
        for key in row_keys(transaction)? {
            let entry = self.read_guarded(plan, &key)?;
            stored.insert(Key::from(key), entry);
        }
        let now = now();
        let Some((outputs, changes)) = evaluate(&stored, transaction, now)? else {
            return Ok(None);
        };
        self.plan_changes(plan, &stored, &changes, now)?;
        Ok(Some(outputs))
    }

    fn read_guarded(&self, plan: &mut Plan<'_>, key: &[u8]) -> Result<Option<Entry>> {
        let stored = plan.get_guarded(self.keys, key)?;
        stored.map(|value| Entry::decode(key, &value)).transpose()
    }

    /// Plans changes of stored entries, and the removal of the others that have expired.
    fn plan_changes(
        &self,
        plan: &mut Plan<'_>,
        stored: &ChangedEntries,
        changes: &ChangedEntries,
        now: Timestamp,
    ) -> Result<()> {
        let rows = stored.iter().filter_map(|(key, before)| {
            let has_expired = before.as_ref().is_some_and(|entry| entry.has_expired(now));
            let entry = changes
                .get(key)
                .map(Option::as_ref)
                .or(has_expired.then_some(None))?;
            let stored_expiration = before.as_ref().and_then(|entry| entry.expiration);
            Some(Row {
                key,
                entry,
                stored_expiration,
            })
        });
        self.plan_entries(plan, rows)
    }

    /// Deletes expired entries on the leader, without opening the file of an idle database.
    pub fn remove_expired(&self) -> Result<()> {
        let now = now();
        while self.expirations != ABSENT
            && let Some(snapshot) = self.context.store.snapshot_if_open()?
            && let (rows, _) = self.expired(&snapshot, now)?
            && !rows.is_empty()
        {
            self.context.store.transact(|plan| {
                let mut stored = ChangedEntries::new();
                for (time, key) in &rows {
                    plan.delete(self.expirations, expiration_row(*time, key));
                    stored.insert(Key::from(&key[..]), self.read_guarded(plan, key)?);
                }
                self.plan_changes(plan, &stored, &ChangedEntries::new(), now)
            })?;
            self.context.count_writes(rows.len() as u64);
        }
        Ok(())
    }
}

/// Returns the key of a row in the expiration index.
pub(super) fn expiration_row(time: Timestamp, key: &[u8]) -> Vec<u8> {
    [&encode_time(time)[..], key].concat()
}
