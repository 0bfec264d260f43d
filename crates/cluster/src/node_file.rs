//! The file `cluster-node`, in which a node persists its TLS identity, the member list, the history of forced
//! failovers, and the Raft groups that it belongs to.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_local::Storage;
use bonsaidb_local::internal::{Replication, StorageFiles};
use bonsaidb_store::{DiskFolder, Folder};
use serde::{Deserialize, Serialize};

use crate::epoch::{EpochId, Lineage};
use crate::member::MemberList;
use crate::mesh::{Identity, decode, encode};
use crate::{Error, Member};
use crate::{Result, random};

/// The file in the folder of the storage.
const FILE_NAME: &str = "cluster-node";
/// The magic bytes.
const MAGIC: &[u8] = b"bonsaidb-node/3\n";
/// The magic bytes of a file whose private key is encrypted.
const MAGIC_SEALED: &[u8] = b"bonsaidb-node/4\n";
/// The whole content of the file in a quarantine folder.
const QUARANTINE_MARKER: &[u8] = b"set aside\n";

#[derive(Clone)]
pub(crate) struct NodeFile {
    pub identity: Arc<Identity>,
    /// The private key as it is stored, if that is encrypted.
    sealed_key: Option<Vec<u8>>,
    pub state: NodeState,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct NodeState {
    /// The advertised address.
    pub address: String,
    pub members: Members,
    /// The certificates of former members.
    pub removed: BTreeSet<[u8; 32]>,
    pub lineage: Lineage,
    /// Idempotent work that must complete before any group runs.
    pub transition: Option<Transition>,
    /// The groups that this node takes part in. If a group's files are lost, so are its votes.
    pub groups: BTreeSet<u64>,
    /// The groups that it has left, each with the term and index of an entry that was committed without it.
    pub left: BTreeMap<u64, (u64, u64)>,
}

/// The newest known committed member list of `_admin`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Members {
    /// The epoch, and the index of the membership entry.
    pub version: (EpochId, u64),
    pub list: MemberList,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Transition {
    /// The cluster's `_admin` replaces that of the new storage.
    Join,
    /// This node starts the last epoch of the lineage.
    Bootstrap,
    /// The data still belongs to this former lineage.
    Adopt(Lineage),
}

/// Whether a storage is part of a cluster.
#[must_use]
pub fn is_node(folder: &Path) -> bool {
    DiskFolder::new(folder).exists(FILE_NAME).unwrap_or(false)
}

impl NodeState {
    pub fn was_member_of(&self, group: u64) -> bool {
        self.groups.contains(&group) || self.left.contains_key(&group)
    }

    pub fn retain_groups(&mut self, keep: impl Fn(u64) -> bool) {
        self.groups.retain(|group| keep(*group));
        self.left.retain(|group, _| keep(*group));
    }

    /// Replaces the members, unless newer ones are known.
    pub fn update_members(&mut self, members: Members) {
        if members.version > self.members.version {
            self.removed
                .extend(self.members.list.values().map(|one| one.certificate));
            for member in members.list.values() {
                self.removed.remove(&member.certificate);
            }
            self.members = members;
        }
    }
}

impl NodeFile {
    /// Generates a new identity. The file is not written yet.
    pub async fn new(storage: &Storage, address: &str) -> Result<Self> {
        if Self::read(storage)?.is_some() {
            return Err(Error::IsMember);
        }
        check_address(address).await?;
        let address = address.to_owned();
        let identity = Identity::generate()?;
        Ok(Self {
            sealed_key: seal(storage, &identity)?,
            identity: identity.into(),
            state: NodeState {
                address,
                ..NodeState::default()
            },
        })
    }

    pub fn port(&self) -> io::Result<u16> {
        let port = self
            .state
            .address
            .rsplit_once(':')
            .and_then(|(_, port)| port.parse().ok());
        port.ok_or_else(|| io::Error::other("the address of this node has no port"))
    }

    /// Encrypts the key in a file that was written without a vault, if there is one now.
    pub fn encrypt_key(&mut self, storage: &Storage) -> Result<()> {
        if self.sealed_key.is_none()
            && let Some(sealed) = seal(storage, &self.identity)?
        {
            self.sealed_key = Some(sealed);
            self.write(storage)?;
        }
        Ok(())
    }

    pub fn write(&self, storage: &Storage) -> io::Result<()> {
        let (certificate, plain) = self.identity.to_bytes();
        let (format, key) = match &self.sealed_key {
            Some(sealed) => (MAGIC_SEALED, sealed),
            None => (MAGIC, &plain),
        };
        let stored = encode(&((certificate, key), &self.state))?;
        let bytes = [format, digest(&SHA256, &stored).as_ref(), &stored].concat();
        StorageFiles(storage)
            .store()
            .folder()
            .replace_file(FILE_NAME, &bytes)
    }

    pub fn read(storage: &Storage) -> io::Result<Option<Self>> {
        let folder = StorageFiles(storage).store().folder();
        let path = folder.locate(FILE_NAME);
        let unusable = |what| {
            let text = format!(
                "{} {what}: `cluster remove` this node, and join with a new folder",
                path.display()
            );
            io::Error::new(io::ErrorKind::InvalidData, text)
        };
        let bytes = match folder.read_start(FILE_NAME, u64::MAX)? {
            None => {
                let is_replicated = StorageFiles(storage)
                    .store()
                    .replica(ADMIN_DATABASE_NAME)
                    .is_ok();
                return if is_replicated {
                    Err(unusable("is missing"))
                } else {
                    Ok(None)
                };
            }
            Some(bytes) if bytes == QUARANTINE_MARKER => {
                return Err(io::Error::other(
                    "this data was quarantined by a node: `list`, `export` and `backup` read it",
                ));
            }
            Some(bytes) => bytes,
        };
        let stored = bytes
            .strip_prefix(MAGIC)
            .or(bytes.strip_prefix(MAGIC_SEALED))
            .and_then(|rest| rest.split_at_checked(SHA256_OUTPUT_LEN));
        let stored = stored.filter(|(hash, stored)| digest(&SHA256, stored).as_ref() == *hash);
        let Some(Ok(((certificate, key), state))) =
            stored.map(|(_, stored)| decode::<((Vec<u8>, Vec<u8>), NodeState)>(stored))
        else {
            return Err(unusable("is damaged, or of another version"));
        };
        let sealed_key = bytes.starts_with(MAGIC_SEALED).then(|| key.clone());
        let key = match &sealed_key {
            Some(sealed) => unseal(storage, sealed).ok_or_else(|| {
                let path = path.display();
                io::Error::other(format!(
                    "`master-keys` does not decrypt the key in {path}: put back the `master-keys` \
                     of this node. Its data is intact. Without a copy, `cluster remove` this node \
                     and join with a new folder"
                ))
            })?,
            None => key,
        };
        Ok(Some(Self {
            identity: Identity::from_bytes(certificate, key).into(),
            sealed_key,
            state,
        }))
    }

    /// This node's entry for the member list.
    pub fn member(&self) -> Member {
        Member {
            address: self.state.address.clone(),
            certificate: self.identity.certificate(),
        }
    }
}

pub(crate) async fn check_address(address: &str) -> Result<()> {
    let unusable = |why: &dyn std::fmt::Display| {
        Error::Refused(format!(
            "other nodes cannot reach this one at `{address}`: {why}"
        ))
    };
    let mut found = tokio::net::lookup_host(address)
        .await
        .map_err(|error| unusable(&error))?;
    if found.any(|one| one.ip().is_unspecified() || one.port() == 0) {
        return Err(unusable(&"name one address of this machine, and a port"));
    }
    Ok(())
}

/// Marks a folder so that offline commands read it like a stopped node, and no server starts on it.
pub(crate) fn mark_as_quarantined(files: &dyn Folder, folder: &str) -> io::Result<()> {
    files.replace_file(&format!("{folder}/{FILE_NAME}"), QUARANTINE_MARKER)
}

fn cipher(secret: &[u8]) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, secret)
        .ok()
        .map(LessSafeKey::new)
}

/// Encrypts the private key if the storage has a vault. That key gives access to all data on the peers.
fn seal(storage: &Storage, identity: &Identity) -> Result<Option<Vec<u8>>> {
    let Some(secret) = Replication(storage).node_secret()? else {
        return Ok(None);
    };
    let (nonce, mut key) = (random::<NONCE_LEN>()?, identity.to_bytes().1);
    let unique = Nonce::assume_unique_for_key(nonce);
    cipher(&secret)
        .and_then(|cipher| {
            cipher
                .seal_in_place_append_tag(unique, Aad::empty(), &mut key)
                .ok()
        })
        .ok_or_else(|| io::Error::other("the key of this node cannot be encrypted"))?;
    Ok(Some([&nonce[..], &key[..]].concat()))
}

fn unseal(storage: &Storage, sealed: &[u8]) -> Option<Vec<u8>> {
    let cipher = cipher(&Replication(storage).node_secret().ok()??)?;
    let (nonce, key) = sealed.split_first_chunk::<NONCE_LEN>()?;
    let (nonce, mut key) = (Nonce::assume_unique_for_key(*nonce), key.to_vec());
    let opened = cipher.open_in_place(nonce, Aad::empty(), &mut key).ok()?;
    Some(opened.to_vec())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use bonsaidb_local::config::{Builder, StorageConfiguration};

    use super::*;

    fn members(index: u64, nodes: &[u8]) -> Members {
        let member = |node: &u8| {
            (
                u64::from(*node),
                Member {
                    address: String::new(),
                    certificate: [*node; 32],
                },
            )
        };
        Members {
            version: (EpochId::default(), index),
            list: nodes.iter().map(member).collect(),
        }
    }

    #[test]
    fn only_a_newer_member_list_marks_nodes_as_removed() {
        let mut state = NodeState::default();
        state.update_members(members(5, &[1, 2, 3]));
        state.update_members(members(4, &[1]));
        assert!(state.removed.is_empty());
        state.update_members(members(6, &[1, 2]));
        assert_eq!(state.removed, [[3; 32]].into());
    }

    #[test]
    fn a_plain_file_opens_and_gets_its_key_encrypted() {
        let folder = tempfile::tempdir().unwrap();
        let storage = Storage::open(StorageConfiguration::new(folder.path())).unwrap();
        let (path, identity) = (folder.path().join(FILE_NAME), Identity::generate().unwrap());
        // The address; no members, removed nodes, epochs or transition; group 7; no group left.
        let state = b"\x03a:1\0\0\0\0\0\0\0\x01\x07\0";
        let stored = [encode(&identity.to_bytes()).unwrap(), state.to_vec()].concat();
        let bytes = [MAGIC, digest(&SHA256, &stored).as_ref(), &stored].concat();
        fs::write(&path, bytes).unwrap();
        let read = || NodeFile::read(&storage).unwrap().unwrap();
        read().encrypt_key(&storage).unwrap();
        assert!(fs::read(&path).unwrap().starts_with(MAGIC_SEALED));
        let file = read();
        assert_eq!(file.identity.to_bytes(), identity.to_bytes());
        assert_eq!(file.state.address, "a:1");
        assert_eq!(file.state.groups, BTreeSet::from([7]));
        assert!(file.state.left.is_empty());
    }
}
