//! The permissions `Encrypt` and `Decrypt`, which a session needs for a collection that names an encryption key.
//!
//! `Storage::check_key` decides. Requests reach it through `Database::check`, before they are sharded or forwarded.
//! Backups and inspections read files instead of sending requests, and may lack the collection's type.

use bonsaidb_core::Result;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::internal::catalog::reference_field::OnDelete;
use bonsaidb_core::internal::request::DataUse;
use bonsaidb_core::permissions::bonsai::EncryptionKeyAction::{self, Decrypt, Encrypt};
use bonsaidb_core::permissions::bonsai::encryption_key_resource_name;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_engine::catalog::description::Description;
use bonsaidb_engine::stored_schema;
use bonsaidb_store::Snapshot;

use crate::{Database, DatabaseNonBlocking, Storage};

impl Storage {
    /// Fails unless the session may use the key that a collection of `database` names.
    fn check_key(
        &self,
        database: &str,
        key: Option<&KeyId>,
        action: EncryptionKeyAction,
    ) -> Result<()> {
        let is_exempt = !self.state.configuration.check_key_permissions
            || [ADMIN_DATABASE_NAME, "_hosted"].contains(&database);
        match key.filter(|_| !is_exempt) {
            None | Some(KeyId::None) => Ok(()),
            Some(key) => self.check_permission(encryption_key_resource_name(key), &action),
        }
    }

    /// Fails unless the session may decrypt a collection in a snapshot. Without its type, its description decides.
    pub(crate) fn check_stored_key(
        &self,
        database: &str,
        snapshot: &Snapshot,
        collection: &CollectionName,
    ) -> crate::Result<()> {
        if self.session().is_none() {
            return Ok(());
        }
        let schematic = stored_schema(snapshot, database)?.and_then(|name| self.schema(&name).ok());
        let key = match &schematic {
            Some(schematic) if schematic.collection(collection).is_ok() => {
                schematic.encryption_key_for_collection(collection)
            }
            _ => Description::of_collection(snapshot, collection)?
                .and_then(|stored| stored.is_encrypted.then_some(&KeyId::Master)),
        };
        Ok(self.check_key(database, key, Decrypt)?)
    }

    /// Checks `action` for the collections of a backup or a restore. A backup does not record their keys, so
    /// one that the schema lacks has the master key if the database is encrypted.
    #[cfg(feature = "maintenance")]
    pub(crate) fn check_backup_keys<'a>(
        &self,
        database: &str,
        schematic: &bonsaidb_core::schema::Schematic,
        mut collections: impl Iterator<Item = &'a CollectionName>,
        is_encrypted: bool,
        action: EncryptionKeyAction,
    ) -> Result<()> {
        collections.try_for_each(|collection| {
            let key = match schematic.collection(collection) {
                Ok(known) => known.encryption_key.as_ref(),
                Err(_) => is_encrypted.then_some(&KeyId::Master),
            };
            self.check_key(database, key, action)
        })
    }
}

impl Database {
    /// Fails unless the session may use the keys that this part of a request needs.
    pub(crate) fn check_keys(&self, data: DataUse<'_>) -> Result<()> {
        match data {
            DataUse::Read(collection) => self.check_key_of(collection, Decrypt),
            DataUse::ReadAll => self
                .schematic()
                .collections()
                .try_for_each(|one| self.check_key_of(one, Decrypt)),
            DataUse::Write(collection) => self.check_key_of(collection, Encrypt),
            DataUse::Delete(collection) => self.check_deletion_keys(collection),
        }
    }

    /// Checks each collection that cascades and clears can reach. A check of the actual referrers would reveal them.
    fn check_deletion_keys(&self, collection: &CollectionName) -> Result<()> {
        self.check_key_of(collection, Encrypt)?;
        let reached = self
            .schematic()
            .foreign_keys_reached_from(collection)
            .into_iter();
        reached
            .filter(|key| matches!(key.on_delete, OnDelete::Cascade | OnDelete::Clear(_)))
            .try_for_each(|key| self.check_key_of(&key.index.collection, Encrypt))
    }

    fn check_key_of(&self, collection: &CollectionName, action: EncryptionKeyAction) -> Result<()> {
        // Access rules grant both actions, and the engine confines the request to the documents that they allow.
        #[cfg(feature = "access")]
        if self.schematic().rules(collection).is_some()
            && self
                .storage
                .actor
                .as_ref()
                .is_none_or(|actor| !actor.is_operator)
        {
            return Ok(());
        }
        let key = self.schematic().encryption_key_for_collection(collection);
        self.storage.check_key(self.name(), key, action)
    }
}
