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
use super::file_name::{HEX_PREFIX, TEMPORARY, portable, sidecar};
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

            fn rewrite(
                &$this,
                schema: &SchemaName,
                database_name: &str,
                container: &str,
                name: &str,
                object: &[u8],
            ) -> io::Result<()> {
                Files($folder).rewrite(&[&schema.encoded(), database_name, container], name, object)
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
                Files($folder).retain(&container, is_kept)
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

    /// Writes an object and its sidecar, even if they are unchanged.
    fn rewrite(&self, container: &[&str], name: &str, object: &[u8]) -> io::Result<()> {
        let (folder, file) = (self.prepare(container)?, portable(name));
        if let Some(sidecar) = sidecar(&file) {
            self.replace(&join(&folder, &sidecar), name.as_bytes())?;
        }
        self.replace(&join(&folder, &file), object)
    }

    fn replace(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        let temporary = self.write_temporary(path, bytes)?;
        self.at(path, self.0.rename(&temporary, path))
    }

    fn retain(&self, container: &[&str; 3], is_kept: &dyn Fn(&str) -> bool) -> io::Result<()> {
        // Pruning relies on the listed references, which a killed process may have added or removed without a sync.
        let folder = container.map(portable).join("/");
        if is_incremental(&folder) && self.at(&folder, self.0.exists(&folder))? {
            self.sync(&folder)?;
        }
        self.retain_objects(container, is_kept)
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
            self.sync(database)?;
            self.sync(parent(database))?;
        } else {
            self.sync_schemas()?;
        }
        if !self.0.has_bulk_sync() {
            // An interrupted backup may have created folders, the root included, without syncing their names.
            self.sync("")?;
            self.at("", self.0.create_folder(""))?;
        }
        self.at(&path, self.0.rename(&temporary, &path))?;
        self.sync(parent(&path))
    }

    fn syncs_each_file(&self, path: &str) -> bool {
        !self.0.has_bulk_sync() && is_incremental(path)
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
        // The sidecar of a folder is never rewritten, and a committed backup may use the object that this one replaces.
        let is_folder_sidecar = path.split('/').count() < 4;
        if self.syncs_each_file(path)
            || is_folder_sidecar
            || (is_incremental(path) && self.at(path, self.0.exists(path))?)
        {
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
        let mut names = Vec::new();
        for name in self.at(folder, self.0.list(folder))? {
            let path = join(folder, &name);
            let is_folder = match self.0.kind(&path) {
                // It counts as a file, so that only reading it reports the error.
                Err(_) if !wants_folders => false,
                kind => self.at(&path, kind)? == Some(EntryKind::Folder),
            };
            if is_folder == wants_folders {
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

impl FileTree for Files<'_> {
    type Error = io::Error;

    fn write(&self, path: &str, bytes: &[u8]) -> io::Result<()> {
        // An incremental backup stores an existing object only if that one is damaged or may not be durable.
        if !is_incremental(path) && self.is_unchanged(path, bytes) {
            return Ok(());
        }
        self.replace(path, bytes)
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

fn is_incremental(path: &str) -> bool {
    path.split('/').next() == Some(INCREMENTAL_SCHEMA)
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

fn not_found() -> io::Error {
    io::Error::new(ErrorKind::NotFound, "no such file or folder")
}
