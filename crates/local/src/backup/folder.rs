//! The file-system backup location: one file per object, at `SCHEMA/DATABASE/CONTAINER/OBJECT`.
//!
//! Syncing each object would take hours, so a durable store syncs the whole file system once. Foreign files are left
//! alone.
//!
//! Backups contain tokens and private keys, so on Unix only the owner can read new files and folders.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{self, Path, PathBuf};

use bonsaidb_core::schema::{Qualified, SchemaName};

use super::BackupLocation;
use super::file_name::{FileName, TEMPORARY};

/// Existing files up to this size are compared, and not rewritten if they are equal.
const COMPARE_BYTES_MAX: usize = 1 << 20;

macro_rules! implement {
    ($($path:ty)*) => {$(
        impl BackupLocation for $path {
            type Error = io::Error;

            fn store(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
                object: &[u8],
            ) -> io::Result<()> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                let file = folder.file(name)?;
                if folder.is_unchanged(&file, object) {
                    return Ok(());
                }
                folder.write(TEMPORARY, object)?;
                folder.finish(&file)
            }

            fn list_schemas(&self) -> io::Result<Vec<SchemaName>> {
                // A missing backup must not look like an empty one.
                fs::metadata(self).map_err(|error| with_path(self, &error))?;
                let names = Folder::of(self, &[]).names(Kind::Folders)?;
                Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
            }

            fn list_databases(&self, schema: &SchemaName) -> io::Result<Vec<String>> {
                Folder::of(self, &[&schema.encoded()]).names(Kind::Folders)
            }

            fn list_stored(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
            ) -> io::Result<Vec<String>> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                folder.names(Kind::Files)
            }

            fn load(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
            ) -> io::Result<Vec<u8>> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                folder.read(&FileName::of(name).file)
            }

            fn store_durably(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
                object: &[u8],
            ) -> io::Result<()> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                let file = folder.file(name)?;
                folder.write(TEMPORARY, object)?;
                sync_file_system(self).map_err(|error| with_path(self, &error))?;
                folder.finish(&file)?;
                folder.sync()
            }

            fn retain(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                is_kept: &dyn Fn(&str) -> bool,
            ) -> io::Result<()> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                folder.visit(Kind::Files, |file, name| {
                    if is_kept(&name) {
                        return Ok(());
                    }
                    folder.remove(file)?;
                    let sidecar = FileName::of(&name).sidecar;
                    sidecar.map_or(Ok(()), |sidecar| folder.remove(&sidecar))
                })
            }

            fn identity(&self) -> String {
                resolved(self).to_string_lossy().into_owned()
            }
        }
    )*};
}
implement!(Path PathBuf);

/// A subfolder of the location.
struct Folder(PathBuf);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Folders,
    Files,
}

impl Folder {
    fn of(root: &Path, names: &[&str]) -> Self {
        let names = names.iter().map(|name| FileName::of(name).file);
        Self(names.fold(root.to_owned(), |path, name| path.join(name)))
    }

    /// Returns the file name of an object, and writes its sidecar file if it needs one.
    fn file(&self, name: &str) -> io::Result<String> {
        let FileName { file, sidecar } = FileName::of(name);
        if let Some(sidecar) = sidecar {
            self.write(&sidecar, name.as_bytes())?;
        }
        Ok(file)
    }

    fn write(&self, file: &str, bytes: &[u8]) -> io::Result<()> {
        let path = self.0.join(file);
        let written = match write_private(&path, bytes) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                create_private(&self.0).and_then(|()| write_private(&path, bytes))
            }
            written => written,
        };
        written.map_err(|error| with_path(&path, &error))
    }

    /// Whether a small object is already stored unchanged. Reading a file is much faster than replacing it.
    fn is_unchanged(&self, file: &str, object: &[u8]) -> bool {
        let path = self.0.join(file);
        let length = fs::metadata(&path).map(|found| found.len());
        object.len() <= COMPARE_BYTES_MAX
            && length.is_ok_and(|length| length == object.len() as u64)
            && fs::read(&path).is_ok_and(|stored| stored == object)
    }

    fn read(&self, file: &str) -> io::Result<Vec<u8>> {
        let path = self.0.join(file);
        fs::read(&path).map_err(|error| with_path(&path, &error))
    }

    fn remove(&self, file: &str) -> io::Result<()> {
        let path = self.0.join(file);
        fs::remove_file(&path).map_err(|error| with_path(&path, &error))
    }

    /// Renames the temporary file. Old files are never overwritten in place, since they may have hard links.
    fn finish(&self, file: &str) -> io::Result<()> {
        let path = self.0.join(file);
        fs::rename(self.0.join(TEMPORARY), &path).map_err(|error| with_path(&path, &error))
    }

    /// Makes the directory entries durable.
    fn sync(&self) -> io::Result<()> {
        let synced = File::open(&self.0).and_then(|folder| folder.sync_all());
        synced.map_err(|error| with_path(&self.0, &error))
    }

    fn names(&self, kind: Kind) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        self.visit(kind, |_, name| {
            names.push(name);
            Ok(())
        })?;
        Ok(names)
    }

    /// Calls `visit` with each file name and its decoded name. A missing folder is empty.
    fn visit(
        &self,
        kind: Kind,
        mut visit: impl FnMut(&str, String) -> io::Result<()>,
    ) -> io::Result<()> {
        let in_folder = |error| with_path(&self.0, &error);
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(in_folder)?,
        };
        for entry in entries {
            let entry = entry.map_err(in_folder)?;
            if entry.file_type().map_err(in_folder)?.is_dir() != (kind == Kind::Folders) {
                continue;
            }
            let file = entry.file_name();
            let Some(file) = file.to_str() else {
                continue;
            };
            if let Some(name) = FileName::object(file, |sidecar| self.read(sidecar))? {
                visit(file, name)?;
            }
        }
        Ok(())
    }
}

/// Like [`fs::write`], with mode 0600.
fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut options = File::options();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    options.mode(0o600);
    options.open(path)?.write_all(bytes)
}

/// Like [`fs::create_dir_all`], with mode 0700.
fn create_private(folder: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.recursive(true).create(folder)
}

/// Returns the absolute path, with symbolic links resolved in the part that exists.
pub(crate) fn resolved(path: &Path) -> PathBuf {
    let path = path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let found = path.ancestors().find_map(|folder| {
        let rest = path.strip_prefix(folder).ok()?;
        Some(folder.canonicalize().ok()?.join(rest))
    });
    // Drop a trailing slash.
    found.unwrap_or(path).components().collect()
}

/// Adds the path to an error.
fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Syncs the file system that contains `folder`: one call for any number of files.
#[cfg(target_os = "linux")]
fn sync_file_system(folder: &Path) -> io::Result<()> {
    Ok(rustix::fs::syncfs(File::open(folder)?)?)
}

/// Other systems have no `syncfs`, so they write the files back later.
#[cfg(not(target_os = "linux"))]
fn sync_file_system(_folder: &Path) -> io::Result<()> {
    Ok(())
}
