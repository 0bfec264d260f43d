//! The errors for operations that sharded databases do not support, each with its alternative.

use bonsaidb_core::internal::catalog::steps::StepAction;
use bonsaidb_core::limits::SHARDS_MAX;
use bonsaidb_core::schema::Schematic;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::{Error, Result};

use super::name;

/// Fails unless a database of this schema can have this many shards.
pub(crate) fn check_schema(database: &str, schematic: &Schematic, shards: u16) -> Result<()> {
    if !(1..=SHARDS_MAX).contains(&shards) {
        return Err(Error::unsupported(format!(
            "database `{database}` cannot have {shards} shards: choose 1 to {SHARDS_MAX}"
        )));
    }
    if shards > 1 && !super::SHARDING {
        return Err(Error::unsupported(format!(
            "database `{database}` has {shards} shards: turn on the feature `shards` of `bonsaidb`"
        )));
    }
    if let Some(key) = schematic.foreign_keys().first().filter(|_| shards > 1) {
        return Err(Error::unsupported(format!(
            "sharded database `{database}` cannot enforce the references in field `{}` of `{}`, \
             because a transaction has one shard: write `#[references(unchecked)]`, or keep the \
             collections in a database without shards",
            key.field, key.index.collection
        )));
    }
    let mut steps = schematic.steps().iter().filter(|_| shards > 1);
    if let Some(step) = steps.find(|step| matches!(step.action, StepAction::Once(_))) {
        return Err(Error::unsupported(format!(
            "sharded database `{database}` cannot run step `{}` with `once`, because a \
             transaction has one shard: use `each`, or write the documents after opening",
            step.name
        )));
    }
    let unique = schematic
        .views()
        .find(|view| shards > 1 && view.update_policy() == ViewUpdatePolicy::Unique);
    unique.map_or(Ok(()), |view| {
        Err(Error::unsupported(format!(
            "sharded database `{database}` cannot have the unique view `{}`, because no shard \
             sees the keys of the others: make the key the primary key, or keep the collection in \
             a database without shards",
            view.view_name()
        )))
    })
}

/// Fails for the name of a shard, which users may not open or delete.
pub(crate) fn check_not_shard(database: &str) -> Result<()> {
    match name::split(database) {
        Some(_) => Err(Error::DatabaseNotFound(database.to_owned())),
        None => Ok(()),
    }
}

pub(crate) fn count_mismatch(database: &str, stored: u16, wanted: u16) -> Error {
    Error::unsupported(format!(
        "the number of shards of database `{database}` is {stored} and cannot become {wanted}: \
         create another database, and restore a backup into it"
    ))
}

pub(crate) fn no_history(database: &str) -> Error {
    Error::unsupported(format!(
        "database `{database}` has no state after one transaction, because each shard numbers its \
         own: restore a whole backup"
    ))
}

pub(crate) fn incomplete_backup(database: &str, missing: &str) -> Error {
    Error::unsupported(format!(
        "the backup lacks part `{missing}` of database `{database}`: restore it together with \
         those of other nodes (`backup restore --with`), or name what to restore \
         (`RestoreOptions::only`)"
    ))
}
