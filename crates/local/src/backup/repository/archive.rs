//! The content-addressed object store of a backup repository, with compression and encryption.
//!
//! 1. An object's id is the hash of its content, which gives integrity checks and deduplication.
//! 2. A backup is committed by the reference to its manifest, which is stored last.

use std::cell::Cell;
use std::collections::HashSet;
use std::fmt::{self, Debug, Display};
use std::str::FromStr;
use std::sync::LazyLock;

use bonsaidb_core::AnyError;
use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::schema::{Qualified, SchemaName};
use serde::{Deserialize, Serialize};

use super::keyring::Keyring;
use crate::backup::location::{Container, ObjectStore};
use crate::{Error, Result};

/// The pseudo-schema and database under which a location holds the repository.
static SCHEMA: LazyLock<SchemaName> = LazyLock::new(|| SchemaName::new("bonsaidb", "backups"));
const DATABASE: &str = "series";

/// The container of all content-addressed objects.
const OBJECTS: &str = "objects";
/// The container of references, each under the number of its backup.
const BACKUPS: &str = "backups";
/// The name of the empty object that [creates](create_containers) a container.
const PROBE: &str = "probe";
/// The container of the [keys](super::keyring).
pub(super) const KEYS: &str = "keys";
/// The container of the [claims](super::claim).
pub(super) const CLAIMS: &str = "claims";

/// The prefix of an object. A flag byte follows; compression is applied before encryption.
const MAGIC: &[u8; 8] = b"BonsaiBk";
const COMPRESSED: u8 = 1;
const ENCRYPTED: u8 = 2;
/// The greatest compression ratio of the LZ4 block format.
const RATIO_MAX: usize = 255;
const HEADER_BYTES: usize = MAGIC.len() + 1;

/// The content address of an object.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct ObjectId(pub [u8; 32]);

impl ObjectId {
    /// Returns the SHA-256 of the content, which is the id of an unencrypted object.
    pub fn of(content: &[u8]) -> Self {
        Self(Revision::new(content).sha256)
    }
}

impl Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(&self.0))
    }
}

impl Debug for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl FromStr for ObjectId {
    type Err = Damage;

    fn from_str(text: &str) -> Result<Self, Damage> {
        let bytes = hex::decode(text).and_then(|bytes| bytes.try_into().ok());
        // An upper-case name belongs to a foreign object.
        let name = bytes.map(Self).filter(|name| name.to_string() == text);
        name.ok_or(Damage::Corrupt)
    }
}

impl From<ObjectId> for String {
    fn from(name: ObjectId) -> Self {
        name.to_string()
    }
}

impl TryFrom<String> for ObjectId {
    type Error = Damage;

    fn try_from(text: String) -> Result<Self, Damage> {
        text.parse()
    }
}

/// The reason that an object is unreadable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Damage {
    #[error("it is damaged")]
    Corrupt,
    #[error("it is missing")]
    Missing,
    #[error("another version has written it")]
    OtherFormat,
    #[error(
        "it is encrypted, and its vault key was not found: use a new folder, with the \
         `vault_key_storage` of the storage that was backed up"
    )]
    NoKey,
    #[cfg(feature = "encryption")]
    #[error("it is encrypted with key `{0}` in `keys`, which cannot be read: {1}")]
    UnreadableKey(String, String),
}

impl Damage {
    /// Whether the error is permanent: an object is damaged or missing. A failed location or a missing key may recover.
    pub fn is_permanent_error(error: &Error) -> bool {
        matches!(Self::of(error), Some(Self::Corrupt | Self::Missing))
    }

    /// The damage that caused `error`, if any.
    pub fn of(error: &Error) -> Option<&Self> {
        crate::backup::location::location_cause(error)
    }
}

/// The objects of one repository.
#[derive(Clone, Copy)]
pub(super) struct Archive<'a> {
    pub objects: &'a dyn ObjectStore,
    pub keys: &'a Keyring,
}

impl Archive<'_> {
    /// Stores `content`, whose id must be `name`.
    pub fn store(&self, name: ObjectId, content: &[u8]) -> Result<()> {
        let object = encode(self.keys, name, content);
        self.objects.store(at(OBJECTS), &name.to_string(), &object)
    }

    /// Returns the content of an object.
    pub fn load(&self, name: ObjectId) -> Result<Vec<u8>> {
        match self.objects.load(at(OBJECTS), &name.to_string()) {
            Ok(object) => decode(self.keys, name, &object),
            // Locations have no common "not found" error.
            Err(_) if !self.object_ids()?.contains(&name) => {
                Err(object_error(name, Damage::Missing))
            }
            Err(error) => Err(error),
        }
    }

    /// Lists all objects, including partial ones.
    pub fn object_ids(&self) -> Result<HashSet<ObjectId>> {
        let names = self.objects.stored(at(OBJECTS))?;
        Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
    }

    /// Returns the numbers of the backups, in order.
    pub fn backups(&self) -> Result<Vec<u32>> {
        backup_numbers(self.objects)
    }

    /// Returns the id of a backup's manifest.
    pub fn manifest(&self, number: u32) -> Result<ObjectId> {
        let file = format_number(number);
        let name = String::from_utf8(self.objects.load(at(BACKUPS), &file)?);
        let name = name
            .map_err(|_| Damage::Corrupt)
            .and_then(|name| name.parse());
        name.map_err(|damage| at(BACKUPS).error(&file, damage))
    }

    /// Commits a backup whose objects are all stored.
    pub fn add(&self, number: u32, manifest: ObjectId) -> Result<()> {
        let name = manifest.to_string();
        self.objects
            .store_durably(at(BACKUPS), &format_number(number), name.as_bytes())
    }

    /// Whether the location has failed to list a missing container.
    pub fn was_probed(&self) -> Result<bool> {
        self.objects.contains(at(BACKUPS), PROBE)
    }

    /// Whether the location has backups, and can remove them. One that cannot never asks what to keep.
    pub fn can_remove(&self) -> Result<bool> {
        let has_asked = Cell::new(false);
        self.retain_backups(&|_| {
            has_asked.set(true);
            true
        })?;
        Ok(has_asked.get())
    }

    /// Removes backups, if the location supports removal.
    pub fn retain_backups(&self, is_kept: &dyn Fn(u32) -> bool) -> Result<()> {
        let is_kept = |name: &str| parse_number(name).is_none_or(is_kept);
        self.objects.retain(at(BACKUPS), &is_kept)
    }

    /// Removes objects, if the location supports removal.
    pub fn retain_objects(&self, is_kept: &dyn Fn(ObjectId) -> bool) -> Result<()> {
        let is_kept = |name: &str| name.parse().map_or(true, is_kept);
        self.objects.retain(at(OBJECTS), &is_kept)
    }
}

/// Stores an empty object in each container, if the location cannot list one that is missing. Later failures are real.
pub(super) fn create_containers(objects: &dyn ObjectStore) -> Result<()> {
    let Err(error) = objects.stored(at(BACKUPS)) else {
        return Ok(());
    };
    [OBJECTS, KEYS, CLAIMS, BACKUPS]
        .into_iter()
        .try_for_each(|container| objects.store_durably(at(container), PROBE, &[]))
        .map_err(|_| error)
}

/// Returns the numbers of the backups, in order.
pub(super) fn backup_numbers(objects: &dyn ObjectStore) -> Result<Vec<u32>> {
    numbers(objects, BACKUPS)
}

/// Whether only the start of a reference was stored. A location with just the methods of 0.5 need not write atomically.
pub(super) fn is_torn(objects: &dyn ObjectStore, number: u32) -> Result<bool> {
    let reference = objects.load(at(BACKUPS), &format_number(number))?;
    Ok(reference.len() < 2 * size_of::<ObjectId>() && reference.iter().all(u8::is_ascii_hexdigit))
}

/// Returns the error for an unreadable object.
pub(super) fn object_error(name: ObjectId, reason: impl AnyError) -> Error {
    at(OBJECTS).error(&name.to_string(), reason)
}

pub(super) fn at(container: &str) -> Container<'_> {
    Container {
        schema: &SCHEMA,
        database: DATABASE,
        name: container,
    }
}

/// Lists the numbered objects of a container, in order.
pub(super) fn numbers(objects: &dyn ObjectStore, container: &str) -> Result<Vec<u32>> {
    let names = objects.stored(at(container))?;
    let mut numbers = names
        .iter()
        .filter_map(|name| parse_number(name))
        .collect::<Vec<_>>();
    numbers.sort_unstable();
    Ok(numbers)
}

/// Formats a number as a sortable name.
pub(super) fn format_number(number: u32) -> String {
    format!("{number:06}")
}

/// Parses a name as a number that has a successor.
fn parse_number(name: &str) -> Option<u32> {
    let number = name.parse().ok().filter(|number| *number < u32::MAX);
    number.filter(|number| format_number(*number) == name)
}

/// Compresses and encrypts content into an object.
fn encode(keys: &Keyring, name: ObjectId, content: &[u8]) -> Vec<u8> {
    let mut object = MAGIC.to_vec();
    object.push(0);
    // The feature `compression` plays no part, so that every build reads every backup.
    let block = lz4_flex::block::compress(content);
    if block.len() + size_of::<u64>() < content.len() - content.len() / 16 {
        object[MAGIC.len()] |= COMPRESSED;
        object.extend_from_slice(&(content.len() as u64).to_le_bytes());
        object.extend_from_slice(&block);
    } else {
        object.extend_from_slice(content);
    }
    if keys.is_active() {
        object[MAGIC.len()] |= ENCRYPTED;
        keys.encrypt(
            &associated_data(name, object[MAGIC.len()]),
            &mut object,
            HEADER_BYTES,
        );
    }
    object
}

/// Decodes and verifies an object.
fn decode(keys: &Keyring, name: ObjectId, object: &[u8]) -> Result<Vec<u8>> {
    let object_error = |damage: Damage| object_error(name, damage);
    let Some((&flags, rest)) = object.strip_prefix(MAGIC).and_then(<[u8]>::split_first) else {
        return Err(object_error(Damage::Corrupt));
    };
    if flags & !(COMPRESSED | ENCRYPTED) != 0 {
        return Err(object_error(Damage::OtherFormat));
    }
    let is_encrypted = flags & ENCRYPTED != 0;
    let mut content = if is_encrypted {
        keys.decrypt(&associated_data(name, flags), rest)
            .map_err(object_error)?
    } else {
        rest.to_vec()
    };
    if flags & COMPRESSED != 0 {
        content = decompress(name, &content)?;
    }
    // An encrypted object has a keyed id, which the AEAD has authenticated.
    if is_encrypted || ObjectId::of(&content) == name {
        Ok(content)
    } else {
        Err(object_error(Damage::Corrupt))
    }
}

fn decompress(name: ObjectId, bytes: &[u8]) -> Result<Vec<u8>> {
    let damaged = || object_error(name, Damage::Corrupt);
    let (length, block) = bytes.split_first_chunk().ok_or_else(damaged)?;
    let length = usize::try_from(u64::from_le_bytes(*length)).map_err(|_| damaged())?;
    // A corrupt length must not cause a huge allocation.
    if length > block.len().saturating_mul(RATIO_MAX) {
        return Err(damaged());
    }
    let mut content = vec![0; length];
    match lz4_flex::block::decompress_into(block, &mut content) {
        Ok(written) if written == length => Ok(content),
        _ => Err(damaged()),
    }
}

/// Returns the associated data of an encrypted object.
fn associated_data(name: ObjectId, flags: u8) -> [u8; 33] {
    let mut bytes = [flags; 33];
    bytes[..32].copy_from_slice(&name.0);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_byte_or_another_name_is_noticed() {
        #[allow(clippy::default_constructed_unit_structs)] // without encryption
        let keys = Keyring::default();
        for content in [b"content".to_vec(), b"content".repeat(100)] {
            let name = keys.object_id(&content);
            let object = encode(&keys, name, &content);
            assert_eq!(decode(&keys, name, &object).unwrap(), content);
            decode(&keys, keys.object_id(b"other"), &object).unwrap_err();
            for index in 0..object.len() {
                let mut changed = object.clone();
                changed[index] ^= 1;
                // Different compressed blocks can have equal contents.
                if let Ok(read) = decode(&keys, name, &changed) {
                    assert_eq!(read, content);
                }
                decode(&keys, name, &object[..index]).unwrap_err();
            }
        }
    }

    #[test]
    fn every_build_compresses() {
        #[allow(clippy::default_constructed_unit_structs)] // without encryption
        let keys = Keyring::default();
        let content = b"content".repeat(100);
        let name = keys.object_id(&content);
        let object = encode(&keys, name, &content);
        assert!(object.len() < 100);
        assert_eq!(decode(&keys, name, &object).unwrap(), content);
    }

    #[test]
    fn only_canonical_object_names_are_parsed() {
        let name = ObjectId::of(b"content");
        assert_eq!(name.to_string().parse(), Ok(name));
        let capital = name.to_string().to_uppercase();
        for foreign in ["", "00", "$$new", &capital] {
            assert_eq!(
                foreign.parse::<ObjectId>(),
                Err(Damage::Corrupt),
                "{foreign}"
            );
        }
        for number in [1, 999_999, 1_000_000, u32::MAX - 1] {
            assert_eq!(parse_number(&format_number(number)), Some(number));
        }
        for foreign in ["1", "+00001", "0000001", "$$new", "4294967295"] {
            assert_eq!(parse_number(foreign), None, "{foreign}");
        }
    }
}
