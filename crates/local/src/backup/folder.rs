//! A folder as a place for backups: `SCHEMA/DATABASE/CONTAINER/OBJECT`, a file for each object.
//!
//! Objects are not synced one by one, which would take hours for many: with one that is to be durable, the file system writes
//! all that is there. What is in the folder beside them is left alone.
//!
//! Backups have tokens and private keys, so on Unix what is created is for its owner alone.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{self, Path, PathBuf};

use bonsaidb_core::schema::{Qualified, SchemaName};

use super::BackupLocation;
use super::file_name::{FileName, UNFINISHED};

/// Up to this length a file of an earlier backup is compared before it is replaced.
const SHORT_BYTES: usize = 1 << 20;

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
            ) -> Result<(), io::Error> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                let file = folder.file(name)?;
                if folder.has(&file, object) {
                    return Ok(());
                }
                folder.write(UNFINISHED, object)?;
                folder.finish(&file)
            }

            fn list_schemas(&self) -> Result<Vec<SchemaName>, io::Error> {
                // A backup that is not there must not be taken for an empty one.
                fs::metadata(self).map_err(|error| at(self, &error))?;
                let names = Folder::of(self, &[]).names(Kind::Folders)?;
                Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
            }

            fn list_databases(&self, schema: &SchemaName) -> Result<Vec<String>, io::Error> {
                Folder::of(self, &[&schema.encoded()]).names(Kind::Folders)
            }

            fn list_stored(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
            ) -> Result<Vec<String>, io::Error> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                folder.names(Kind::Objects)
            }

            fn load(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
            ) -> Result<Vec<u8>, io::Error> {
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
            ) -> Result<(), io::Error> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                let file = folder.file(name)?;
                folder.write(UNFINISHED, object)?;
                sync_file_system(self).map_err(|error| at(self, &error))?;
                folder.finish(&file)?;
                folder.sync()
            }

            fn retain(
                &self,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                is_kept: &dyn Fn(&str) -> bool,
            ) -> Result<(), io::Error> {
                let folder = Folder::of(self, &[&schema.encoded(), database_name, container]);
                folder.visit(Kind::Objects, |file, name| {
                    if is_kept(&name) {
                        return Ok(());
                    }
                    folder.remove(file)?;
                    let apart = FileName::of(&name).apart;
                    apart.map_or(Ok(()), |apart| folder.remove(&apart))
                })
            }

            fn identity(&self) -> String {
                resolved(self).to_string_lossy().into_owned()
            }
        }
    )*};
}
implement!(Path PathBuf);

/// A folder below that of the backups.
struct Folder(PathBuf);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Folders,
    Objects,
}

impl Folder {
    fn of(root: &Path, names: &[&str]) -> Self {
        let names = names.iter().map(|name| FileName::of(name).file);
        Self(names.fold(root.to_owned(), |path, name| path.join(name)))
    }

    /// The file for an object. A name that is too long for one is written beside it.
    fn file(&self, name: &str) -> Result<String, io::Error> {
        let FileName { file, apart } = FileName::of(name);
        if let Some(apart) = apart {
            self.write(&apart, name.as_bytes())?;
        }
        Ok(file)
    }

    fn write(&self, file: &str, bytes: &[u8]) -> Result<(), io::Error> {
        let path = self.0.join(file);
        let written = match write_private(&path, bytes) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                create_private(&self.0).and_then(|()| write_private(&path, bytes))
            }
            written => written,
        };
        written.map_err(|error| at(&path, &error))
    }

    /// Whether a short object is there as it is: reading a file takes much less time than replacing it.
    fn has(&self, file: &str, object: &[u8]) -> bool {
        let path = self.0.join(file);
        let length = fs::metadata(&path).map(|found| found.len());
        object.len() <= SHORT_BYTES
            && length.is_ok_and(|length| length == object.len() as u64)
            && fs::read(&path).is_ok_and(|stored| stored == object)
    }

    fn read(&self, file: &str) -> Result<Vec<u8>, io::Error> {
        let path = self.0.join(file);
        fs::read(&path).map_err(|error| at(&path, &error))
    }

    fn remove(&self, file: &str) -> Result<(), io::Error> {
        let path = self.0.join(file);
        fs::remove_file(&path).map_err(|error| at(&path, &error))
    }

    /// Gives what was written last the name of its file. A file of an earlier backup is not written over: copies may share it.
    fn finish(&self, file: &str) -> Result<(), io::Error> {
        let path = self.0.join(file);
        fs::rename(self.0.join(UNFINISHED), &path).map_err(|error| at(&path, &error))
    }

    /// Has the names of the files survive a loss of power.
    fn sync(&self) -> Result<(), io::Error> {
        let synced = File::open(&self.0).and_then(|folder| folder.sync_all());
        synced.map_err(|error| at(&self.0, &error))
    }

    fn names(&self, kind: Kind) -> Result<Vec<String>, io::Error> {
        let mut names = Vec::new();
        self.visit(kind, |_, name| {
            names.push(name);
            Ok(())
        })?;
        Ok(names)
    }

    /// Calls `visit` with the names of files, and of what is in them. A folder that is missing has none.
    fn visit(
        &self,
        kind: Kind,
        mut visit: impl FnMut(&str, String) -> Result<(), io::Error>,
    ) -> Result<(), io::Error> {
        let here = |error| at(&self.0, &error);
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(here)?,
        };
        for entry in entries {
            let entry = entry.map_err(here)?;
            if entry.file_type().map_err(here)?.is_dir() != (kind == Kind::Folders) {
                continue;
            }
            let file = entry.file_name();
            let Some(file) = file.to_str() else {
                continue;
            };
            if let Some(name) = FileName::object(file, |apart| self.read(apart))? {
                visit(file, name)?;
            }
        }
        Ok(())
    }
}

/// Does what [`fs::write`] does. A new file is for its owner alone.
fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut options = File::options();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    options.mode(0o600);
    options.open(path)?.write_all(bytes)
}

/// Does what [`fs::create_dir_all`] does. New folders are for their owner alone.
fn create_private(folder: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.recursive(true).create(folder)
}

/// The absolute path, without links as far as it is there.
pub(crate) fn resolved(path: &Path) -> PathBuf {
    let path = path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let found = path.ancestors().find_map(|folder| {
        let rest = path.strip_prefix(folder).ok()?;
        Some(folder.canonicalize().ok()?.join(rest))
    });
    // One that ends with a slash is the same.
    found.unwrap_or(path).components().collect()
}

/// The same error, with the path.
fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Has everything written that was given to the file system of a folder: one call for any number of files.
#[cfg(target_os = "linux")]
fn sync_file_system(folder: &Path) -> io::Result<()> {
    Ok(rustix::fs::syncfs(File::open(folder)?)?)
}

/// Other systems have no such call. They write files in their own time.
#[cfg(not(target_os = "linux"))]
fn sync_file_system(_folder: &Path) -> io::Result<()> {
    Ok(())
}
