//! The kinds of folders, as their files show them before an opening, and the commands that each kind refuses.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::vfs::{DiskFolder, Folder};
use bonsaidb_server::internal::HOSTED;

use crate::command::Command;
use crate::failure::{NOT_FOUND, UNREACHABLE, USAGE, failure};

/// Whether there is a storage in a folder.
pub fn has_storage(folder: &Path) -> bool {
    has_entry(folder, "storage-id") || has_entry(folder, "_admin")
}

/// Whether a folder has a storage that no server has opened.
pub fn is_embedded(folder: &Path) -> bool {
    has_storage(folder) && !has_entry(folder, HOSTED) && !is_node(folder)
}

/// Whether a program that embeds the database shares a folder, or did until it was killed.
pub fn is_shared(folder: &Path) -> bool {
    is_embedded(folder) && has_entry(folder, "_control")
}

/// Fails if opening a storage for writing would encrypt its `_admin`, which its own program could then not read.
pub fn check_has_keys(folder: &Path) -> Result<()> {
    if !bonsaidb_core::ENCRYPTION_ENABLED || has_entry(folder, "master-keys") {
        return Ok(());
    }
    let text = format!(
        "{} has no `master-keys`. If its program lacks the feature `encryption`, it could not \
         open the folder after this command: use that program",
        folder.display()
    );
    Err(failure(USAGE, text))
}

fn has_entry(folder: &Path, name: &str) -> bool {
    DiskFolder::new(folder).exists(name).unwrap_or(false)
}

/// Checks that a command can run without a server. A read needs an existing storage, and a write must not bypass a cluster.
pub fn check_offline(command: &Command, folder: &Path) -> Result<()> {
    let is_shell = matches!(command, Command::Documents(command) if command.is_shell());
    let only_reads = command.only_reads() && !is_shell;
    if only_reads && !has_storage(folder) {
        let folder = folder.display();
        let text = format!("there is no storage {folder}: `add` and `import` create it");
        return Err(failure(NOT_FOUND, text));
    }
    match command {
        _ if only_reads || !is_node(folder) => {}
        Command::Serve(_) => {}
        // A running server refuses this command, so the node runs for its duration.
        Command::Certificate(_) if cfg!(feature = "cluster") => {
            eprintln!("Starting this node for the command. The cluster needs a leader.");
        }
        Command::Backup(_) => anyhow::bail!(
            "{}. To read backups without it, name an empty folder before `backup`",
            node_offline_error(folder)
        ),
        _ => return Err(node_offline_error(folder)),
    }
    Ok(())
}

pub fn node_offline_error(folder: &Path) -> anyhow::Error {
    // Starting the server does not help a folder of an earlier format.
    let probe = StorageConfiguration::new(folder)
        .read_only()
        .lock_wait(Duration::ZERO);
    if let Err(error @ bonsaidb_local::Error::OlderFormat { .. }) =
        bonsaidb_local::internal::check_folder(probe)
    {
        return error.into();
    }
    let text = format!(
        "the storage {} is part of a cluster, and its server is off or waits for the others: \
         start it with `serve`, or see `cluster status`. If it runs with `vault_key_storage`, \
         pass `--url` and log in",
        folder.display()
    );
    failure(UNREACHABLE, text)
}

/// Whether a storage belongs to a cluster node.
pub fn is_node(folder: &Path) -> bool {
    has_entry(folder, "cluster-node")
}
