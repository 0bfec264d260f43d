//! The backup location in a folder of the VFS, with one file for each object.
//!
//! A commit makes all objects durable. With `syncfs`, that is one call. Without it, each object is synced as it is
//! written, and the commit syncs only their folders.
//!
//! Backups contain tokens and private keys, so only the owner can read new files and folders.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_store::{DiskFolder, EntryKind, Folder, OpenMode, environment, platform};

use super::BackupLocation;

/// The prefix of a file that is being written. A random suffix keeps concurrent processes apart.
const TEMPORARY: &str = "$$new";

/// A backup location in any folder, such as a simulated one. A path stands for the one on disk.
#[derive(Clone, Debug)]
pub struct FolderLocation(pub Arc<dyn Folder>);

macro_rules! implement {
    ($($location:ty: |$this:ident| $folder:expr;)*) => {$(
        impl BackupLocation for $location {
            type Error = io::Error;

            fn store(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
                object: &[u8],
            ) -> io::Result<()> {
                let path = path_of(&[&schema.encoded(), database_name, container, name])?;
                Files($folder).replace(&path, object)
            }

            fn list_schemas(&$this) -> io::Result<Vec<SchemaName>> {
                Files($folder).schemas()
            }

            fn list_databases(&$this, schema: &SchemaName) -> io::Result<Vec<String>> {
                Files($folder).entries(&path_of(&[&schema.encoded()])?, true)
            }

            fn list_containers(
                &$this,
                schema: &SchemaName,
                database_name: &str,
            ) -> io::Result<Vec<String>> {
                Files($folder).entries(&path_of(&[&schema.encoded(), database_name])?, true)
            }

            fn list_stored(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
            ) -> io::Result<Vec<String>> {
                let folder = path_of(&[&schema.encoded(), database_name, container])?;
                Files($folder).entries(&folder, false)
            }

            fn load(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
            ) -> io::Result<Vec<u8>> {
                let path = path_of(&[&schema.encoded(), database_name, container, name])?;
                Files($folder).read(&path)
            }

            fn store_durably(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
                object: &[u8],
            ) -> io::Result<()> {
                let path = path_of(&[&schema.encoded(), database_name, container, name])?;
                Files($folder).commit(&path, object)
            }

            fn retain(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                is_kept: &dyn Fn(&str) -> bool,
            ) -> io::Result<()> {
                let folder = path_of(&[&schema.encoded(), database_name, container])?;
                Files($folder).retain(&folder, is_kept)
            }

            fn folder(&$this) -> Option<PathBuf> {
                Some($folder.locate(""))
            }

            fn identity(&$this) -> String {
                platform::resolve(&$folder.locate("")).to_string_lossy().into_owned()
            }
        }
    )*};
}

implement! {
    Path: |self| &DiskFolder::new(self);
    PathBuf: |self| &DiskFolder::new(self);
    FolderLocation: |self| &*self.0;
}

/// The files of a location.
struct Files<'a>(&'a dyn Folder);

impl Files<'_> {
    fn schemas(&self) -> io::Result<Vec<SchemaName>> {
        let names = self.entries("", true)?;
        // A missing backup must not look like an empty one.
        if names.is_empty() && !self.at("", self.0.exists(""))? {
            return self.at("", Err(not_found()));
        }
        Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
    }

    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        let bytes = self.0.read_start(path, u64::MAX);
        self.at(path, bytes.and_then(|bytes| bytes.ok_or_else(not_found)))
    }

    fn replace(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        let temporary = self.write_temporary(path, bytes)?;
        self.at(path, self.0.rename(&temporary, path))
    }

    fn retain(&self, folder: &str, is_kept: &dyn Fn(&str) -> bool) -> io::Result<()> {
        // Pruning relies on the listed references, which a killed process may have added or removed without a sync.
        if self.at(folder, self.0.exists(folder))? {
            self.sync(folder)?;
        }
        let mut obsolete = self.entries(folder, false)?;
        obsolete.retain(|name| !is_kept(name));
        if obsolete.is_empty() {
            return Ok(());
        }
        // Interrupted backups have left these.
        let names = self.at(folder, self.0.list(folder))?.into_iter();
        obsolete.extend(names.filter(|name| name.starts_with(TEMPORARY)));
        for path in obsolete.iter().map(|name| join(folder, name)) {
            self.at(&path, self.0.remove(&path))?;
        }
        self.sync(folder)
    }

    /// Makes all objects of a database durable, and then stores one more, durably.
    fn commit(&self, path: &str, object: &[u8]) -> io::Result<()> {
        let temporary = self.write_temporary(path, object)?;
        let database = parent(parent(path));
        let schema = parent(database);
        if self.0.has_bulk_sync() {
            self.at(schema, self.0.sync_tree(schema))?;
        } else {
            for container in self.entries(database, true)? {
                self.sync(&join(database, &container))?;
            }
            // An interrupted backup may have created folders, the root included, without syncing their names.
            for folder in [database, schema, ""] {
                self.sync(folder)?;
            }
            self.at("", self.0.create_folder(""))?;
        }
        self.at(path, self.0.rename(&temporary, path))?;
        self.sync(parent(path))
    }

    /// Writes a temporary file beside `path`. Files are never overwritten in place, since they may have hard links.
    fn write_temporary(&self, path: &str, bytes: &[u8]) -> io::Result<String> {
        let name = format!("{TEMPORARY}{:016x}", environment::random());
        let temporary = join(parent(path), &name);
        let create = || self.0.open(&temporary, OpenMode::CreatePrivate);
        let file = match create() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.0.create_folder(parent(path)).and_then(|()| create())
            }
            file => file,
        };
        let file = self.at(&temporary, file)?;
        self.at(path, file.write(0, bytes))?;
        // A committed backup may use the object that this one replaces.
        if !self.0.has_bulk_sync() || self.at(path, self.0.exists(path))? {
            self.at(path, file.sync())?;
        }
        Ok(temporary)
    }

    /// Lists the subfolders or the objects of a folder. A missing folder is empty.
    fn entries(&self, folder: &str, wants_folders: bool) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for name in self.at(folder, self.0.list(folder))? {
            let path = join(folder, &name);
            let is_folder = match self.0.kind(&path) {
                // It counts as a file, so that only reading it reports the error.
                Err(_) if !wants_folders => false,
                kind => self.at(&path, kind)? == Some(EntryKind::Folder),
            };
            if is_folder == wants_folders && !name.starts_with(TEMPORARY) {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn sync(&self, folder: &str) -> io::Result<()> {
        self.at(folder, self.0.sync(folder))
    }

    /// Adds the path to an error.
    fn at<T>(&self, path: &str, result: io::Result<T>) -> io::Result<T> {
        result.map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("{}: {error}", self.0.locate(path).display()),
            )
        })
    }
}

/// Returns the path of a container or an object. The folder refuses other names that are no file names on its system.
fn path_of(names: &[&str]) -> io::Result<String> {
    match names.iter().find(|name| {
        ["", ".", ".."].contains(name) || name.starts_with(TEMPORARY) || name.contains('/')
    }) {
        None => Ok(names.join("/")),
        Some(name) => {
            let text = format!("{name:?} cannot be the name of a file");
            Err(io::Error::new(ErrorKind::InvalidFilename, text))
        }
    }
}

fn join(folder: &str, file: &str) -> String {
    match folder {
        "" => file.to_owned(),
        _ => format!("{folder}/{file}"),
    }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

fn not_found() -> io::Error {
    io::Error::new(ErrorKind::NotFound, "no such file or folder")
}
