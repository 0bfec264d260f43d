//! The names of shards: `notes_2of4` is the second of four shards of `notes`. A user's database name has no `_` after
//! its first character.

use std::iter::once;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::limits::SHARDS_MAX;

use crate::database_name::is_database_name;

/// A part of a database. Number 0 is the one with the base name, and the others are its shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    pub number: u16,
    /// 1 if the database is not sharded: then it has only part 0.
    pub shards: u16,
}

impl Part {
    /// The parts of a database with the given number of shards.
    pub fn all(shards: u16) -> impl Iterator<Item = Self> {
        let numbers = once(0).chain((1..=shards).filter(move |_| shards > 1));
        numbers.map(move |number| Self { number, shards })
    }

    /// The name of the catalog entry and of the folder.
    pub fn name(self, database: &str) -> String {
        match self.number {
            0 => database.to_owned(),
            _ => self.name_in_backups(database),
        }
    }

    /// The name in backups, where part 0 has a number too, so that a backup without the shards does not look complete.
    pub fn name_in_backups(self, database: &str) -> String {
        match self.shards {
            1 => database.to_owned(),
            shards => format!("{database}_{}of{shards}", self.number),
        }
    }
}

/// Returns the base name and the part, if the name has a number.
pub(crate) fn split(name: &str) -> Option<(&str, Part)> {
    let (database, part) = name.rsplit_once('_')?;
    let (number, shards) = part.split_once("of")?;
    let part = Part {
        number: number.parse().ok()?,
        shards: shards.parse().ok()?,
    };
    let is_valid = (2..=SHARDS_MAX).contains(&part.shards)
        && part.number <= part.shards
        && is_database_name(database)
        && database != ADMIN_DATABASE_NAME
        && part.name_in_backups(database) == name;
    is_valid.then_some((database, part))
}

/// Returns the shard with this name, if it is one.
pub(crate) fn shard(name: &str) -> Option<Part> {
    split(name)
        .map(|(_, part)| part)
        .filter(|part| part.number > 0)
}

/// Strips the shard suffix, which leaves the name that users and permissions use.
pub fn base_name(name: &str) -> &str {
    split(name).map_or(name, |(database, _)| database)
}

/// Whether a catalog name is this database, or one of its shards.
pub fn is_part_of(catalog_name: &str, database: &str) -> bool {
    catalog_name == database || base_name(catalog_name) == database
}

/// Converts a name in backups to the name in the catalog.
pub fn catalog_name(name: &str) -> &str {
    if shard(name).is_some() {
        name
    } else {
        base_name(name)
    }
}
