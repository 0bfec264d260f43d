//! The list of databases in a plain backup, which also says whether that is whole.
//!
//! 1. A first backup stores it empty before anything else, and replaces it when all else is durable.
//! 2. A later backup leaves it alone until a whole copy is *staged* in containers of other names, and points it there. Then it
//!    overwrites the usual containers, and points it back.
//! 3. What a location has of other databases is of an earlier backup, and is not restored.
//!
//! Each line is `SCHEMA/DATABASE`, `epoch N`, `id N` or `staged`. The published BonsaiDb 0.5 has no list: then everything counts that is there.

use std::io;

use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::schema::{Qualified, Schema, SchemaName};

use super::location::{Container, Objects};
use crate::Error;
use crate::database_name::is_database_name;
use crate::shards;

const CONTAINER: &str = "_backup";
const NAME: &str = "databases";

/// A database of a backup.
pub(super) type Listed = (SchemaName, String);

/// What the list of a whole backup says.
#[derive(Debug, Default)]
pub(super) struct Contents {
    pub databases: Vec<Listed>,
    /// The [epoch](crate::Storage::epoch) of the storage, if it is known.
    pub epoch: Option<u64>,
    /// The random id under which its storage has [recorded](super::lineage) this backup. A read-only storage records none.
    pub id: Option<u64>,
    /// Whether the objects are in the staging containers.
    pub is_staged: bool,
    /// Whether there is no list, as in a backup of BonsaiDb 0.5.
    pub is_published: bool,
}

/// Returns the name of a container, or of the one in which its objects are staged.
pub(super) fn container_name(name: &str, is_staged: bool) -> String {
    format!("{}{name}", if is_staged { "_next-" } else { "" })
}

/// The list, which is an object of the administration database.
pub(super) struct List<'a> {
    objects: &'a dyn Objects,
    schema: SchemaName,
}

impl<'a> List<'a> {
    pub fn of(objects: &'a dyn Objects) -> Self {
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

    /// Says that a backup is being made.
    pub fn begin(&self) -> Result<(), Error> {
        self.objects.store_durably(self.at(), NAME, &[])
    }

    /// Says that it is whole, and has these databases: one at least.
    pub fn finish(&self, contents: &Contents) -> Result<(), Error> {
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
    pub fn read(&self) -> Result<Contents, Error> {
        let is_there = self.objects.stored(self.at())?.iter().any(|it| it == NAME);
        if !is_there {
            return Ok(Contents {
                databases: self.find()?,
                is_published: true,
                ..Contents::default()
            });
        }
        let object = self.objects.load(self.at(), NAME)?;
        if object.is_empty() {
            return Err(Error::UnfinishedBackup);
        }
        parse(&object).ok_or_else(|| {
            let error = io::Error::new(io::ErrorKind::InvalidData, "this is no list of databases");
            self.at().error(NAME, error)
        })
    }

    /// Returns the whole backup that the location has, if it has one.
    pub fn earlier(&self) -> Result<Option<Contents>, Error> {
        // A location may be unable to list a folder that is not there yet.
        match self.objects.stored(self.at()) {
            Ok(names) if names.iter().any(|name| name == NAME) => {
                let object = self.objects.load(self.at(), NAME)?;
                Ok(parse(&object).filter(|contents| !contents.databases.is_empty()))
            }
            _ => Ok(self.find().ok().map(|databases| Contents {
                databases,
                is_published: true,
                ..Contents::default()
            })),
        }
    }

    /// All databases of which there is something.
    fn find(&self) -> Result<Vec<Listed>, Error> {
        let mut found = Vec::new();
        for schema in self.objects.schemas()? {
            let databases = self.objects.databases(&schema)?.into_iter();
            found.extend(databases.map(|database| (schema.clone(), database)));
        }
        // Another folder may have anything.
        let is_ours =
            |name: &str| name == ADMIN_DATABASE_NAME || is_database_name(shards::name::plain(name));
        if found.is_empty() || !found.iter().all(|(_, name)| is_ours(name)) {
            return Err(Error::NoBackup);
        }
        found.sort_unstable();
        Ok(found)
    }
}

fn parse(object: &[u8]) -> Option<Contents> {
    let mut contents = Contents::default();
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
