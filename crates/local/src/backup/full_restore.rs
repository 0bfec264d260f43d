//! The reader of full backups, including those of BonsaiDb 0.5.

use std::collections::BTreeMap;
use std::io;

use bonsaidb_core::admin::AuthenticationToken;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::upgrade::Upgrade;
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::schema::{
    Collection, CollectionName, Qualified, SchemaName, Schematic, SerializedCollection,
};
use serde::de::DeserializeOwned;

use super::compat_v05::{self, KEYS};
use super::database_list::{DatabaseList, Manifest, container_name};
use super::inventory::{self, CHANGED, Inventory, MISSING};
use super::lineage::Lineage;
use super::location::{Container, INCREMENTAL_SCHEMA, ObjectStore};
use super::parallel_load::load_all;
use super::restore::restore_all;
use super::restore_options::RestoreOptions;
use super::restore_writer::RestoreWriter;
use super::selection::RestoreSource;
use super::state::{self, State};
use crate::changeset::key_of;
use crate::{Error, Result, Storage};

/// The number of objects that an upgrade buffers, to process them in order.
const UPGRADE_BATCH: usize = 256;

/// Restores the full backup in a location.
pub(super) fn restore(
    storage: &Storage,
    objects: &dyn ObjectStore,
    options: &RestoreOptions,
) -> Result<()> {
    let backup = DatabaseList::of(objects).read()?;
    if backup
        .databases
        .iter()
        .any(|(schema, _)| schema.encoded() == INCREMENTAL_SCHEMA)
    {
        return Err(Error::IsIncrementalBackup);
    }

    let mut databases = Vec::new();
    for (stored_schema, name) in &backup.databases {
        let Some(schema) = current_schema(storage, stored_schema) else {
            continue;
        };
        let mut placement = None;
        if storage.is_node() {
            placement = read_json(objects, &backup, stored_schema, name, state::PLACEMENT)?;
        }
        let inventory = backup.inventories.get(name);
        databases.push(RestoreSource {
            schema,
            name: name.clone(),
            is_encrypted: false,
            placement,
            version: inventory.map_or_else(|| objects.identity(), |checksum| hex::encode(checksum)),
            contents: (stored_schema, name),
        });
    }
    restore_all(
        storage,
        databases,
        options,
        |(schema, name)| read_json(objects, &backup, schema, name, state::LAYOUTS),
        |(schema, name), writer| {
            let schematic = &writer.schematic();
            DatabaseReader {
                objects,
                schematic,
                schema,
                name,
                backup: &backup,
                inventory: Inventory::default(),
            }
            .restore_into(writer)
        },
    )?;
    if options.only.is_empty()
        && let Err(error) = Lineage::update(storage, |lineage| lineage.add_restored(&backup))
    {
        tracing::warn!(%error, "the backup is restored, but the lineage was not recorded: choose another location for new backups");
    }
    Ok(())
}

/// Reads an object of a database's state, if the backup has it. It is verified later, with the other objects.
fn read_json<T: DeserializeOwned + Default>(
    objects: &dyn ObjectStore,
    backup: &Manifest,
    schema: &SchemaName,
    database: &str,
    object: &str,
) -> Result<T> {
    let name = &container_name(state::CONTAINER, backup.is_staged);
    let at = Container {
        schema,
        database,
        name,
    };
    if !objects.contains(at, object)? {
        return Ok(T::default());
    }
    Ok(serde_json::from_slice(&objects.load(at, object)?).unwrap_or_default())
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

/// The reader of one database in a full backup.
struct DatabaseReader<'a> {
    objects: &'a dyn ObjectStore,
    schematic: &'a Schematic,
    /// The schema and name in the backup.
    schema: &'a SchemaName,
    name: &'a str,
    backup: &'a Manifest,
    inventory: Inventory,
}

impl DatabaseReader<'_> {
    fn restore_into(mut self, writer: &mut RestoreWriter<'_>) -> Result<()> {
        let state = self.read_state()?;
        if !self.backup.is_unchecked && !self.backup.inventories.is_empty() {
            if !self.backup.inventories.contains_key(self.name) {
                writer.report_stale(self.name)?;
            } else if !self.inventory.is_complete {
                writer.report_damage();
            }
        }
        self.check_key_types()?;
        let is_placement = |name: &str| (name == state::PLACEMENT).then_some(());
        self.load(state::CONTAINER, is_placement, |(), _, _| Ok(()))?; // Verifies its checksum.

        writer.add_counters(&state.counters);
        let mut upgraded = Vec::new();
        for begin in self
            .schematic
            .upgrades()
            .iter()
            .filter(|_| self.backup.is_v05)
        {
            let upgrade = begin();
            upgraded.extend(upgrade.sources());
            self.upgrade(upgrade, writer)?;
        }
        for collection in self.unknown_collections()? {
            if !upgraded.contains(&collection) {
                writer.skip(collection)?;
            }
        }
        for collection in self
            .schematic
            .collections()
            .filter(|name| !upgraded.contains(name))
        {
            let encoded = collection.encoded();
            let layout = &self.schematic.collection(collection)?.layout;
            let parse = |name: &str| compat_v05::document_id(layout, name);
            let has_secrets =
                self.backup.is_v05 && *collection == AuthenticationToken::collection_name();
            self.load(&encoded, parse, |id, name, mut contents| {
                if has_secrets {
                    // Serializing replaces the secret with its verifier, so that it never reaches the disk.
                    contents = AuthenticationToken::deserialize(&contents)
                        .and_then(|token| AuthenticationToken::serialize(&token))
                        .map_err(|error| self.container(&encoded).error(name, error))?;
                }
                let revision = state.revisions.get(&key_of(&encoded, name.as_bytes()));
                writer.add(
                    collection,
                    id.clone(),
                    revision.copied().unwrap_or(0),
                    contents,
                )
            })?;
        }
        self.load(KEYS, compat_v05::row_key, |row, name, object| {
            let entry = compat_v05::decode(&object);
            writer.add_key(
                row,
                entry.map_err(|error| self.container(KEYS).error(name, error))?,
            )
        })
    }

    /// Returns the collections that have documents in the backup, and that the schema lacks.
    fn unknown_collections(&self) -> Result<Vec<CollectionName>> {
        let unknown = |container: &str| {
            container.parse().ok().filter(|name: &CollectionName| {
                name.encoded() == container && self.schematic.collection(name).is_err()
            })
        };
        if self.backup.inventories.contains_key(self.name) && !self.backup.is_unchecked {
            return Ok(self
                .inventory
                .containers()
                .filter_map(|name| unknown(name))
                .collect());
        }
        let (prefix, mut found) = (container_name("", self.backup.is_staged), Vec::new());
        for container in self.objects.containers(self.schema, self.name)? {
            if let Some(collection) = container.strip_prefix(&prefix).and_then(unknown)
                && !self.objects.stored(self.container(&container))?.is_empty()
            {
                found.push(collection);
            }
        }
        Ok(found)
    }

    /// Refuses documents whose ids have another type than the schema's.
    fn check_key_types(&self) -> Result<()> {
        let mut layouts = state::Layouts::new();
        let is_layouts = |name: &str| (name == state::LAYOUTS).then_some(());
        self.load(state::CONTAINER, is_layouts, |(), _, object| {
            layouts = serde_json::from_slice(&object).unwrap_or_default();
            Ok(())
        })?;
        for container in self.inventory.containers() {
            let (Some(stored), Ok(collection)) = (layouts.remove(container), container.parse())
            else {
                continue;
            };
            if let Ok(wanted) = self
                .schematic
                .collection(&collection)
                .map(|known| &known.layout)
                && !wanted.reads(&stored)
            {
                return Err(Error::ChangedPrimaryKey {
                    database: self.name.to_owned(),
                    collection,
                    former: Box::new(stored),
                    wanted: Box::new(wanted.clone()),
                });
            }
        }
        Ok(())
    }

    /// Loads and verifies the objects of a container whose names `parse` accepts, roughly in the order of its results.
    fn load<K: Ord + Sync>(
        &self,
        container: &str,
        parse: impl Fn(&str) -> Option<K>,
        mut consume: impl FnMut(&K, &str, Vec<u8>) -> Result<()>,
    ) -> Result<()> {
        let stored_as = container_name(container, self.backup.is_staged);
        let at = self.container(&stored_as);
        let names = self.objects.stored(at)?;
        if let Some(name) = self.inventory.find_missing(container, &names) {
            return Err(at.error(name, MISSING));
        }
        let (mut names, unlisted) = names
            .into_iter()
            .filter_map(|name| Some((parse(&name)?, name)))
            .partition::<Vec<_>, _>(|(_, name)| self.inventory.admits(container, name));
        if !unlisted.is_empty() {
            tracing::warn!(
                db.namespace = self.name,
                container,
                count = unlisted.len(),
                "objects that are no part of the backup are not restored"
            );
        }
        names.sort_unstable();
        load_all(self.objects, at, &names, &mut |index, object| {
            let (key, name) = &names[index];
            match self.inventory.verify(container, name, &object) {
                Ok(true) => consume(key, name, object),
                Ok(false) => Ok(()),
                Err(mismatch) => Err(at.error(name, mismatch)),
            }
        })
    }

    fn upgrade(&self, mut upgrade: Box<dyn Upgrade>, writer: &mut RestoreWriter<'_>) -> Result<()> {
        for source in upgrade.sources() {
            let container = source.encoded();
            let at = self.container(&container);
            let names = self.objects.stored(at)?.into_iter();
            let documents = names.filter_map(|name| Some((name.parse::<DocumentId>().ok()?, name)));
            let documents = Vec::from_iter(documents.collect::<BTreeMap<_, _>>());
            for chunk in documents.chunks(UPGRADE_BATCH) {
                let mut loaded = vec![Vec::new(); chunk.len()];
                load_all(self.objects, at, chunk, &mut |index, contents| {
                    loaded[index] = contents;
                    Ok(())
                })?;
                for ((id, name), contents) in chunk.iter().zip(loaded) {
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

    /// Reads the inventory, and returns the revisions and id counters.
    fn read_state(&mut self) -> Result<State> {
        let container = container_name(state::CONTAINER, self.backup.is_staged);
        let at = Container {
            schema: self.schema,
            database: self.name,
            name: &container,
        };
        let is_checked = !self.backup.is_unchecked;
        let checksum = self.backup.inventories.get(self.name);
        if let Some(checksum) = checksum.filter(|_| is_checked) {
            if !self.objects.contains(at, inventory::NAME)? {
                return Err(at.error(inventory::NAME, MISSING));
            }
            let object = Some(self.objects.load(at, inventory::NAME)?);
            let object = object.filter(|object| inventory::checksum(object) == *checksum);
            let decoded = object.and_then(|object| Inventory::decode(&object));
            self.inventory = decoded.ok_or_else(|| at.error(inventory::NAME, CHANGED))?;
        }
        let mut state = State::default();
        let is_state = |name: &str| (name == state::NAME).then_some(());
        self.load(state::CONTAINER, is_state, |(), name, object| {
            let text = "it is damaged: remove it to restore without revisions and id counters";
            let damaged = || at.error(name, io::Error::new(io::ErrorKind::InvalidData, text));
            state = state::decode(&object).ok_or_else(damaged)?;
            Ok(())
        })?;
        Ok(state)
    }

    fn container<'a>(&'a self, name: &'a str) -> Container<'a> {
        Container {
            schema: self.schema,
            database: self.name,
            name,
        }
    }
}
