//! The rotation of the keys for encryption at rest: the master key, and the vault key that wraps it.

use bonsaidb_core as core;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::permissions::bonsai::{
    DatabaseAction, EncryptionKeyAction, encryption_key_resource_name,
};

use crate::forward::owner_only;
use crate::vault::{self, Vault};
use crate::{Error, Result, Storage};

impl Storage {
    /// Rotates the vault key: stores a new one in the [key storage](vault::VaultKeyStorage), and rewraps the master
    /// keys. It writes a small file twice.
    ///
    /// The old key stays under another id, because earlier incremental backups and copies of the folder need it. If it
    /// is compromised, rotate the master key too; in a cluster, remove the node and join with a new folder.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may encrypt and decrypt with the
    /// master key, and compact all databases; [`Error::Vault`]. The storage and its backups still open then,
    /// even if the failed write has emptied the slot of the key.
    pub fn change_vault_key(&self) -> Result<()> {
        owner_only!(self, "change_vault_key", |owner| owner.change_vault_key());
        Ok(self.vault()?.change_vault_key()?)
    }

    /// Rotates the master key: rewraps all file keys with a new one, and deletes the old ones. It checkpoints the WAL,
    /// and rewrites a few sectors of each database.
    ///
    /// The file keys stay the same; [compact](bonsaidb_core::connection::Connection::compact) a database to change its
    /// key.
    ///
    /// # Errors
    ///
    /// Those of [`change_vault_key`](Self::change_vault_key), and [`Error::Store`]. Call it again to finish an
    /// interrupted rotation.
    pub fn change_master_key(&self) -> Result<()> {
        owner_only!(self, "change_master_key", |owner| owner.change_master_key());
        self.vault()?
            .change_master_key(self.store(), || self.commit_journals())
    }

    /// Flushes and removes all key-value journals, whose records may need an old master key.
    fn commit_journals(&self) -> Result<()> {
        for name in self.store().journaled() {
            let open = match self.unrestricted().open_by_name(&name) {
                Err(Error::Core(core::Error::DatabaseNotFound(_))) => continue,
                database => database?.state,
            };
            open.key_value.flush()?;
            open.key_value.remove_journal()?;
        }
        Ok(())
    }

    fn vault(&self) -> Result<&Vault> {
        for action in [EncryptionKeyAction::Encrypt, EncryptionKeyAction::Decrypt] {
            self.check_permission(encryption_key_resource_name(&KeyId::Master), &action)?;
        }
        // Every user of an encrypted collection has those two.
        Needs::action(DatabaseAction::Compact, Resource::Storage).check(self.session(), "")?;
        if self.is_read_only() {
            return Err(bonsaidb_store::Error::ReadOnly.into());
        }
        let vault = self.state.vault.as_ref();
        Ok(vault.ok_or(vault::Error::VaultKeyNotFound)?)
    }
}
