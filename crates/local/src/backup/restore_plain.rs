//! The reader of full backups, including those of BonsaiDb 0.5.

use std::collections::BTreeMap;
use std::io;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::upgrade::Upgrade;
use bonsaidb_core::schema::{CollectionName, Qualified, SchemaName, Schematic};

use super::lineage::Lineage;
use super::list::{Contents, List, container_name};
use super::loading::load_all;
use super::location::{Container, Objects};
use super::published::{self, KEYS};
use super::restore::{Filling, RestoreOptions, Stored, restore_all};
use super::state::{self, State};
use crate::changeset::key_of;
use crate::{Error, Storage};

/// The number of objects that an upgrade buffers, to process them in order.
const UPGRADED_AT_ONCE: usize = 256;

/// Restores the full backup in a location.
pub(super) fn restore(
    storage: &Storage,
    objects: &dyn Objects,
    options: &RestoreOptions,
) -> Result<(), Error> {
    let backup = List::of(objects).read()?;
    if backup
        .databases
        .iter()
        .any(|(schema, _)| *schema == SchemaName::new("bonsaidb", "backups"))
    {
        return Err(Error::IsBackupSeries);
    }
    let Contents {
        is_staged,
        is_published,
        ..
    } = backup;
    let databases = backup
        .databases
        .iter()
        .cloned()
        .filter_map(|(schema, name)| {
            Some(Stored {
                is_encrypted: false,
                schema: present_schema(storage, &schema)?,
                contents: (schema, name.clone()),
                name,
            })
        });
    restore_all(
        storage,
        databases.collect(),
        options,
        |(schema, name), filling| {
            let schematic = &filling.schematic();
            Objectwise {
                objects,
                schematic,
                schema,
                name,
                is_staged,
                is_published,
            }
            .give_to(filling)
        },
    )?;
    if options.only.is_empty() {
        Lineage::update(storage, |lineage| lineage.add_restored(&backup))?;
    }
    Ok(())
}

/// Maps a schema name of the backup to the current one. The server database of 0.5 has another name, and is skipped
/// unless a server restores it.
fn present_schema(storage: &Storage, schema: &SchemaName) -> Option<SchemaName> {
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
struct Objectwise<'a> {
    objects: &'a dyn Objects,
    schematic: &'a Schematic,
    /// The schema and name in the backup.
    schema: &'a SchemaName,
    name: &'a str,
    is_staged: bool,
    is_published: bool,
}

impl Objectwise<'_> {
    fn give_to(&self, filling: &mut Filling<'_>) -> Result<(), Error> {
        let State {
            counters,
            revisions,
        } = self.state()?;
        filling.add_counters(&counters);
        let mut upgraded = Vec::new();
        for begin in self
            .schematic
            .upgrades()
            .iter()
            .filter(|_| self.is_published)
        {
            let upgrade = begin();
            upgraded.extend(upgrade.sources());
            self.upgrade(upgrade, filling)?;
        }
        for collection in self
            .schematic
            .collections()
            .filter(|name| !upgraded.contains(name))
        {
            let encoded = collection.encoded();
            let container = container_name(&encoded, self.is_staged);
            let documents = self.documents(collection, &container)?;
            let at = self.container(&container);
            let names = documents.iter().map(|(_, name)| name.as_str());
            load_all(
                self.objects,
                at,
                &names.collect::<Vec<_>>(),
                &mut |index, contents| {
                    let (id, name) = &documents[index];
                    let revision = revisions.get(&key_of(&encoded, name.as_bytes()));
                    filling.add(
                        collection,
                        id.clone(),
                        revision.copied().unwrap_or(0),
                        contents,
                    )
                },
            )?;
        }
        let container = container_name(KEYS, self.is_staged);
        let at = self.container(&container);
        let keys = self.objects.stored(at)?.into_iter();
        let keys = keys.filter_map(|name| Some((published::row_key(&name)?, name)));
        let keys = keys.collect::<Vec<_>>();
        let names = keys.iter().map(|(_, name)| name.as_str());
        load_all(
            self.objects,
            at,
            &names.collect::<Vec<_>>(),
            &mut |index, object| {
                let (row, name) = &keys[index];
                let entry = published::decode(&object).map_err(|error| at.error(name, error))?;
                filling.add_key(row, entry)
            },
        )
    }

    fn upgrade(
        &self,
        mut upgrade: Box<dyn Upgrade>,
        filling: &mut Filling<'_>,
    ) -> Result<(), Error> {
        for source in upgrade.sources() {
            let container = source.encoded();
            let at = self.container(&container);
            let names = self.objects.stored(at)?.into_iter();
            let documents = names.filter_map(|name| Some((name.parse::<DocumentId>().ok()?, name)));
            let documents = Vec::from_iter(documents.collect::<BTreeMap<_, _>>());
            for chunk in documents.chunks(UPGRADED_AT_ONCE) {
                let names = chunk
                    .iter()
                    .map(|(_, name)| name.as_str())
                    .collect::<Vec<_>>();
                let mut loaded = vec![Vec::new(); chunk.len()];
                load_all(self.objects, at, &names, &mut |index, contents| {
                    loaded[index] = contents;
                    Ok(())
                })?;
                for ((id, name), contents) in chunk.iter().zip(loaded) {
                    let upgraded = upgrade
                        .document(&source, id.clone(), contents)
                        .map_err(|error| at.error(name, error))?;
                    for (collection, id, contents) in upgraded {
                        filling.add(&collection, id, 0, contents)?;
                    }
                }
            }
        }
        upgrade
            .finish()
            .into_iter()
            .try_for_each(|(collection, id, contents)| filling.add(&collection, id, 0, contents))
    }

    fn state(&self) -> Result<State, Error> {
        let container = container_name(state::CONTAINER, self.is_staged);
        let at = self.container(&container);
        if !self
            .objects
            .stored(at)?
            .iter()
            .any(|name| name == state::NAME)
        {
            return Ok(State::default());
        }
        let damaged = || {
            at.error(
                state::NAME,
                io::Error::new(
                    io::ErrorKind::InvalidData,
                    "it is damaged: remove it to restore without revisions and id counters",
                ),
            )
        };
        state::decode(&self.objects.load(at, state::NAME)?).ok_or_else(damaged)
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
    ) -> Result<Vec<(DocumentId, String)>, Error> {
        let Some(layout) = self.schematic.collection_key_layout(collection) else {
            return Ok(Vec::new());
        };
        let names = self.objects.stored(self.container(container))?.into_iter();
        let documents =
            names.filter_map(|name| Some((published::document_id(layout, &name)?, name)));
        let mut documents = documents.collect::<Vec<_>>();
        documents.sort_unstable();
        Ok(documents)
    }
}
