//! The manifest of a full backup, which lists its databases. It is written last, and so marks the backup as complete.
//!
//! 1. A first backup stores an empty list first, and replaces it when everything else is durable.
//! 2. A later backup first *stages* a complete copy in other containers, and points the list there. Then it overwrites
//!    the usual containers, and points the list back.
//! 3. Databases that are not listed belong to an earlier backup, and are not restored.
//!
//! `docs/internals/format.md` describes the lines. A backup of BonsaiDb 0.5 has no list, so all of its databases count.

use std::collections::BTreeMap;
use std::io;

use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::schema::{Qualified, Schema, SchemaName};

use super::inventory::{self, Checksum, MISSING};
use super::location::{Container, ObjectStore, location_cause};
use super::state;
use crate::database_name::is_database_name;
use crate::shards;
use crate::{Error, Result};

const CONTAINER: &str = "_backup";
const NAME: &str = "databases";
/// An empty object that only creates the container.
const PROBE: &str = "probe";
/// The format of full backups.
const FORMAT: u32 = 2;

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
    /// The checksum of each database's inventory. A database that could not be read has none.
    pub inventories: BTreeMap<String, Checksum>,
    /// Whether an operator has asked to restore whatever is there.
    pub is_unchecked: bool,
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
        let inventories = contents
            .inventories
            .iter()
            .map(|(name, checksum)| format!("inventory {name} {}\n", hex::encode(checksum)));
        let lines = databases
            .chain(inventories)
            .chain(epoch)
            .chain(id)
            .chain(staged);
        let text = format!("format {FORMAT}\n{}end\n", lines.collect::<String>());
        self.objects.store_durably(self.at(), NAME, text.as_bytes())
    }

    /// Makes the stored list durable, which an interrupted backup may not have done.
    pub fn sync(&self) -> Result<()> {
        let object = self.objects.load(self.at(), NAME)?;
        self.objects.store_durably(self.at(), NAME, &object)
    }

    /// Returns the databases of a backup.
    pub fn read(&self) -> Result<Manifest> {
        if !self.objects.contains(self.at(), NAME)? {
            let found = self.discover()?;
            for (schema, database) in &found.databases {
                let at = Container {
                    schema,
                    database,
                    name: state::CONTAINER,
                };
                if self.objects.contains(at, inventory::NAME)? {
                    return Err(self.at().error(NAME, MISSING));
                }
            }
            return Ok(found);
        }
        let mut manifest = self
            .load()?
            .ok_or_else(|| self.invalid("invalid database list"))?;
        if manifest.databases.is_empty() {
            if !manifest.is_unchecked {
                return Err(Error::UnfinishedBackup);
            }
            manifest.databases = self.discover()?.databases;
        }
        Ok(manifest)
    }

    /// Loads the list, or returns `None` if it is damaged. Another format is an error.
    fn load(&self) -> Result<Option<Manifest>> {
        let object = self.objects.load(self.at(), NAME)?;
        let text = String::from_utf8_lossy(&object);
        let format = text
            .lines()
            .find_map(|line| line.strip_prefix("format ")?.parse::<u32>().ok());
        let manifest = parse(&text);
        // The list of an unfinished backup is empty, and an operator may write one by hand.
        let needs_format = |list: &Manifest| !list.databases.is_empty() && !list.is_unchecked;
        match format.or_else(|| manifest.as_ref().is_some_and(needs_format).then_some(1)) {
            None => Ok(manifest),
            Some(FORMAT) => Ok(manifest.filter(|_| text.lines().any(|line| line == "end"))),
            Some(other) => Err(self.invalid(&format!(
                "the backup has format {other}, and this version reads {FORMAT}: use the one that \
                 wrote it"
            ))),
        }
    }

    fn invalid(&self, text: &str) -> Error {
        self.at()
            .error(NAME, io::Error::new(io::ErrorKind::InvalidData, text))
    }

    /// Returns the complete backup in the location, if there is one.
    pub fn previous(&self) -> Result<Option<Manifest>> {
        // A location may be unable to list a folder that does not exist yet. Once it exists, a failure is real.
        let needs_probe = self.objects.stored(self.at()).is_err()
            || self
                .objects
                .schemas()
                .is_err_and(|error| !is_not_found(&error));
        if needs_probe {
            self.objects.store_durably(self.at(), PROBE, &[])?;
        }
        let names = self.objects.stored(self.at())?;
        if names.iter().any(|name| name == PROBE) {
            self.objects.retain(self.at(), &|name| name != PROBE)?;
        }
        if !names.iter().any(|name| name == NAME) {
            return match self.discover() {
                Err(Error::NoBackup) => Ok(None),
                // Such a location cannot list the missing collections either.
                Err(error) if needs_probe || is_not_found(&error) => Ok(None),
                found => found.map(Some),
            };
        }
        Ok(self
            .load()?
            .filter(|contents| !contents.databases.is_empty()))
    }

    fn has_admin_documents(&self) -> Result<bool> {
        for collection in Admin::schematic()?.collections() {
            let name = &collection.encoded();
            if !self
                .objects
                .stored(Container { name, ..self.at() })?
                .is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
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
        // A crash before the first list is durable leaves only its empty folders.
        let is_empty = found.iter().all(|(_, name)| name == ADMIN_DATABASE_NAME)
            && (found.is_empty() || !self.has_admin_documents()?);
        if is_empty || !found.iter().all(|(_, name)| is_ours(name)) {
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

fn is_not_found(error: &Error) -> bool {
    location_cause::<io::Error>(error).is_some_and(|cause| cause.kind() == io::ErrorKind::NotFound)
}

fn parse(text: &str) -> Option<Manifest> {
    let mut contents = Manifest::default();
    for line in text.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [] | ["format", _] | ["end"] => {}
            ["staged"] => contents.is_staged = true,
            ["unchecked"] => contents.is_unchecked = true,
            ["id", id] => contents.id = Some(id.parse().ok()?),
            ["epoch", epoch] => contents.epoch = Some(epoch.parse().ok()?),
            ["inventory", name, checksum] => {
                let checksum = hex::decode(checksum)?.try_into().ok()?;
                contents.inventories.insert(name.to_owned(), checksum);
            }
            _ => {
                let (schema, name) = line.split_once('/')?;
                contents
                    .databases
                    .push((schema.parse().ok()?, name.to_owned()));
            }
        }
    }
    Some(contents)
}
