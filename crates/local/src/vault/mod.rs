//! Encryption at rest: the key hierarchy of a storage, with its creation, loading and rotation.
//!
//! **In scope:** lost, stolen, copied or discarded disks and storage folders, against an attacker without the vault
//! key. Keep that key elsewhere: a [`LocalVaultKeyStorage`] on another disk, an object store, or your own
//! [`VaultKeyStorage`]. The default, `vault-keys` in the storage's folder, protects nothing by itself.
//!
//! **Out of scope:**
//!
//! - An attacker who controls the process, or reads its memory.
//! - Metadata: database names, the sizes of files, the sizes and numbers of WAL records, and the times of changes.
//! - Rollback of a whole file, or its replacement by an unencrypted database. Protect the folder from writes. A single
//!   modified, moved or replayed page fails the checksum in its parent, and is reported as damaged.
//! - Backups by `Storage::backup`, which are not encrypted.
//! - Remnants of deleted files, such as the plaintext of a database that was encrypted later.
//!
//! ```text
//! vault key     P-256, in the `VaultKeyStorage`, under the id of the storage
//!   `-- master keys     in the file `master-keys`, by HPKE (P-256, HKDF-SHA256, ChaCha20-Poly1305)
//!         |-- file keys      in the file of each encrypted database (AES-256-XTS)
//!         `-- records in the log (XChaCha20-Poly1305)
//! ```
//!
//! A database is encrypted as a whole if the configuration has a
//! [`default_encryption_key`](crate::config::StorageConfiguration::default_encryption_key), or a collection of its
//! schema requires it by [`encryption_key`](bonsaidb_core::schema::Collection::encryption_key). A plaintext database is
//! encrypted when it is opened, and stays encrypted regardless of later configuration.
//!
//! Each kind of key can be changed: [`Storage::change_vault_key`](crate::Storage::change_vault_key),
//! [`Storage::change_master_key`](crate::Storage::change_master_key), and that of a file by
//! [compacting](bonsaidb_core::connection::Connection::compact) the database.

mod backup_keys;
mod key_pair;
mod key_storage;
mod local;
mod master_keys;
mod vault_keys;

use std::path::Path;
use std::sync::{Arc, Mutex};

pub use bonsaidb_engine::VaultError as Error;
use bonsaidb_store::{Folder, MasterKeys, Store, find_encrypted};

pub use self::key_pair::{KeyPair, P256PrivateKey, P256PublicKey, PublicKey};
pub use self::key_storage::{AnyVaultKeyStorage, VaultKeyStorage};
pub use self::local::{LocalVaultKeyStorage, LocalVaultKeyStorageError};
use self::master_keys::Keyring;
use self::vault_keys::VaultKeys;
use crate::StorageId;
use crate::sync::lock;

/// The default folder of the vault key, within the storage's folder.
const VAULT_KEYS: &str = "vault-keys";

/// Recovers the id of the storage in `folder` from the name of the one local vault key that decrypts its master keys.
pub(crate) fn find_storage_id(folder: &dyn Folder) -> Option<StorageId> {
    let sealed = master_keys::read(folder).ok()??;
    let mut ids = folder
        .list(VAULT_KEYS)
        .ok()?
        .into_iter()
        .filter_map(|name| {
            let key =
                zeroize::Zeroizing::new(folder.read_file(&format!("{VAULT_KEYS}/{name}")).ok()??);
            sealed.decrypt(&KeyPair::from_bytes(&key).ok()?).ok()?;
            u64::from_str_radix(&name, 16).ok().map(StorageId::from)
        });
    ids.next().filter(|_| ids.next().is_none())
}

fn missing_master_keys(files: &dyn Folder, encrypted: &Path) -> Error {
    Error::Initializing(format!(
        "{} is missing, which has the keys for {}: restore it from a copy of the file, or restore \
         a backup into a new folder",
        files.locate(master_keys::NAME).display(),
        encrypted.display()
    ))
}

/// The keys of an open storage.
#[derive(Debug)]
pub(crate) struct Vault {
    /// The folder with the file `master-keys`.
    files: Arc<dyn Folder>,
    id: StorageId,
    storage: VaultKeys,
    /// Whether the configuration names a key storage.
    has_external_key: bool,
    /// The keyring, and the vault keys that open its file. Locked during a rotation.
    ring: Mutex<(Keyring, Vec<PublicKey>)>,
    keys: MasterKeys,
}

impl Vault {
    /// Opens or creates the vault. Returns `None` for an in-memory storage, or a read-only one without a vault.
    pub fn open(
        id: StorageId,
        storage: Option<Arc<dyn AnyVaultKeyStorage>>,
        data: &Arc<dyn Folder>,
        read_only: bool,
    ) -> Result<Option<Self>, crate::Error> {
        if !data.is_durable() {
            return Ok(None);
        }
        let has_external_key = storage.is_some();
        let storage = storage.unwrap_or_else(|| {
            Arc::new(LocalVaultKeyStorage::within(Arc::clone(data), VAULT_KEYS))
        });
        let (files, storage) = (Arc::clone(data), VaultKeys(storage));
        let ring = if let Some(encrypted) = master_keys::read(&*files)? {
            // If no key fits, report the first key's error.
            let mut failure = None;
            let opened = storage.find(id, |pair| {
                let ring = encrypted
                    .decrypt(pair)
                    .map_err(|error| _ = failure.get_or_insert(error))
                    .ok()?;
                Some((ring, vec![PublicKey::from(pair)]))
            })?;
            let (ring, mut recipients) = opened
                .ok_or(failure.unwrap_or(Error::VaultKeyNotFound))?
                .value;
            if !read_only && (encrypted.is_rotating() || ring.retired().next().is_some()) {
                // A rotation was interrupted, so the names of its files may not be durable.
                files
                    .sync("")
                    .map_err(|error| crate::Error::io_at(&files.locate(""), &error))?;
                // If the former key is unreadable, the current one has to be durable.
                let former = storage
                    .retired(id)
                    .or_else(|_| storage.store_again(id).map(|()| Vec::new()))?
                    .pop()
                    .filter(|former| encrypted.decrypt(former).is_ok());
                if let Some(former) = former
                    .as_ref()
                    .map(PublicKey::from)
                    .filter(|former| !recipients.contains(former))
                    && storage.store_again(id).is_err()
                {
                    recipients.push(former);
                }
            }
            (ring, recipients)
        } else {
            // New keys could not decrypt the existing files.
            if let Some(file) = find_encrypted(&**data, |_| true)? {
                return Err(missing_master_keys(&*files, &file).into());
            }
            if read_only {
                return Ok(None);
            }
            // An existing key is left from an interrupted creation, and may not be durable.
            let pair = storage.store(
                id,
                storage
                    .0
                    .vault_key_for(id)?
                    .unwrap_or_else(KeyPair::generate),
            )?;
            let ring = Keyring::new()?;
            let recipients = vec![PublicKey::from(&pair)];
            ring.write(&*files, &recipients)?;
            (ring, recipients)
        };
        let keys = MasterKeys::new().map_err(|error| Error::Initializing(error.to_string()))?;
        ring.0.install(&keys);
        Ok(Some(Self {
            files,
            id,
            storage,
            has_external_key,
            ring: Mutex::new(ring),
            keys,
        }))
    }

    pub fn keys(&self) -> MasterKeys {
        self.keys.clone()
    }

    /// Returns the key by which a process that shares the folder proves that it has the present master key.
    #[cfg(feature = "shared")]
    pub fn sharing_key(&self) -> zeroize::Zeroizing<[u8; 32]> {
        let (ring, _) = &*lock(&self.ring);
        blake3::derive_key("BonsaiDb 2027 admission to a shared folder", ring.last()).into()
    }

    /// The key that encrypts the private key of a cluster node. A writable vault that lacks it creates it.
    pub fn node_secret(&self, read_only: bool) -> Result<Option<[u8; 32]>, Error> {
        let mut guard = lock(&self.ring);
        let (ring, recipients) = &mut *guard;
        if ring.node_secret().is_none() && !read_only {
            let mut extended = ring.clone();
            extended.add_node_secret()?;
            extended.write(&*self.files, recipients)?;
            *ring = extended;
        }
        Ok(ring.node_secret())
    }

    /// Rotates the vault key.
    pub fn change_vault_key(&self) -> Result<(), Error> {
        let mut guard = lock(&self.ring);
        let (ring, recipients) = &mut *guard;
        let pair = KeyPair::generate();
        let new = PublicKey::from(&pair);
        // Both keys open the file meanwhile, in case of a crash, or of a failed write that takes effect later.
        recipients.push(new.clone());
        ring.write(&*self.files, recipients)?;
        self.storage.rotate(self.id, pair)?;
        ring.write(&*self.files, std::slice::from_ref(&new))?;
        *recipients = vec![new];
        Ok(())
    }

    /// Rotates the master key: rewraps everything under a new one, and deletes the old ones.
    pub fn change_master_key(
        &self,
        store: &Store,
        commit_journals: impl FnOnce() -> Result<(), crate::Error>,
    ) -> Result<(), crate::Error> {
        let mut guard = lock(&self.ring);
        let (ring, recipients) = &mut *guard;
        let mut extended = ring.clone();
        extended.add()?;
        extended.write(&*self.files, recipients)?;
        *ring = extended;
        ring.install(&self.keys);
        commit_journals()?;
        store.renew_keys()?;
        let retired = ring.retired().collect::<Vec<_>>();
        let mut pruned = ring.clone();
        pruned.keep_last();
        pruned.write(&*self.files, recipients)?;
        *ring = pruned;
        for number in retired {
            self.keys.remove(number);
        }
        Ok(())
    }
}
