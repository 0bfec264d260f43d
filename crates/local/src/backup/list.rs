//! The list of databases in a backup, which also says whether that is whole.
//!
//! 1. It is stored empty before anything else, and replaced when all else is durable: an interrupted backup has an empty one.
//! 2. What a location has of other databases is of an earlier backup, and is not restored.
//!
//! The published BonsaiDb 0.5 has no such list: then everything counts that is there.

use std::io;

use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::schema::{Qualified, Schema, SchemaName};

use super::location::{Container, Objects};
use crate::Error;
use crate::shards;
use crate::storage::is_database_name;

const CONTAINER: &str = "_backup";
const NAME: &str = "databases";

/// A database of a backup.
pub(super) type Listed = (SchemaName, String);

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
    pub fn finish(&self, databases: &[Listed]) -> Result<(), Error> {
        let lines = databases
            .iter()
            .map(|(schema, name)| format!("{}/{name}\n", schema.encoded()));
        let text = lines.collect::<String>();
        self.objects.store_durably(self.at(), NAME, text.as_bytes())
    }

    /// Returns the databases of a backup.
    pub fn read(&self) -> Result<Vec<Listed>, Error> {
        let is_there = self.objects.stored(self.at())?.iter().any(|it| it == NAME);
        if !is_there {
            return self.find();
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

fn parse(object: &[u8]) -> Option<Vec<Listed>> {
    let lines = std::str::from_utf8(object).ok()?.lines();
    let databases = lines.map(|line| {
        let (schema, name) = line.split_once('/')?;
        Some((schema.parse().ok()?, name.to_owned()))
    });
    databases.collect()
}
