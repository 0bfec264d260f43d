//! The selection of databases and shards to restore from a backup, with their renaming and the checks of completeness
//! and permissions.

use std::collections::{BTreeMap, BTreeSet};

use bonsaidb_core as core;
use bonsaidb_core::connection::{HasSession, StorageConnection};
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::permissions::bonsai::{
    DatabaseAction, DocumentAction, EncryptionKeyAction, KeyValueAction, ServerAction,
};
use bonsaidb_core::schema::{SchemaName, Schematic};

use super::options::RestoreOptions;
use crate::catalog::check_schema_name;
use crate::host::Policy;
use crate::shards::{self, Part, unsupported};
use crate::{Error, Result, Storage};

/// A database of a backup.
pub struct RestoreSource<T> {
    pub schema: SchemaName,
    pub name: String,
    /// Whether it was encrypted. If so, the restored one is too, whatever the configuration says.
    pub is_encrypted: bool,
    pub placement: Policy,
    /// A text that distinguishes these contents from those in other backups.
    pub version: String,
    /// The layouts of ids, by encoded collection name.
    pub layouts: BTreeMap<String, KeyLayout>,
    /// The backup format's handle to the data.
    pub contents: T,
}

/// Whether the storage or its server keeps a database open, so that it cannot be deleted.
pub(super) fn is_system(database: &str) -> bool {
    [core::admin::ADMIN_DATABASE_NAME, "_hosted"].contains(&database)
}

/// A database that is to be restored.
pub(super) struct Selected<T> {
    pub schema: SchemaName,
    pub name: String,
    pub shards: u16,
    pub is_encrypted: bool,
    pub parts: Vec<(Part, RestoreSource<T>)>,
}

/// Returns the validated databases to restore, under their new names, each with the collections that it gets.
pub(super) fn select<T>(
    storage: &Storage,
    mut databases: Vec<RestoreSource<T>>,
    options: &RestoreOptions,
) -> Result<Vec<(Selected<T>, Schematic)>> {
    let is_named = |stored: &RestoreSource<T>, name: &String| {
        stored.name == *name || shards::name::base_name(&stored.name) == name
    };
    let requested = options.only.iter().chain(options.names.keys());
    if let Some(missing) = requested
        .filter(|name| !databases.iter().any(|stored| is_named(stored, name)))
        .min()
    {
        return Err(Error::NotInBackup {
            database: missing.clone(),
            stored: databases.into_iter().map(|stored| stored.name).collect(),
        });
    }
    databases.retain(|stored| {
        options.selects_all() || options.only.iter().any(|name| is_named(stored, name))
    });
    let mut selected = Vec::new();
    let listed = storage.unrestricted().list_databases()?;
    let mut names = BTreeSet::new();
    for mut database in group(databases) {
        // Otherwise, single shards were selected by name.
        if options.selects_all() || options.only.contains(&database.name) {
            database.check_complete()?;
        } else if database.check_complete().is_err() {
            tracing::warn!(
                db.namespace = %database.name,
                "only the parts that were named are restored, and the other shards get nothing"
            );
        }
        let (mut renamed, stored_name) = (options.names.iter(), database.name.clone());
        if let Some((_, name)) =
            renamed.find(|(former, _)| shards::name::base_name(former) == database.name)
        {
            database.name.clone_from(name);
        }
        let name = &database.name;
        if !names.insert(name.to_lowercase()) {
            return Err(core::Error::DatabaseNameAlreadyTaken(name.clone()).into());
        }
        // A storage in memory has no disk to protect.
        database.is_encrypted &= !storage.is_memory_only();
        if database.is_encrypted && name != core::admin::ADMIN_DATABASE_NAME {
            bonsaidb_engine::encryption::check_key(&core::document::KeyId::Master)?;
        }
        crate::database_name::check_database_name(storage, name)?;
        let schematic = storage.registry().schema(&database.schema)?;
        let mut collections = schematic.without_views();
        for (_, source) in database.parts.iter().filter(|_| !options.skips_unknown) {
            for (encoded, layout) in &source.layouts {
                if let Ok(collection) = encoded.parse()
                    && schematic.new_name(&collection).is_none()
                {
                    collections.add_untyped(collection, layout.clone());
                }
            }
        }
        check(storage, &collections, name)?;
        let check_keys = |action| {
            let restored = collections.collections();
            storage.check_backup_keys(name, &schematic, restored, database.is_encrypted, action)
        };
        check_keys(EncryptionKeyAction::Encrypt)?;
        if *name != stored_name {
            // Otherwise a new name would grant access to the data.
            crate::backup::source::check_readable(
                storage,
                &stored_name,
                collections.collections(),
            )?;
            check_keys(EncryptionKeyAction::Decrypt)?;
        }
        match listed.iter().find(|listed| listed.name == *name) {
            Some(_) if options.replaces && database.check_complete().is_err() => {
                let text = format!(
                    "replacing `{name}` by some of its shards would delete the others: select the \
                     whole database, or restore these under another name"
                );
                return Err(core::Error::invalid_request(text).into());
            }
            Some(listed) => check_schema_name(name, &database.schema, &listed.schema)?,
            None => unsupported::check_schema(name, &schematic, database.shards)?,
        }
        selected.push((database, collections));
    }
    Ok(selected)
}

/// Groups shards by their database.
fn group<T>(stored: Vec<RestoreSource<T>>) -> Vec<Selected<T>> {
    let mut databases = Vec::<Selected<T>>::new();
    let unsharded = Part {
        number: 0,
        shards: 1,
    };
    for source in stored {
        let (schema, name) = (source.schema.clone(), source.name.clone());
        let (name, part) = shards::name::split(&name).unwrap_or((&name, unsharded));
        let shards = part.shards;
        let mut earlier = databases.iter_mut().rev().take_while(|_| shards > 1);
        match earlier.find(|one| one.name == name && one.shards == shards && one.schema == schema) {
            Some(database) => {
                database.is_encrypted |= source.is_encrypted;
                database.parts.push((part, source));
            }
            None => databases.push(Selected {
                schema,
                name: name.to_owned(),
                shards,
                is_encrypted: source.is_encrypted,
                parts: vec![(part, source)],
            }),
        }
    }
    databases
}

impl<T> Selected<T> {
    /// Returns the versions of all parts.
    pub fn version(&self) -> String {
        let parts = self
            .parts
            .iter()
            .flat_map(|(_, part)| [&part.name, " ", &part.version, " "]);
        parts.collect()
    }

    fn check_complete(&self) -> core::Result<()> {
        let missing =
            Part::all(self.shards).find(|part| self.parts.iter().all(|(there, _)| there != part));
        missing.map_or(Ok(()), |part| {
            Err(unsupported::incomplete_backup(
                &self.name,
                &part.name_in_backups(&self.name),
            ))
        })
    }
}

/// Checks the permissions for restoring a database.
fn check(storage: &Storage, schematic: &Schematic, name: &str) -> Result<()> {
    storage.check_operator(name)?;
    let check = |needs: Needs<'_>| needs.check(storage.session(), name);
    check(Needs::storage(
        ServerAction::CreateDatabase,
        Resource::DatabaseNamed(name),
    ))?;
    for collection in schematic.collections() {
        let action = DatabaseAction::Document(DocumentAction::Insert);
        check(Needs::action(action, Resource::Collection(collection)))?;
    }
    let action = DatabaseAction::KeyValue(KeyValueAction::ExecuteOperation);
    Ok(check(Needs::action(action, Resource::KeyValue))?)
}
