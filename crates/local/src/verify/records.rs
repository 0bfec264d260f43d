//! Integrity checks of the key-value store, idempotency records, transaction log and change records.

use bonsaidb_engine::tables::{change_log_table, stored_collections};
use bonsaidb_store::{Scope, Snapshot, TableId};

use super::Verifier;
use crate::changes::{self, TRANSACTIONS_TABLE};
use crate::documents::change_log::{self, ChangePosition};
use crate::kv::{self, EXPIRATIONS_TABLE, KEYS_TABLE};
use crate::{Error, Result};
use bonsaidb_engine::idempotency::{self, IDEMPOTENCY_TABLE};

type Verify = fn(&Snapshot, TableId) -> Result<()>;

impl Verifier<'_> {
    /// Checks all records.
    pub(super) fn check_records(&mut self) -> Result<()> {
        let snapshot = self.snapshot;
        let table = |name| snapshot.find_table(name, Scope::Replicated);
        if let (Some(keys), Some(expirations)) = (table(KEYS_TABLE), table(EXPIRATIONS_TABLE)) {
            let checked = kv::verify(snapshot, keys, expirations, &mut |detail| {
                self.add(None, None, detail);
            });
            self.record_damage(checked)?;
        }
        for (name, verify) in [
            (IDEMPOTENCY_TABLE, idempotency::verify as Verify),
            (TRANSACTIONS_TABLE, changes::verify),
        ] {
            if let Some(table) = table(name) {
                self.record_damage(verify(snapshot, table))?;
            }
        }
        for (collection, _) in stored_collections(snapshot) {
            let changes = snapshot.find_table(&change_log_table(&collection), Scope::Node);
            if let Some(changes) = changes {
                let from = ChangePosition::default();
                self.record_damage(change_log::count(snapshot, changes, from).map(drop))?;
            }
        }
        Ok(())
    }

    /// Records a malformed row as a problem. The store has already reported checksum failures.
    fn record_damage(&mut self, checked: Result<()>) -> Result<()> {
        match checked {
            Err(Error::Damaged { what }) => {
                self.add(None, None, format!("{what}: a record is damaged"));
                Ok(())
            }
            Err(error) if error.is_damaged_value() => Ok(()),
            checked => checked,
        }
    }
}
