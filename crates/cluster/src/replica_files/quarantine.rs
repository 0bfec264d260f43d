//! The quarantine for replicas that have diverged from the cluster, usually after a forced failover. They are never
//! deleted, but moved below the folder `_lost`, where an operator can read them.

use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::{fs, io};

use bonsaidb_local::StorageNonBlocking;
use bonsaidb_store::{DiskFolder, Folder, RaftSnapshotMeta, Replica, write_secret};

use super::ReplicaFiles;
use crate::Result;
use crate::node_file::mark_as_quarantined;

const LOST: &str = "_lost";
const DATA_FILE: &str = "data.redb";
/// The files that a storage needs apart from its databases. Older versions have their id in `server-id`.
const STORAGE_FILES: [&str; 4] = ["storage-id", "server-id", "master-keys", "vault-keys"];
/// The file with the transactions that the new epoch lacks.
const LOST_WRITES: &str = "lost-writes.jsonl";

impl ReplicaFiles {
    /// Exports the transactions of each group after `last_common`, the last one that the cluster also has.
    pub fn export_lost(
        &self,
        folder: &Path,
        replicas: &[(u64, String, Replica)],
        last_common: impl Fn(u64) -> u64,
    ) -> Result<()> {
        let path = folder.join(LOST_WRITES);
        if path.exists() {
            return Ok(());
        }
        write_secret(&path, |file| {
            let (mut file, mut transactions) = (BufWriter::new(file), 0);
            for (id, name, replica) in replicas {
                Self::apply_all(replica)?;
                transactions +=
                    self.node
                        .storage
                        .export_after(name, last_common(*id), &mut file)?;
            }
            tracing::warn!(transactions, path = %path.display(), "this node has writes that the cluster has lost");
            Ok(file.flush()?)
        })
    }

    pub fn quarantine_folder(&self, name: &str) -> io::Result<PathBuf> {
        let storage = self.node.storage.path();
        let folder = storage.join(LOST).join(name);
        // Accessible only to its owner, like the source folders.
        DiskFolder::new(&folder).create_folder("")?;
        for file in STORAGE_FILES {
            copy(&storage.join(file), &folder.join(file))?;
        }
        mark_as_quarantined(&folder)?;
        sync_upwards(&folder, 3)?;
        Ok(folder)
    }

    pub fn quarantine_folders(&self) -> Vec<PathBuf> {
        let folders = fs::read_dir(self.node.storage.path().join(LOST))
            .into_iter()
            .flatten();
        folders.flatten().map(|folder| folder.path()).collect()
    }

    /// Moves a database to a folder, and leaves an empty replica. It needs no disk space, and is idempotent.
    pub fn quarantine(&self, name: &str, folder: &Path) -> Result<()> {
        self.node.store().replicate(name, None)?;
        self.node.store().replica(name)?.complete_file()?;
        let target = folder.join(name).join(DATA_FILE);
        fs::create_dir_all(folder.join(name))?;
        if !target.exists() {
            fs::hard_link(self.node.storage.path().join(name).join(DATA_FILE), &target)?;
        }
        sync_upwards(&folder.join(name), 2)?;
        tracing::warn!(db.namespace = name, path = %target.display(), "quarantined a database");
        self.reset(name)
    }

    /// Replaces a database with an empty replica.
    pub fn reset(&self, name: &str) -> Result<()> {
        let store = self.node.store();
        store.replicate(name, None)?;
        let empty = store.receive(name, RaftSnapshotMeta::default())?;
        Ok(store.install(empty)?)
    }
}

/// Syncs a folder and its parents, `levels` folders in all.
fn sync_upwards(folder: &Path, levels: usize) -> io::Result<()> {
    let mut folders = folder.ancestors().take(levels);
    folders.try_for_each(|path| DiskFolder::new(path).sync(""))
}

/// Copies a file or a folder, if it exists.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir_all(to)?;
        for file in fs::read_dir(from)? {
            let name = file?.file_name();
            copy(&from.join(&name), &to.join(&name))?;
        }
    } else if from.exists() {
        write_secret(to, |file| {
            io::copy(&mut fs::File::open(from)?, file).map(drop)
        })?;
    }
    Ok(())
}
