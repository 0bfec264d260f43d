//! Atomic creation of an exported file: it is written under a temporary name, synced, and renamed.

use std::fs::{self, File};
use std::io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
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
        sync_folder(folder_of(&path))
    }
}

/// Creates a folder and its parents durably.
pub fn create_folder(path: &Path) -> Result<()> {
    let above = folder_of(path);
    if above != path && !above.is_dir() {
        create_folder(above)?;
    }
    fs::create_dir_all(path).map_err(writing(path))?;
    sync_folder(above)
}

fn sync_folder(path: &Path) -> Result<()> {
    match File::open(path).and_then(|folder| folder.sync_all()) {
        // Windows and some file systems cannot sync a folder.
        Err(error)
            if matches!(
                error.kind(),
                InvalidInput | PermissionDenied | ReadOnlyFilesystem | Unsupported
            ) =>
        {
            Ok(())
        }
        synced => synced.map_err(writing(path)),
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
