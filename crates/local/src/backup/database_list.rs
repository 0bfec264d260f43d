//! The manifest of a full backup, which lists its databases. It is written last, and so marks the backup as complete.
//!
//! 1. A first backup stores an empty list first, and replaces it when everything else is durable.
//! 2. A later backup first *stages* a complete copy in other containers, and points the list there. Then it overwrites
//!    the usual containers, and points the list back.
//! 3. Databases that are not listed belong to an earlier backup, and are not restored.
//!
//! Each line is `SCHEMA/DATABASE`, `epoch N`, `id N` or `staged`. A backup of BonsaiDb 0.5 has no list, so all of its
//! databases count.

use std::io;

use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::schema::{Qualified, Schema, SchemaName};

use super::location::{Container, ObjectStore};
use crate::database_name::is_database_name;
use crate::shards;
use crate::{Error, Result};

const CONTAINER: &str = "_backup";
const NAME: &str = "databases";

/// A database of a backup.
pub(super) type CatalogEntry = (SchemaName, String);

/// The decoded list of a complete backup.
#[derive(Debug, Default)]
pub(super) struct Manifest {
    pub databases: Vec<CatalogEntry>,
    /// The epoch of the storage, if it is known.
    pub epoch: Option<u64>,
    /// The random id under which its storage has [recorded](super::lineage) this backup. A read-only storage records none.
    pub id: Option<u64>,
    /// Whether the objects are in the staging containers.
    pub is_staged: bool,
    /// Whether there is no list, as in a backup of BonsaiDb 0.5.
    pub is_v05: bool,
}

/// Returns the name of a container, or of the one in which its objects are staged.
pub(super) fn container_name(name: &str, is_staged: bool) -> String {
    format!("{}{name}", if is_staged { "_next-" } else { "" })
}

/// The list object, stored under the admin database.
pub(super) struct DatabaseList<'a> {
    objects: &'a dyn ObjectStore,
    schema: SchemaName,
}

impl<'a> DatabaseList<'a> {
    pub fn of(objects: &'a dyn ObjectStore) -> Self {
        let schema = Admin::schema_name();
        Self { objects, schema }
    }

    fn at(&self) -> Container<'_> {
        Container {
            schema: &self.schema,
            database: ADMIN_DATABASE_NAME,
            name: CONTAINER,
        }
    }

    /// Marks the backup as unfinished.
    pub fn begin(&self) -> Result<()> {
        self.objects.store_durably(self.at(), NAME, &[])
    }

    /// Commits the backup. `contents` must list at least one database.
    pub fn finish(&self, contents: &Manifest) -> Result<()> {
        let databases = contents
            .databases
            .iter()
            .map(|(schema, name)| format!("{}/{name}\n", schema.encoded()));
        let epoch = contents.epoch.map(|epoch| format!("epoch {epoch}\n"));
        let staged = contents.is_staged.then(|| "staged\n".to_owned());
        let id = contents.id.map(|id| format!("id {id}\n"));
        let text = databases
            .chain(epoch)
            .chain(id)
            .chain(staged)
            .collect::<String>();
        self.objects.store_durably(self.at(), NAME, text.as_bytes())
    }

    /// Returns the databases of a backup.
    pub fn read(&self) -> Result<Manifest> {
        if !self.objects.contains(self.at(), NAME)? {
            return self.discover();
        }
        let object = self.objects.load(self.at(), NAME)?;
        if object.is_empty() {
            return Err(Error::UnfinishedBackup);
        }
        parse(&object).ok_or_else(|| {
            let error = io::Error::new(io::ErrorKind::InvalidData, "invalid database list");
            self.at().error(NAME, error)
        })
    }

    /// Returns the complete backup in the location, if there is one.
    pub fn previous(&self) -> Result<Option<Manifest>> {
        // A location may be unable to list a folder that does not exist yet.
        if !self.objects.contains(self.at(), NAME).unwrap_or(false) {
            return Ok(self.discover().ok());
        }
        let object = self.objects.load(self.at(), NAME)?;
        Ok(parse(&object).filter(|contents| !contents.databases.is_empty()))
    }

    /// Lists the databases that have any objects.
    fn discover(&self) -> Result<Manifest> {
        let mut found = Vec::new();
        for schema in self.objects.schemas()? {
            let databases = self.objects.databases(&schema)?.into_iter();
            found.extend(databases.map(|database| (schema.clone(), database)));
        }
        // The location may be an unrelated folder.
        let is_ours = |name: &str| {
            name == ADMIN_DATABASE_NAME || is_database_name(shards::name::base_name(name))
        };
        if found.is_empty() || !found.iter().all(|(_, name)| is_ours(name)) {
            return Err(Error::NoBackup);
        }
        found.sort_unstable();
        Ok(Manifest {
            databases: found,
            is_v05: true,
            ..Manifest::default()
        })
    }
}

fn parse(object: &[u8]) -> Option<Manifest> {
    let mut contents = Manifest::default();
    for line in std::str::from_utf8(object).ok()?.lines() {
        if let Some((schema, name)) = line.split_once('/') {
            contents
                .databases
                .push((schema.parse().ok()?, name.to_owned()));
        } else if line == "staged" {
            contents.is_staged = true;
        } else if let Some(id) = line.strip_prefix("id ") {
            contents.id = Some(id.parse().ok()?);
        } else {
            contents.epoch = Some(line.strip_prefix("epoch ")?.parse().ok()?);
        }
    }
    Some(contents)
}
