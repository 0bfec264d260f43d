//! Atomic creation of an exported file: it is written under a temporary name, synced, and renamed.

use std::fs::File;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::error::{ExportError, Result, writing};

/// A file that is being written. Dropping it deletes it.
pub struct OutputFile {
    pub temporary: NamedTempFile,
    path: PathBuf,
    overwrites: bool,
}

impl OutputFile {
    pub fn create(path: &Path, overwrites: bool) -> Result<Self> {
        check_vacant(path, overwrites)?;
        let temporary = tempfile::Builder::new()
            .prefix("export-")
            .suffix(".part")
            .tempfile_in(folder_of(path));
        Ok(Self {
            temporary: temporary.map_err(writing(path))?,
            path: path.to_owned(),
            overwrites,
        })
    }

    /// Gives the file its name, which ends in `.part` unless the file is complete.
    pub fn commit(self, is_complete: bool) -> Result<()> {
        let Self {
            temporary,
            mut path,
            overwrites,
        } = self;
        if !is_complete {
            path.as_mut_os_string().push(".part");
        }
        temporary.as_file().sync_all().map_err(writing(&path))?;
        let temporary = temporary.into_temp_path();
        let renamed = if overwrites {
            temporary.persist(&path)
        } else {
            temporary.persist_noclobber(&path)
        };
        if let Err(failure) = renamed {
            check_vacant(&path, overwrites)?;
            return Err(writing(&path)(failure.error));
        }
        // Windows and some file systems cannot sync a folder.
        let _ = File::open(folder_of(&path)).and_then(|folder| folder.sync_all());
        Ok(())
    }
}

pub fn check_vacant(path: &Path, overwrites: bool) -> Result<()> {
    if !overwrites && path.symlink_metadata().is_ok() {
        return Err(ExportError::Exists(path.to_owned()));
    }
    Ok(())
}

pub fn folder_of(path: &Path) -> &Path {
    path.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}
