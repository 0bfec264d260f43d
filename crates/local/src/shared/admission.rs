//! The first request of a guest, which proves that it could open the folder itself. The identity in the owner's hello is the challenge.
//!
//! Reaching the socket shows that the guest may read the files. It proves that it may write them by creating a file, which it cannot
//! on a read-only mount. It proves that it has the vault key by a keyed hash.
//!
//! The owner writes a guest's backups, so their folder needs such a file too: the two may have other mounts or sandboxes.

use bonsaidb_store::{Folder, OpenMode};
use bonsaidb_wire::Identity;
use serde::{Deserialize, Serialize};

use crate::{Error, Result, Storage};

/// No database can have such a name.
const PROOF_PREFIX: &str = "lock_proof_";

/// The request to be served. Its response is the owner's [`Process`](super::call::Process).
#[derive(Serialize, Deserialize)]
pub struct Join {
    /// The hash of the challenge under a key from the vault.
    key_proof: Option<[u8; 32]>,
}

impl Join {
    pub fn new(challenge: &Identity, key: Option<&[u8; 32]>) -> Self {
        Self {
            key_proof: key.map(|key| blake3::keyed_hash(key, challenge).into()),
        }
    }

    /// Fails if the guest lacks the key of `storage`, or could not take over from its owner.
    #[cfg_attr(
        not(feature = "encryption"),
        allow(unused_variables, clippy::unused_self)
    )]
    pub fn check(&self, challenge: &Identity, storage: &Storage) -> bonsaidb_core::Result<()> {
        #[cfg(feature = "encryption")]
        if let Some(vault) = &storage.state.vault {
            let expected = blake3::keyed_hash(&vault.sharing_key(), challenge);
            if self.key_proof.is_none_or(|proof| expected != proof) {
                return Err(bonsaidb_core::Error::InvalidCredentials);
            }
        }
        if storage.registry().admin().store.is_replicated() {
            let text = "the folder of a cluster's node cannot be shared: connect a client to it";
            return Err(bonsaidb_core::Error::unsupported(text));
        }
        Ok(())
    }
}

/// The file that proves the right to write. Both sides remove it, since either may be killed.
pub struct WriteProof<'a> {
    folder: &'a dyn Folder,
    name: String,
}

impl<'a> WriteProof<'a> {
    pub fn of(folder: &'a dyn Folder, challenge: &Identity) -> Self {
        let name = format!("{PROOF_PREFIX}{:032x}", u128::from_be_bytes(*challenge));
        Self { folder, name }
    }

    pub fn create(&self) -> Result<()> {
        let created = self.folder.open(&self.name, OpenMode::Create);
        created
            .map(drop)
            .map_err(|error| Error::io_at(&self.folder.locate(""), &error))
    }

    pub fn exists(&self) -> bool {
        self.folder.exists(&self.name).unwrap_or(false)
    }

    /// Drops this without removing the file.
    pub fn leave_to_owner(mut self) {
        self.name.clear();
    }

    /// Removes those that killed processes have left.
    pub fn remove_all(folder: &dyn Folder) {
        let names = folder.list("").unwrap_or_default();
        for name in names.iter().filter(|name| name.starts_with(PROOF_PREFIX)) {
            let _ = folder.remove(name);
        }
    }
}

impl Drop for WriteProof<'_> {
    fn drop(&mut self) {
        if !self.name.is_empty() {
            let _ = self.folder.remove(&self.name);
        }
    }
}
