//! The backup location in a folder of the VFS, with one file for each object.
//!
//! A full backup has many small objects, so its commit syncs them all at once. An incremental one adds few to many old
//! ones: without `syncfs`, each is synced as it is written, and the commit syncs only their folders.
//!
//! Backups contain tokens and private keys, so only the owner can read new files and folders.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_store::{DiskFolder, EntryKind, Folder, OpenMode, platform};

use super::BackupLocation;
use super::file_name::{HEX_PREFIX, TEMPORARY, portable};
use super::file_tree::{FileTree, join};
use super::location::INCREMENTAL_SCHEMA;

/// Existing files up to this size are compared, and not rewritten if they are equal.
const COMPARE_BYTES_MAX: usize = 1 << 20;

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
                let files = Files($folder);
                let path = files.prepare(&[&schema.encoded(), database_name, container, name])?;
                files.write(&path, object)
            }

            fn list_schemas(&$this) -> io::Result<Vec<SchemaName>> {
                Files($folder).schemas()
            }

            fn list_databases(&$this, schema: &SchemaName) -> io::Result<Vec<String>> {
                Files($folder).folder_names(&[&schema.encoded()])
            }

            fn list_containers(&$this, schema: &SchemaName, database_name: &str) -> io::Result<Vec<String>> {
                Files($folder).folder_names(&[&schema.encoded(), database_name])
            }

            fn list_stored(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
            ) -> io::Result<Vec<String>> {
                Files($folder).object_names(&[&schema.encoded(), database_name, container])
            }

            fn load(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
            ) -> io::Result<Vec<u8>> {
                Files($folder).load_object(&[&schema.encoded(), database_name, container, name])
            }

            fn store_durably(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
                object: &[u8],
            ) -> io::Result<()> {
                Files($folder).commit(&[&schema.encoded(), database_name, container, name], object)
            }

            fn retain(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                is_kept: &dyn Fn(&str) -> bool,
            ) -> io::Result<()> {
                let container = [&schema.encoded(), database_name, container];
                Files($folder).retain_objects(&container, is_kept)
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
        let names = self.folder_names(&[])?;
        // A missing backup must not look like an empty one.
        if names.is_empty() && !self.at("", self.0.exists(""))? {
            return self.at("", Err(not_found()));
        }
        Ok(names.iter().filter_map(|name| name.parse().ok()).collect())
    }

    /// Makes all objects durable, and then stores one more, durably.
    fn commit(&self, names: &[&str; 4], object: &[u8]) -> io::Result<()> {
        let path = self.prepare(names)?;
        let temporary = self.write_temporary(&path, object)?;
        if self.syncs_each_file(&path) {
            let database = parent(parent(&path));
            for container in self.folders(database)? {
                self.sync(&join(database, &container))?;
            }
        } else {
            self.sync_schemas()?;
        }
        self.at(&path, self.0.rename(&temporary, &path))?;
        self.sync(parent(&path))
    }

    fn syncs_each_file(&self, path: &str) -> bool {
        !self.0.has_bulk_sync() && path.split('/').next() == Some(INCREMENTAL_SCHEMA)
    }

    /// Syncs all files in the folders that can be ours. The root may be a whole drive.
    fn sync_schemas(&self) -> io::Result<()> {
        for name in self.at("", self.0.list(""))? {
            let is_schema = |schema: SchemaName| portable(&schema.encoded()) == name;
            if (name.starts_with(HEX_PREFIX) || name.parse().is_ok_and(is_schema))
                && self.at(&name, self.0.kind(&name))? != Some(EntryKind::File)
            {
                self.at(&name, self.0.sync_tree(&name))?;
            }
        }
        Ok(())
    }

    /// Writes a temporary file beside `path`. Files are never overwritten in place, since they may have hard links.
    fn write_temporary(&self, path: &str, bytes: &[u8]) -> io::Result<String> {
        let temporary = join(parent(path), TEMPORARY);
        let create = || self.0.open(&temporary, OpenMode::CreatePrivate);
        let file = match create() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.0.create_folder(parent(path)).and_then(|()| create())
            }
            file => file,
        };
        let file = self.at(&temporary, file)?;
        self.at(path, file.write(0, bytes))?;
        if self.syncs_each_file(path) {
            self.at(path, file.sync())?;
        }
        Ok(temporary)
    }

    /// Whether a small object is already stored unchanged. Reading a file is much faster than replacing it.
    fn is_unchanged(&self, path: &str, bytes: &[u8]) -> bool {
        let stored = || self.0.read_start(path, bytes.len() as u64 + 1);
        bytes.len() <= COMPARE_BYTES_MAX && matches!(stored(), Ok(Some(stored)) if stored == bytes)
    }

    fn entries(&self, folder: &str, wants_folders: bool) -> io::Result<Vec<String>> {
        let mut names = self.at(folder, self.0.list(folder))?;
        // An entry that cannot be examined counts as a file, so that reading it reports the error.
        names.retain(|name| {
            matches!(
                self.0.kind(&join(folder, name)),
                Ok(Some(EntryKind::Folder))
            ) == wants_folders
        });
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

impl FileTree for Files<'_> {
    type Error = io::Error;

    fn write(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        if self.is_unchanged(path, bytes) {
            return Ok(());
        }
        let temporary = self.write_temporary(path, bytes)?;
        self.at(path, self.0.rename(&temporary, path))
    }

    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        let bytes = self.0.read_start(path, u64::MAX);
        self.at(path, bytes.and_then(|bytes| bytes.ok_or_else(not_found)))
    }

    fn files(&self, folder: &str) -> io::Result<Vec<String>> {
        self.entries(folder, false)
    }

    fn folders(&self, folder: &str) -> io::Result<Vec<String>> {
        self.entries(folder, true)
    }

    fn remove(&self, folder: &str, files: Vec<String>) -> io::Result<()> {
        for path in files.iter().map(|file| join(folder, file)) {
            self.at(&path, self.0.remove(&path))?;
        }
        self.sync(folder)
    }

    fn prune(&self, mut folder: &str) {
        while !folder.is_empty() && self.0.remove_folder(folder).is_ok() {
            folder = parent(folder);
        }
    }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

fn not_found() -> io::Error {
    io::Error::new(ErrorKind::NotFound, "no such file or folder")
}
