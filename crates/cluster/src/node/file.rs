//! What a node knows of itself when it starts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_local::{Storage, StorageNonBlocking};
use serde::{Deserialize, Serialize};

use crate::epoch::{EpochId, Lineage};
use crate::member::MemberList;
use crate::mesh::{Identity, decode, encode};
use crate::{Error, Member};

/// The file in the folder of the storage.
const NAME: &str = "cluster-node";
/// What it begins with.
const FORMAT: &[u8] = b"bonsaidb-node/3\n";
/// The format before, which ends where `left` begins. One more zero is an empty map.
const FORMAT_2: &[u8] = b"bonsaidb-node/2\n";
/// All that it has in a folder with data that was set aside.
const SET_ASIDE: &[u8] = b"set aside\n";

#[derive(Clone)]
pub(super) struct NodeFile {
    pub identity: Arc<Identity>,
    pub state: State,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct State {
    /// Where others reach this node.
    pub address: String,
    pub members: Members,
    /// The certificates of nodes that were members once.
    pub removed: BTreeSet<[u8; 32]>,
    pub lineage: Lineage,
    /// What has to be done before a group runs. It is done again after a crash.
    pub transition: Option<Transition>,
    /// The groups that this node takes part in. One whose files are lost has forgotten its votes.
    pub groups: BTreeSet<u64>,
    /// The groups that it has left, each with the term and index of an entry that was committed without it.
    pub left: BTreeMap<u64, (u64, u64)>,
}

/// The members that `_admin` has agreed on, the newest that this node has heard of.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Members {
    /// The epoch, and the index of the entry that says so.
    pub version: (EpochId, u64),
    pub list: MemberList,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Transition {
    /// The `_admin` of a new storage gives way to that of the cluster.
    Join,
    /// This node founds the last epoch of the lineage.
    Found,
    /// The data is of this other lineage.
    Adopt(Lineage),
}

/// Whether a storage is part of a cluster.
#[must_use]
pub fn is_node(folder: &Path) -> bool {
    folder.join(NAME).exists()
}

impl State {
    pub fn was_in(&self, group: u64) -> bool {
        self.groups.contains(&group) || self.left.contains_key(&group)
    }

    pub fn retain_groups(&mut self, stays: impl Fn(u64) -> bool) {
        self.groups.retain(|group| stays(*group));
        self.left.retain(|group, _| stays(*group));
    }

    /// Takes note of members, unless newer ones are known.
    pub fn note_members(&mut self, members: Members) {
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
    /// Makes a new node for a storage. Nothing is written.
    pub async fn new(storage: &Storage, address: &str) -> Result<Self, Error> {
        if Self::read(storage)?.is_some() {
            return Err(Error::IsMember);
        }
        check_address(address).await?;
        let address = address.to_owned();
        Ok(Self {
            identity: Identity::make()?.into(),
            state: State {
                address,
                ..State::default()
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

    pub fn write(&self, folder: &Path) -> io::Result<()> {
        let stored = encode(&(self.identity.to_bytes(), &self.state))?;
        let bytes = [FORMAT, digest(&SHA256, &stored).as_ref(), &stored].concat();
        write_whole(&folder.join(NAME), |file| file.write_all(&bytes))
    }

    pub fn read(storage: &Storage) -> io::Result<Option<Self>> {
        let path = storage.path().join(NAME);
        let unusable = |what| {
            let text = format!(
                "{} {what}: `cluster remove` this node, and join with a new folder",
                path.display()
            );
            io::Error::new(io::ErrorKind::InvalidData, text)
        };
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let is_replicated = storage.store().replica(ADMIN_DATABASE_NAME).is_ok();
                return if is_replicated {
                    Err(unusable("is missing"))
                } else {
                    Ok(None)
                };
            }
            Ok(bytes) if bytes == SET_ASIDE => {
                return Err(io::Error::other(
                    "this data was set aside by a node: `list`, `export` and `backup` read it",
                ));
            }
            read => read?,
        };
        let stored = bytes
            .strip_prefix(FORMAT)
            .or(bytes.strip_prefix(FORMAT_2))
            .and_then(|rest| rest.split_at_checked(SHA256_OUTPUT_LEN));
        let stored = stored.filter(|(hash, stored)| digest(&SHA256, stored).as_ref() == *hash);
        let Some(Ok(((certificate, key), state))) =
            stored.map(|(_, stored)| decode(&[stored, &[0]].concat()))
        else {
            return Err(unusable("is damaged, or of another version"));
        };
        Ok(Some(Self {
            identity: Identity::from_bytes(certificate, key).into(),
            state,
        }))
    }

    /// What others have to know of this node.
    pub fn member(&self) -> Member {
        Member {
            address: self.state.address.clone(),
            certificate: self.identity.certificate(),
        }
    }
}

pub(super) async fn check_address(address: &str) -> Result<(), Error> {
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

/// Has commands read a folder as that of a stopped node, and no server run on it.
pub(super) fn mark_as_set_aside(folder: &Path) -> io::Result<()> {
    write_whole(&folder.join(NAME), |file| file.write_all(SET_ASIDE))
}

/// Writes a file durably, as a whole or not at all, for its owner alone.
pub(super) fn write_whole<E: From<io::Error>>(
    path: &Path,
    write: impl FnOnce(&mut File) -> Result<(), E>,
) -> Result<(), E> {
    let new = path.with_extension("new");
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.open(&new)?;
    write(&mut file)?;
    file.sync_all()?;
    fs::rename(&new, path)?;
    Ok(path.parent().map_or(Ok(()), sync_folder)?)
}

pub(super) fn sync_folder(folder: &Path) -> io::Result<()> {
    if cfg!(unix) {
        File::open(folder)?.sync_all()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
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
    fn only_a_newer_list_tells_who_was_removed() {
        let mut state = State::default();
        state.note_members(members(5, &[1, 2, 3]));
        state.note_members(members(4, &[1]));
        assert!(state.removed.is_empty());
        state.note_members(members(6, &[1, 2]));
        assert_eq!(state.removed, [[3; 32]].into());
    }
}
