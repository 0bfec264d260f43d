//! The keys of a replicated database. None is kept in memory, since other nodes change them: they are planned like documents, and
//! answered after their commit.
//!
//! Only the leader's clock counts. A key expires by a write, so no later leader brings it back.

use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::keyvalue::{KeyOperation, KeyTransaction, Output, Timestamp};
use bonsaidb_store::Plan;

use super::command::is_unconditional;
use super::entry::{Entry, row_key};
use super::memory::{Changes, Key};
use super::store::{DAMAGED, KeyValueStore, now};
use super::together::{evaluate, row_keys};
use super::write::{Row, expiration_row};
use crate::Error;
use crate::database::Engine;
use crate::documents::ABSENT;

/// How far what a node knows of the leader's clock may be off.
const CLOCK_MARGIN: Duration = Duration::from_secs(1);

impl Entry {
    /// Whether only the leader can tell if the entry is still there.
    pub fn expires_soon(&self, now: Timestamp) -> bool {
        self.has_expired(now + CLOCK_MARGIN)
    }
}

impl KeyValueStore {
    /// Writes what was changed in memory before the database was replicated, and takes no more changes there.
    pub fn leave_memory(&self, data: &Arc<Engine>) -> Result<(), Error> {
        self.close(data)?;
        self.release();
        Ok(())
    }

    /// Returns the entry that an operation is about, also if it has expired.
    pub fn committed(
        &self,
        data: &Arc<Engine>,
        operation: &KeyOperation,
    ) -> Result<Option<Entry>, Error> {
        self.write_all(data)?; // Nothing, but right after the database became replicated.
        self.read(data, &row_key(operation)?)
    }

    /// Plans a transaction. Returns `None` if a condition does not hold.
    pub fn plan(
        &self,
        plan: &mut Plan<'_>,
        data: &Engine,
        transaction: &KeyTransaction,
    ) -> Result<Option<Vec<Output>>, Error> {
        let replaces = transaction.conditions.is_empty()
            && matches!(&transaction.operations[..], [only] if is_unconditional(&only.command));
        let mut stored = Changes::new();
        for key in row_keys(transaction)? {
            let entry = match self.guarded(plan, &key) {
                Err(error) if replaces && error.is_damaged_value() => Some(DAMAGED),
                entry => entry?,
            };
            stored.insert(Key::from(key), entry);
        }
        let now = now();
        let Some((outputs, changes)) = evaluate(&stored, transaction, now)? else {
            return Ok(None);
        };
        self.plan_changes(plan, data, &stored, &changes, now)?;
        Ok(Some(outputs))
    }

    fn guarded(&self, plan: &mut Plan<'_>, key: &[u8]) -> Result<Option<Entry>, Error> {
        let stored = plan.get_guarded(self.keys, key)?;
        stored.map(|value| Entry::decode(key, &value)).transpose()
    }

    /// Plans changes of stored entries, and the removal of the others that have expired.
    fn plan_changes(
        &self,
        plan: &mut Plan<'_>,
        data: &Engine,
        stored: &Changes,
        changes: &Changes,
        now: Timestamp,
    ) -> Result<(), Error> {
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
        self.plan_entries(plan, data, rows)
    }

    /// Removes what has expired, on the leader. A database whose file is closed stays so.
    pub fn remove_expired(&self, data: &Arc<Engine>) -> Result<(), Error> {
        let now = now();
        while self.expirations != ABSENT
            && let Some(snapshot) = data.store.snapshot_if_open()?
            && let (rows, _) = self.expired(&snapshot, now)?
            && !rows.is_empty()
        {
            data.store.transact(|plan| {
                let mut stored = Changes::new();
                for (time, key) in &rows {
                    plan.delete(self.expirations, expiration_row(*time, key));
                    stored.insert(Key::from(&key[..]), self.guarded(plan, key)?);
                }
                self.plan_changes(plan, data, &stored, &Changes::new(), now)
            })?;
            data.changed(rows.len() as u64);
        }
        Ok(())
    }
}
