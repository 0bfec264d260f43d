//! The quarantine for replicas that have diverged from the cluster, usually after a forced failover. They are never
//! deleted, but moved below the folder `_lost`, where an operator can read them.

use std::io::{self, BufWriter, Write};
use std::path::PathBuf;

use bonsaidb_local::internal::Replication;
use bonsaidb_store::{
    DATA_FILE, EntryKind, FileCursor, Folder, OpenMode, RaftSnapshotMeta, Replica, database_folder,
};

use super::ReplicaFiles;
use crate::Result;
use crate::node_file::mark_as_quarantined;

const LOST: &str = "_lost";
/// The files that a storage needs apart from its id and its databases.
const KEY_FILES: [&str; 2] = ["master-keys", "vault-keys"];
/// The file with the transactions that the new epoch lacks.
const LOST_WRITES: &str = "lost-writes.jsonl";

impl ReplicaFiles {
    /// Exports the transactions of each group after `last_common`, the last one that the cluster also has.
    pub fn export_lost(
        &self,
        folder: &str,
        replicas: &[(u64, String, Replica)],
        last_common: impl Fn(u64) -> u64,
    ) -> Result<()> {
        let (files, path) = (
            self.node.store().folder(),
            format!("{folder}/{LOST_WRITES}"),
        );
        if files.exists(&path)? {
            return Ok(());
        }
        files.replace_with(&path, |file| {
            let (mut file, mut transactions) = (BufWriter::new(file), 0);
            for (id, name, replica) in replicas {
                Self::apply_all(replica)?;
                let replication = Replication(&self.node.storage);
                transactions += replication.export_after(name, last_common(*id), &mut file)?;
            }
            tracing::warn!(
                transactions,
                path = %files.locate(&path).display(),
                "this node has writes that the cluster has lost"
            );
            Ok(file.flush()?)
        })
    }

    /// Creates a private storage without databases, and returns its path in the node's folder.
    pub fn quarantine_folder(&self, name: &str) -> io::Result<String> {
        let (files, folder) = (self.node.store().folder(), format!("{LOST}/{name}"));
        files.create_folder(&folder)?;
        // The lock may forbid reading the original.
        let id = self.node.storage.unique_id().file_content();
        files.replace_file(&format!("{folder}/storage-id"), id.as_bytes())?;
        for file in KEY_FILES {
            copy(files, file, &format!("{folder}/{file}"))?;
        }
        mark_as_quarantined(files, &folder)?;
        // An interrupted attempt may have created the folders without a sync.
        files.sync(LOST)?;
        files.sync("")?;
        Ok(folder)
    }

    pub fn quarantine_folders(&self) -> Vec<PathBuf> {
        let files = self.node.store().folder();
        let paths = files
            .list(LOST)
            .into_iter()
            .flatten()
            .map(|name| format!("{LOST}/{name}"));
        // File managers leave files such as `.DS_Store`.
        paths
            .filter(|path| matches!(files.kind(path), Ok(Some(EntryKind::Folder))))
            .map(|path| files.locate(&path))
            .collect()
    }

    /// Moves a database to a folder, and leaves an empty replica. It is idempotent, and needs disk space only on a file
    /// system without hard links.
    pub fn quarantine(&self, name: &str, folder: &str) -> Result<()> {
        self.node.store().replicate(name, None)?;
        self.node.store().replica(name)?.complete_file()?;
        let files = self.node.store().folder();
        let subfolder = database_folder(name);
        let (source, parent) = (
            format!("{subfolder}/{DATA_FILE}"),
            format!("{folder}/{subfolder}"),
        );
        let target = format!("{folder}/{source}");
        files.create_folder(&parent)?;
        if !files.exists(&target)? && files.hard_link(&source, &target).is_err() {
            copy_file(files, &source, &target)?;
        }
        files.sync(&parent)?;
        files.sync(folder)?;
        tracing::warn!(
            db.namespace = name,
            path = %files.locate(&target).display(),
            "quarantined a database"
        );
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

/// Copies a file or a folder, if it exists. It follows symbolic links, by which keys may be on another disk.
fn copy(files: &dyn Folder, from: &str, to: &str) -> io::Result<()> {
    if !files.exists(from)? {
        return Ok(());
    }
    let names = match (files.kind(from)?, files.list(from)) {
        (Some(EntryKind::Folder), names) => names?,
        (Some(EntryKind::Other), Ok(names)) => names,
        _ => return copy_file(files, from, to),
    };
    files.create_folder(to)?;
    names
        .iter()
        .try_for_each(|name| copy(files, &format!("{from}/{name}"), &format!("{to}/{name}")))
}

fn copy_file(files: &dyn Folder, from: &str, to: &str) -> io::Result<()> {
    let mut source = FileCursor::new(files.open(from, OpenMode::Read)?);
    files.replace_with(to, |target| io::copy(&mut source, target).map(drop))
}
