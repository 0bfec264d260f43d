//! Trash: files with a unique name, `removed-HEX.tmp`, that only wait for their deletion.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::sync::Arc;

use super::{Backing, Folder, OpenMode, join};

/// Returns a new path for trash in a folder.
pub(crate) fn trash_path(folder: &str) -> String {
    join(
        folder,
        &format!("removed-{:016x}.tmp", RandomState::new().hash_one(())),
    )
}

impl dyn Folder {
    /// Creates a private file in a folder, and removes it. Its space is free when it is closed or the process ends.
    pub(crate) fn anonymous_file(&self, folder: &str) -> io::Result<Arc<dyn Backing>> {
        let path = trash_path(folder);
        let file = self.open(&path, OpenMode::CreatePrivate)?;
        self.remove(&path)?;
        Ok(file)
    }
}
