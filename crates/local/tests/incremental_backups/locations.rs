//! Tests of backup destinations: independent locks, and owner-only file permissions.

use std::io;
use std::path::{Path, PathBuf};

use bonsaidb_local::IncrementalBackups;

use super::fixtures::open;
use crate::memory_location::MemoryLocation;

/// Returns the path of a repository object in a folder.
pub fn path_of(backups: &Path, container: &str, name: &str) -> PathBuf {
    let repository = backups.join("bonsaidb.backups/series");
    repository.join(container).join(name)
}

/// Regression: a slow location blocked backups to the others.
#[test]
fn a_backup_to_another_location_does_not_wait() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let slow = MemoryLocation::default();
    let other = IncrementalBackups::new(&storage, folder.path().join("backups"));
    let meanwhile = other.clone();
    slow.set_hook(move |_| meanwhile.add().map(drop).map_err(io::Error::other));
    IncrementalBackups::new(&storage, slow.clone())
        .add()
        .unwrap();
    assert!(!other.list().unwrap().is_empty());
}

/// Regression: backups, with their tokens and private keys, were world-readable.
#[test]
#[cfg(unix)]
fn backup_files_have_owner_only_permissions() {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("storage"));
    let backups = folder.path().join("backups");
    IncrementalBackups::new(&storage, backups.clone())
        .add()
        .unwrap();
    let mut paths = vec![backups];
    while let Some(path) = paths.pop() {
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "{}", path.display());
        if path.is_dir() {
            let entries = fs::read_dir(&path).unwrap();
            paths.extend(entries.map(|entry| entry.unwrap().path()));
        }
    }
}
