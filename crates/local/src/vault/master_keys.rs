//! The master keys of encryption at rest, which wrap each database file's key, and the encrypted file `master-keys`
//! that stores them.
//!
//! `BonsaiMK` ‖ format, 4 bytes ‖ for each vault key (several only during rotation): length, 4 bytes ‖ the encrypted
//! keyring. Each key in the ring has a number, 4 bytes ‖ 32 bytes. Integers are little-endian.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::io;
use std::path::{Path, PathBuf};

use bonsaidb_store::{Folder, MasterKeys};
use zeroize::Zeroizing;

use super::{Error, KeyPair, PublicKey};

pub(super) const NAME: &str = "master-keys";
const MAGIC: &[u8; 8] = b"BonsaiMK";
const FORMAT: u32 = 1;
/// The HPKE `info` string, for domain separation.
const HPKE_INFO: &[u8] = b"BonsaiDb master keys";
const KEY_BYTES: usize = 32;
/// The number of the key that encrypts the private key of a cluster node. It is no master key, and stays when those change.
const NODE: u32 = 0;

/// The master keys of a storage, by number. The last one encrypts new data.
#[derive(Clone)]
pub(super) struct Keyring(BTreeMap<u32, Zeroizing<[u8; KEY_BYTES]>>);

/// The encrypted copies of the keyring.
pub(super) struct SealedKeyring {
    path: PathBuf,
    copies: Vec<Vec<u8>>,
}

/// Reads the file, if there is one.
pub(super) fn read(folder: &dyn Folder) -> Result<Option<SealedKeyring>, Error> {
    let path = folder.locate(NAME);
    let Some(bytes) = folder
        .read_file(NAME)
        .map_err(|error| failed(&path, &error))?
    else {
        return Ok(None);
    };
    let copies = split(&bytes).ok_or_else(|| damaged(&path))?;
    Ok(Some(SealedKeyring { path, copies }))
}

fn split(bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let rest = bytes.strip_prefix(MAGIC)?;
    let mut rest = rest.strip_prefix(&FORMAT.to_le_bytes())?;
    let mut copies = Vec::new();
    while !rest.is_empty() {
        let (length, after) = rest.split_first_chunk()?;
        let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
        let (copy, after) = after.split_at_checked(length)?;
        copies.push(copy.to_vec());
        rest = after;
    }
    Some(copies)
}

fn failed(path: &Path, error: &io::Error) -> Error {
    Error::Initializing(format!("{}: {error}", path.display()))
}

fn damaged(path: &Path) -> Error {
    let path = path.display();
    Error::Initializing(format!(
        "{path} is damaged, or of a later version: restore it from a copy of the file, or restore \
         a backup into a new folder"
    ))
}

impl SealedKeyring {
    /// Whether several vault keys open it.
    pub const fn is_rotating(&self) -> bool {
        self.copies.len() > 1
    }

    pub fn decrypt(&self, pair: &KeyPair) -> Result<Keyring, Error> {
        let decrypted = self
            .copies
            .iter()
            .find_map(|copy| pair.decrypt(HPKE_INFO, copy));
        let Some(decrypted) = decrypted else {
            let path = self.path.display();
            return Err(Error::Encryption(format!(
                "the vault key of this storage does not open {path}: one of them was exchanged"
            )));
        };
        let (entries, []) = decrypted.as_chunks::<{ 4 + KEY_BYTES }>() else {
            return Err(damaged(&self.path));
        };
        let mut keys = BTreeMap::new();
        for entry in entries {
            let mut number = [0; 4];
            let mut key = Zeroizing::new([0; KEY_BYTES]);
            number.copy_from_slice(&entry[..4]);
            key.copy_from_slice(&entry[4..]);
            keys.insert(u32::from_le_bytes(number), key);
        }
        if keys.is_empty() {
            return Err(damaged(&self.path));
        }
        Ok(Keyring(keys))
    }
}

impl Keyring {
    /// Starts with one master key, and the secret of a node, so that every copy of the file has that.
    pub fn new() -> Result<Self, Error> {
        let mut ring = Self(BTreeMap::new());
        ring.add_node_secret()?;
        ring.add()?;
        Ok(ring)
    }

    /// Adds a key after the last.
    pub fn add(&mut self) -> Result<(), Error> {
        let last = self.0.last_key_value().map_or(NODE, |(number, _)| *number);
        self.generate(last + 1)
    }

    pub fn add_node_secret(&mut self) -> Result<(), Error> {
        self.generate(NODE)
    }

    pub fn node_secret(&self) -> Option<[u8; KEY_BYTES]> {
        self.0.get(&NODE).map(|key| **key)
    }

    fn generate(&mut self, number: u32) -> Result<(), Error> {
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        getrandom::fill(&mut *key).map_err(|error| Error::Initializing(error.to_string()))?;
        self.0.insert(number, key);
        Ok(())
    }

    /// The numbers of all master keys but the last.
    pub fn retired(&self) -> impl Iterator<Item = u32> {
        self.0
            .range(NODE + 1..)
            .rev()
            .skip(1)
            .map(|(number, _)| *number)
    }

    /// Returns the last master key.
    #[cfg(feature = "shared")]
    pub fn last(&self) -> &[u8] {
        self.0.last_key_value().map_or(&[], |(_, key)| &key[..])
    }

    pub fn keep_last(&mut self) {
        let last = self.0.pop_last();
        self.0.retain(|number, _| *number == NODE);
        self.0.extend(last);
    }

    /// Installs the master keys in the store.
    pub fn install(&self, keys: &MasterKeys) {
        for (number, key) in self.0.range(NODE + 1..) {
            keys.add(*number, key);
        }
    }

    /// Writes the file durably, with one copy for each public key.
    pub fn write(&self, folder: &dyn Folder, public_keys: &[PublicKey]) -> Result<(), Error> {
        let mut content = Zeroizing::new(Vec::with_capacity(self.0.len() * (4 + KEY_BYTES)));
        for (number, key) in &self.0 {
            content.extend_from_slice(&number.to_le_bytes());
            content.extend_from_slice(&**key);
        }
        let mut bytes = MAGIC.to_vec();
        bytes.extend_from_slice(&FORMAT.to_le_bytes());
        for public in public_keys {
            let encrypted = public.encrypt(HPKE_INFO, &content)?;
            bytes.extend_from_slice(&(encrypted.len() as u64).to_le_bytes()[..4]);
            bytes.extend_from_slice(&encrypted);
        }
        let written = folder.replace_file(NAME, &bytes);
        written.map_err(|error| failed(&folder.locate(NAME), &error))
    }
}

impl Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
