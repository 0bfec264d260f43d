//! The inventory of a database in a full backup: the name and checksum of each object. The
//! [manifest](super::database_list) has the checksum of each inventory, so a restore detects lost, changed and mixed
//! files.
//!
//! The first byte is 1 if the database was damaged, so that unlisted objects are the last good copies, and otherwise 0.
//! A [`changeset`] follows, from container and object name to the checksum.

use std::collections::{BTreeMap, HashSet};

use bonsaidb_core::document::Revision;

use crate::changeset::{self, Changeset, key_of, split_key};

/// The name of the object, in the container of the [state](super::state).
pub(super) const NAME: &str = "inventory";

/// The first bytes of an object's SHA-256.
pub(super) type Checksum = [u8; 8];

pub(super) fn checksum(object: &[u8]) -> Checksum {
    let hash = Revision::new(object).sha256;
    std::array::from_fn(|index| hash[index])
}

/// The error for an object that is not as the backup stored it.
#[derive(Debug, thiserror::Error)]
#[error(
    "it {0}, as after an incomplete copy, or one to a file system that ignores case: restore the \
     original, or another backup. To restore what is left, add the line `unchecked` to the object \
     `databases` in `_backup` of database `_admin`"
)]
pub(super) struct Mismatch(&'static str);

pub(super) const MISSING: Mismatch = Mismatch("is missing");
pub(super) const CHANGED: Mismatch = Mismatch("has changed");

/// The encoder of an inventory.
#[derive(Default)]
pub(super) struct InventoryBuilder(Changeset);

impl InventoryBuilder {
    pub fn add(&mut self, container: &str, name: &str, object: &[u8]) {
        self.0
            .push(&key_of(container, name.as_bytes()), Some(&checksum(object)));
    }

    pub fn finish(self, has_omissions: bool) -> Vec<u8> {
        [&[has_omissions.into()], &self.0.bytes[..]].concat()
    }
}

/// The objects that a restore expects. The default expects none, and accepts all.
#[derive(Default)]
pub(super) struct Inventory {
    /// The checksums by container and name.
    objects: BTreeMap<String, BTreeMap<String, Checksum>>,
    /// Whether other objects are foreign, or left from an earlier backup.
    pub is_complete: bool,
}

impl Inventory {
    pub fn decode(object: &[u8]) -> Option<Self> {
        let (has_omissions, mut rest) = object.split_first()?;
        let mut inventory = Self {
            is_complete: *has_omissions == 0,
            ..Self::default()
        };
        let mut key = Vec::new();
        while !rest.is_empty() {
            let checksum = changeset::decode_next(&mut rest, &mut key)??;
            let (container, name) = split_key(&key)?;
            let objects = inventory.objects.entry(container.to_owned()).or_default();
            objects.insert(
                str::from_utf8(name).ok()?.to_owned(),
                checksum.try_into().ok()?,
            );
        }
        Some(inventory)
    }

    /// Returns the containers that have expected objects.
    pub fn containers(&self) -> impl Iterator<Item = &String> {
        self.objects.keys()
    }

    /// Returns the first expected object of a container that is not among `stored`.
    pub fn find_missing(&self, container: &str, stored: &[String]) -> Option<&String> {
        let mut expected = self.objects.get(container)?.keys();
        let stored = stored.iter().collect::<HashSet<_>>();
        expected.find(|name| !stored.contains(name))
    }

    /// Whether an object belongs to the backup.
    pub fn admits(&self, container: &str, name: &str) -> bool {
        !self.is_complete || self.entry(container, name).is_some()
    }

    /// Checks the content of an object. Returns false for an unlisted metadata file of macOS.
    pub fn verify(&self, container: &str, name: &str, object: &[u8]) -> Result<bool, Mismatch> {
        match self.entry(container, name) {
            Some(expected) if *expected != checksum(object) => Err(CHANGED),
            Some(_) => Ok(true),
            None if name == ".DS_Store" => Ok(!object.starts_with(b"\0\0\0\x01Bud1")),
            None => Ok(!(name.starts_with("._") && object.starts_with(b"\0\x05\x16\x07"))), // AppleDouble, RFC 1740
        }
    }

    fn entry(&self, container: &str, name: &str) -> Option<&Checksum> {
        self.objects.get(container)?.get(name)
    }
}
