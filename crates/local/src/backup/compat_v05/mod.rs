//! The reader of backups that BonsaiDb 0.5 has made, with one object for each document and key-value entry.
//!
//! They have no list of their contents, no checksums, revisions or id counters. Nothing here changes a location.

mod names;
mod parallel_load;

use std::collections::BTreeMap;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME, Admin, AuthenticationToken};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::upgrade::Upgrade;
use bonsaidb_core::schema::{
    Collection, CollectionName, Qualified, Schema, SchemaName, Schematic, SerializedCollection,
};
use bonsaidb_engine::catalog::step_records::StepRecords;

use self::names::KEYS;
use self::parallel_load::load_all;
use super::lineage::Lineage;
use super::location::{Container, ObjectStore};
use super::restore::{RestoreOptions, RestoreSource, RestoreWriter, restore_all, stored_names};
use crate::database_name::REPOSITORY_SCHEMA;
use crate::database_name::is_database_name;
use crate::{Error, Result, Storage};

/// The number of objects that an upgrade buffers, to process them in order.
const UPGRADE_BATCH: usize = 256;

/// Whether a location has a backup. Each one has the catalog, unlike an unrelated folder.
pub(super) fn exists(objects: &dyn ObjectStore) -> Result<bool> {
    let at = Container {
        schema: &Admin::schema_name(),
        database: ADMIN_DATABASE_NAME,
        name: &admin::Database::collection_name().encoded(),
    };
    Ok(!objects.stored(at)?.is_empty())
}

/// Lists the databases of the backup in a location, or fails if there is none.
fn databases(objects: &dyn ObjectStore) -> Result<Vec<(SchemaName, String)>> {
    let mut found = Vec::new();
    for schema in objects.schemas()? {
        if schema.encoded() != REPOSITORY_SCHEMA {
            let databases = objects.databases(&schema)?.into_iter();
            found.extend(databases.map(|database| (schema.clone(), database)));
        }
    }
    // The location may be an unrelated folder.
    if found.is_empty() || !found.iter().all(|(_, name)| is_database_name(name)) {
        return Err(Error::NoBackup);
    }
    found.sort_unstable();
    Ok(found)
}

/// Restores the backup in a location.
pub(super) fn restore(
    storage: &Storage,
    objects: &dyn ObjectStore,
    options: &RestoreOptions,
) -> Result<()> {
    refuse_preview(objects)?;
    let stored = databases(objects)?;
    let databases = stored.iter().filter_map(|(schema, name)| {
        Some(RestoreSource {
            schema: current_schema(storage, schema)?,
            name: name.clone(),
            is_encrypted: false,
            placement: None,
            version: objects.identity(),
            layouts: BTreeMap::new(),
            contents: DatabaseReader {
                objects,
                schema,
                name,
            },
        })
    });
    restore_all(
        storage,
        databases.collect(),
        options,
        DatabaseReader::restore_into,
    )?;
    if options.selects_all() {
        Lineage::warn_if_unrecorded(Lineage::update(storage, |lineage| lineage.has_v05 = true));
    }
    Ok(())
}

/// Fails for what `Storage::backup` wrote in previews of 0.6. It resembles a backup of 0.5, and would be misread.
fn refuse_preview(objects: &dyn ObjectStore) -> Result<()> {
    let at = Container {
        schema: &Admin::schema_name(),
        database: ADMIN_DATABASE_NAME,
        name: "_backup",
    };
    if !objects.contains(at, "databases")? {
        return Ok(());
    }
    let text = "this is a full backup of an earlier preview, which this version does not read: \
                restore it with that version, and make an incremental backup there";
    Err(Error::Backup(Box::new(std::io::Error::other(text))))
}

/// Maps a schema name of the backup to the current one. The server database of 0.5 has another name, and is skipped
/// unless a server restores it.
fn current_schema(storage: &Storage, schema: &SchemaName) -> Option<SchemaName> {
    if *schema != SchemaName::new("khonsulabs", "hosted") {
        return Some(schema.clone());
    }
    let present = SchemaName::new("bonsaidb", "hosted");
    if storage.registry().schema(&present).is_err() {
        tracing::warn!(
            "the backup is of a server, whose certificate is left out: restore it with a server \
             to keep that"
        );
        return None;
    }
    Some(present)
}

/// The reader of one database.
struct DatabaseReader<'a> {
    objects: &'a dyn ObjectStore,
    /// The schema and name in the backup.
    schema: &'a SchemaName,
    name: &'a str,
}

impl DatabaseReader<'_> {
    fn restore_into(&self, writer: &mut RestoreWriter<'_>) -> Result<()> {
        let schematic = writer.schematic();
        writer.add_steps(&StepRecords::default())?;
        let mut upgraded = Vec::new();
        for begin in schematic.upgrades() {
            let upgrade = begin();
            upgraded.extend(upgrade.sources());
            self.upgrade(upgrade, writer)?;
        }
        for collection in self.unknown_collections(&schematic)? {
            if !upgraded.contains(&collection) {
                writer.skip(collection)?;
            }
        }
        for (encoded, collection) in stored_names(&schematic) {
            if upgraded.contains(collection) {
                continue;
            }
            let layout = &schematic.collection(collection)?.layout;
            let parse = |name: &str| names::document_id(layout, name);
            let has_secrets = *collection == AuthenticationToken::collection_name();
            self.load(&encoded, parse, |id, name, mut contents| {
                if has_secrets {
                    // Serializing replaces the secret with its verifier, so that it never reaches the disk.
                    contents = AuthenticationToken::deserialize(&contents)
                        .and_then(|token| AuthenticationToken::serialize(&token))
                        .map_err(|error| self.container(&encoded).error(name, error))?;
                }
                writer.check_source(&encoded, collection)?;
                writer.add(collection, id.clone(), 0, contents)
            })?;
        }
        self.load(KEYS, names::row_key, |row, name, object| {
            let entry = names::decode_entry(&object);
            let entry = entry.map_err(|error| self.container(KEYS).error(name, error))?;
            writer.add_key(row, entry)
        })
    }

    /// Returns the collections that have documents in the backup, and that the schema lacks.
    fn unknown_collections(&self, schematic: &Schematic) -> Result<Vec<CollectionName>> {
        let mut found = Vec::new();
        for container in self.objects.containers(self.schema, self.name)? {
            if let Ok(collection) = container.parse::<CollectionName>()
                && collection.encoded() == container
                && schematic.collection(&collection).is_err()
                && schematic.new_name(&collection).is_none()
                && !self.objects.stored(self.container(&container))?.is_empty()
            {
                found.push(collection);
            }
        }
        Ok(found)
    }

    /// Loads the objects of a container whose names `parse` accepts, roughly in the order of its results.
    fn load<K: Ord + Sync>(
        &self,
        container: &str,
        parse: impl Fn(&str) -> Option<K>,
        mut consume: impl FnMut(&K, &str, Vec<u8>) -> Result<()>,
    ) -> Result<()> {
        let at = self.container(container);
        let stored = self.objects.stored(at)?.into_iter();
        let stored = stored.filter_map(|name| Some((parse(&name)?, name)));
        let mut stored = stored.collect::<Vec<_>>();
        stored.sort_unstable();
        load_all(self.objects, at, &stored, &mut |index, object| {
            let (key, name) = &stored[index];
            if names::is_metadata(name, &object) {
                return Ok(());
            }
            consume(key, name, object)
        })
    }

    fn upgrade(&self, mut upgrade: Box<dyn Upgrade>, writer: &mut RestoreWriter<'_>) -> Result<()> {
        for source in upgrade.sources() {
            let container = source.encoded();
            let at = self.container(&container);
            let stored = self.objects.stored(at)?.into_iter();
            let stored = stored.filter_map(|name| Some((name.parse::<DocumentId>().ok()?, name)));
            let documents = Vec::from_iter(stored.collect::<BTreeMap<_, _>>());
            for chunk in documents.chunks(UPGRADE_BATCH) {
                let mut loaded = vec![Vec::new(); chunk.len()];
                load_all(self.objects, at, chunk, &mut |index, contents| {
                    loaded[index] = contents;
                    Ok(())
                })?;
                for ((id, name), contents) in chunk.iter().zip(loaded) {
                    if names::is_metadata(name, &contents) {
                        continue;
                    }
                    let upgraded = upgrade
                        .document(&source, id.clone(), contents)
                        .map_err(|error| at.error(name, error))?;
                    for (collection, id, contents) in upgraded {
                        writer.add(&collection, id, 0, contents)?;
                    }
                }
            }
        }
        upgrade
            .finish()
            .into_iter()
            .try_for_each(|(collection, id, contents)| writer.add(&collection, id, 0, contents))
    }

    fn container<'a>(&'a self, name: &'a str) -> Container<'a> {
        Container {
            schema: self.schema,
            database: self.name,
            name,
        }
    }
}
