//! The expiration times of keys, for tools that show them.

use bonsaidb_core::connection::HasSession;
use bonsaidb_core::keyvalue::{Command, KeyOperation, Timestamp};
use bonsaidb_core::operations::{DatabaseAction, KeyValueAction, Needs, Resource};

use crate::replication::REPLICATION;
use crate::{Database, DatabaseNonBlocking, Error};

impl Database {
    /// Returns when a key expires: `None` if it does not, or is not there.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may read the key.
    pub fn key_expiration(
        &self,
        namespace: Option<&str>,
        key: &str,
    ) -> Result<Option<Timestamp>, Error> {
        let operation = KeyOperation {
            namespace: namespace.map(str::to_owned),
            key: key.to_owned(),
            command: Command::Get { delete: false },
        };
        let action = DatabaseAction::KeyValue(KeyValueAction::ExecuteOperation);
        Needs::action(action, Resource::Key(&operation)).check(self.session(), self.name())?;
        if REPLICATION && let Some(routed) = self.routed() {
            return Ok(routed
                .entry(&operation, || Ok(()))?
                .and_then(|entry| entry.expiration));
        }
        if self.data.store.is_replicated() {
            let data = self.here()?.data;
            let entry = data.key_value.committed(&operation)?;
            return Ok(entry.and_then(|entry| entry.expiration));
        }
        self.data.key_value.expiration(&operation)
    }
}
