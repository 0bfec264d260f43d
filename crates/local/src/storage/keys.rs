//! Changing the keys that a storage is encrypted with.

use bonsaidb_core as core;
use bonsaidb_core::admin;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{HasSession, StorageConnection};
use bonsaidb_core::document::KeyId;
use bonsaidb_core::permissions::bonsai::{EncryptionKeyAction, encryption_key_resource_name};
use bonsaidb_core::schema::SerializedCollection;

use crate::protection::Protection;
use crate::vault::{self, Vault};
use crate::{Error, Storage};

impl Storage {
    /// Makes another vault key, puts it into its [storage](vault::VaultKeyStorage), and has it open the vault in the place of
    /// the former one. Takes no longer than writing a small file twice.
    ///
    /// The former key stays in the key storage under another id, since earlier backups of a [series](crate::BackupSeries) and earlier copies of
    /// the folder need it. If it got into wrong hands, change the master key as well;
    /// in a cluster, remove the node and join with a new folder.
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) unless the handle may encrypt and decrypt with the master key;
    /// [`Error::Vault`]. The storage and its backups still open then, even if the failed write has emptied the slot of the key.
    pub fn change_vault_key(&self) -> Result<(), Error> {
        Ok(self.vault()?.change_vault_key()?)
    }

    /// Makes another master key, and has everything that is encrypted need it in the place of the former ones, which are
    /// forgotten. Writes a few sectors of each database, and what is in the log to the files of the databases.
    ///
    /// Data is encrypted with keys of its own, which this does not change: [compact](bonsaidb_core::connection::Connection::compact) the
    /// databases for that.
    ///
    /// # Errors
    ///
    /// Those of [`change_vault_key`](Self::change_vault_key), and [`Error::Store`]. What was done stays so: call it again to finish.
    pub fn change_master_key(&self) -> Result<(), Error> {
        self.vault()?
            .change_master_key(&self.shared.store, || self.commit_journals())
    }

    /// Commits the keys of all journals, whose records may need a former master key.
    fn commit_journals(&self) -> Result<(), Error> {
        for name in self.shared.store.journaled() {
            let data = match self.unrestricted().named(&name) {
                Err(Error::Core(core::Error::DatabaseNotFound(_))) => continue,
                database => database?.data,
            };
            data.key_value.write_all()?;
            data.key_value.remove_journal()?;
        }
        Ok(())
    }

    /// Encrypts the databases that are to be encrypted and are not yet. One that fails is logged, and tried again when it is used.
    #[doc(hidden)] // for nodes of a cluster, which cannot write while they open
    pub fn encrypt_databases(&self) {
        let shared = &self.shared;
        let is_asked_for = shared.protection == Protection::Everywhere
            || shared.schemas().iter().any(|schematic| {
                schematic.name != shared.admin().schematic.name
                    && shared.protection.is_for(schematic)
            });
        if !is_asked_for {
            return;
        }
        let encrypt = |listed: &admin::Database| {
            let schematic = shared.schema(&listed.schema);
            let is_wanted = schematic
                .as_ref()
                .map_or(shared.protection == Protection::Everywhere, |schematic| {
                    shared.protection.is_for(schematic)
                });
            if !is_wanted || !shared.store.is_plain_database(&listed.name)? {
                return Ok(());
            }
            match schematic {
                Ok(_) => drop(self.unrestricted().named(&listed.name)?),
                Err(_) => shared.stored(&listed.name, || Ok(true))?.encrypt()?,
            }
            Ok::<_, Error>(())
        };
        match admin::Database::all(&self.internal_admin()).query() {
            Ok(databases) => {
                for database in databases {
                    if let Err(error) = encrypt(&database.contents) {
                        tracing::error!(db.namespace = database.contents.name, %error, "the database is not encrypted");
                    }
                }
            }
            Err(error) => {
                tracing::error!(%error, "the databases cannot be listed, so some may not be encrypted");
            }
        }
    }

    /// Whether a database is encrypted as soon as it is opened, if it is not yet.
    pub(crate) fn is_to_be_encrypted(&self) -> Result<bool, Error> {
        let databases = self.unrestricted().list_databases()?;
        Ok(databases.iter().any(|database| {
            let schematic = self.shared.schema(&database.schema);
            database.name != ADMIN_DATABASE_NAME
                && schematic.is_ok_and(|schematic| self.shared.protection.is_for(&schematic))
        }))
    }

    /// What the keys of backups are encrypted with, if there is a vault.
    pub(crate) fn backup_vault(&self) -> Option<&Vault> {
        self.shared.vault.as_ref()
    }

    fn vault(&self) -> Result<&Vault, Error> {
        for action in [EncryptionKeyAction::Encrypt, EncryptionKeyAction::Decrypt] {
            self.check_permission(encryption_key_resource_name(&KeyId::Master), &action)?;
        }
        if self.is_read_only() {
            return Err(bonsaidb_store::Error::ReadOnly.into());
        }
        let vault = self.shared.vault.as_ref();
        Ok(vault.ok_or(vault::Error::VaultKeyNotFound)?)
    }
}
