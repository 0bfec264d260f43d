//! The reader of full backups, including those of BonsaiDb 0.5.

use std::collections::BTreeMap;
use std::io;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::upgrade::Upgrade;
use bonsaidb_core::schema::{CollectionName, Qualified, SchemaName, Schematic};

use super::compat_v05::{self, KEYS};
use super::database_list::{DatabaseList, Manifest, container_name};
use super::lineage::Lineage;
use super::location::{Container, ObjectStore};
use super::parallel_load::load_all;
use super::restore::{RestoreOptions, RestoreSource, RestoreWriter, restore_all};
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
        .any(|(schema, _)| *schema == SchemaName::new("bonsaidb", "backups"))
    {
        return Err(Error::IsIncrementalBackup);
    }

    let databases = backup
        .databases
        .iter()
        .cloned()
        .filter_map(|(schema, name)| {
            Some(RestoreSource {
                is_encrypted: false,
                schema: current_schema(storage, &schema)?,
                contents: (schema, name.clone()),
                name,
            })
        });
    restore_all(
        storage,
        databases.collect(),
        options,
        |(schema, name), writer| {
            let schematic = &writer.schematic();
            DatabaseReader {
                objects,
                schematic,
                schema,
                name,
                backup: &backup,
            }
            .restore_into(writer)
        },
    )?;
    if options.only.is_empty() {
        Lineage::update(storage, |lineage| lineage.add_restored(&backup))?;
    }
    Ok(())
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
            "the backup is of a server, whose certificate is left out: restore it with a server to keep that"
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
}

impl DatabaseReader<'_> {
    fn restore_into(&self, writer: &mut RestoreWriter<'_>) -> Result<()> {
        let state = self.state()?;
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
        for collection in self
            .schematic
            .collections()
            .filter(|name| !upgraded.contains(name))
        {
            let encoded = collection.encoded();
            let container = container_name(&encoded, self.backup.is_staged);
            let documents = self.documents(collection, &container)?;
            let at = self.container(&container);
            load_all(self.objects, at, &documents, &mut |index, contents| {
                let (id, name) = &documents[index];
                let revision = state.revisions.get(&key_of(&encoded, name.as_bytes()));
                writer.add(
                    collection,
                    id.clone(),
                    revision.copied().unwrap_or(0),
                    contents,
                )
            })?;
        }
        let container = container_name(KEYS, self.backup.is_staged);
        let at = self.container(&container);
        let keys = self.objects.stored(at)?.into_iter();
        let keys = keys.filter_map(|name| Some((compat_v05::row_key(&name)?, name)));
        let keys = keys.collect::<Vec<_>>();
        load_all(self.objects, at, &keys, &mut |index, object| {
            let (row, name) = &keys[index];
            let entry = compat_v05::decode(&object).map_err(|error| at.error(name, error))?;
            writer.add_key(row, entry)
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

    fn state(&self) -> Result<State> {
        let container = container_name(state::CONTAINER, self.backup.is_staged);
        let at = self.container(&container);
        if !self.objects.contains(at, state::NAME)? {
            return Ok(State::default());
        }
        let text = "it is damaged: remove it to restore without revisions and id counters";
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, text);
        let state = state::decode(&self.objects.load(at, state::NAME)?);
        state.ok_or_else(|| at.error(state::NAME, damaged()))
    }

    fn container<'a>(&'a self, name: &'a str) -> Container<'a> {
        Container {
            schema: self.schema,
            database: self.name,
            name,
        }
    }

    /// Returns the documents of a collection, in the order of their ids, and the names of their objects.
    fn documents(
        &self,
        collection: &CollectionName,
        container: &str,
    ) -> Result<Vec<(DocumentId, String)>> {
        let Some(layout) = self.schematic.collection_key_layout(collection) else {
            return Ok(Vec::new());
        };
        let names = self.objects.stored(self.container(container))?.into_iter();
        let documents =
            names.filter_map(|name| Some((compat_v05::document_id(layout, &name)?, name)));
        let mut documents = documents.collect::<Vec<_>>();
        documents.sort_unstable();
        Ok(documents)
    }
}
