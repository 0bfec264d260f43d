//! The writer of full backups: one object per document and key-value entry.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bonsaidb_core as core;
use bonsaidb_core::connection;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, Qualified};

use super::compat_v05::{self, KEYS};
use super::database_list::{CatalogEntry, DatabaseList};
use super::inventory::{self, Checksum, InventoryBuilder};
use super::location::ObjectStore;
use super::omissions::{Omissions, no_quorum};
use super::source::Source;
use crate::backup::database_list::{Manifest, container_name};
use crate::backup::lineage::{Lineage, epoch};
use crate::backup::location::Container;
use crate::backup::state;
use crate::changeset::{self, Changeset, key_of};
use crate::config::{BackupProgress, ProgressReporter};
use crate::snapshot_reader::Presence;
use crate::{Result, Storage};

/// One copy of all databases.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// Writes every object to the [staging](super::database_list) containers.
    Stage,
    /// Writes every object. Those of an interrupted backup may be readable, but not durable.
    Rewrite,
    /// Overwrites a committed backup, so the location may skip unchanged objects.
    Update,
}

impl Pass {
    fn is_staged(self) -> bool {
        self == Self::Stage
    }
}

/// The writer of one database.
struct Writer<'a> {
    objects: &'a dyn ObjectStore,
    source: &'a Source,
    reporter: &'a mut ProgressReporter<BackupProgress>,
    omissions: &'a mut Omissions,
    pass: Pass,
    inventory: InventoryBuilder,
    revisions: Changeset,
    copied: u64,
}

/// Copies all databases of a storage to a location.
pub(super) fn write(storage: &Storage, objects: &dyn ObjectStore) -> Result<()> {
    let (databases, _) = Source::list(storage, false)?;
    let list = DatabaseList::of(objects);
    let Some(earlier) = list.previous()? else {
        list.begin()?;
        return write_all(
            storage,
            objects,
            &databases,
            Pass::Rewrite,
            &Manifest::default(),
        )?
        .check();
    };
    Lineage::check_descendant(storage, &earlier)?;
    if !earlier.is_v05 {
        list.sync()?;
    }
    let pass = if earlier.is_staged {
        Pass::Rewrite
    } else {
        write_all(
            storage,
            objects,
            &databases,
            Pass::Stage,
            &Manifest::default(),
        )?;
        Pass::Update
    };
    let staged = list.read()?;
    let omissions = write_all(storage, objects, &databases, pass, &staged)?;
    if let Err(error) = remove_staged(storage, objects, &staged.databases) {
        tracing::warn!(%error, "the backup is finished, but its staged copy was not removed");
    }
    omissions.check()
}

/// Copies the databases, and commits the copy by writing the list. Returns the skipped damage.
fn write_all(
    storage: &Storage,
    objects: &dyn ObjectStore,
    databases: &[connection::Database],
    pass: Pass,
    staged: &Manifest,
) -> Result<Omissions> {
    let (mut reporter, mut omissions) = (storage.backup_reporter(), Omissions::default());
    let mut inventories = BTreeMap::new();
    let mut copied = Vec::<CatalogEntry>::new();
    let results = Source::copy_all(storage, databases, &mut omissions, |source, omissions| {
        let writer = Writer {
            objects,
            source,
            reporter: &mut reporter,
            omissions,
            pass,
            inventory: InventoryBuilder::default(),
            revisions: Changeset::default(),
            copied: 0,
        };
        (!source.info().is_stale).then(|| writer.copy()).transpose()
    })?;
    let mut unavailable = Vec::new();
    for (database, result) in results {
        match result {
            Ok(Some(checksum)) => _ = inventories.insert(database.name.clone(), checksum),
            // Its final copy is half written, so the staged one must stay.
            Err(error @ crate::Error::Store(bonsaidb_store::Error::Io { .. }))
                if staged.inventories.contains_key(&database.name) =>
            {
                return Err(error);
            }
            // It stays listed, since an earlier backup may have it.
            Err(error) if error.is_damage() => omissions.add(&error),
            Ok(None) | Err(_) => unavailable.push(&*database.name),
        }
        copied.push((database.schema.clone(), database.name.clone()));
    }
    if !unavailable.is_empty() {
        let text = format!("the backup has failed, because {}", no_quorum(&unavailable));
        return Err(core::Error::unavailable(text).into());
    }
    copied.sort_unstable();
    DatabaseList::of(objects).finish(&Manifest {
        databases: copied,
        epoch: Some(epoch(storage)),
        id: Lineage::new_id(storage),
        is_staged: pass.is_staged(),
        inventories,
        ..Manifest::default()
    })?;
    Ok(omissions)
}

/// Removes the staged objects, if the location supports removal.
fn remove_staged(
    storage: &Storage,
    objects: &dyn ObjectStore,
    databases: &[CatalogEntry],
) -> Result<()> {
    for (schema, database) in databases {
        let name = &container_name(state::CONTAINER, true);
        let at = Container {
            schema,
            database,
            name,
        };
        // The layouts name the unknown collections too. The copy of a damaged database has none.
        let layouts = objects.load(at, state::LAYOUTS).unwrap_or_default();
        let layouts = serde_json::from_slice::<state::Layouts>(&layouts).unwrap_or_default();
        let mut collections = layouts.into_keys().collect::<BTreeSet<_>>();
        if let Ok(schematic) = storage.registry().schema(schema) {
            collections.extend(schematic.collections().map(Qualified::encoded));
        }
        for name in collections
            .iter()
            .map(String::as_str)
            .chain([KEYS, state::CONTAINER])
        {
            let name = &container_name(name, true);
            objects.retain(Container { name, ..at }, &|_| false)?;
        }
    }
    Ok(())
}

impl Writer<'_> {
    /// Copies the database, and returns the checksum of its inventory.
    fn copy(mut self) -> Result<Checksum> {
        self.reporter.check()?;
        let source = self.source;
        let container = container_name(state::CONTAINER, self.pass.is_staged());
        let at = source.container(&container);
        // Without an inventory, files may have 0.5's names: writing `bob` could then replace the file `Bob`, and keep
        // its name. So those are all removed first, but for the last good copies of damaged data.
        let reuses_files = self.objects.contains(at, inventory::NAME).unwrap_or(false);
        let mut layouts = BTreeMap::new();
        for (collection, layout) in &source.info().collections {
            self.copy_documents(collection, layout, reuses_files)?;
            layouts.insert(collection.encoded(), layout);
        }
        self.copy_keys(reuses_files)?;
        let ids = state::encode(&source.info().counters, &self.revisions)?;
        self.store(state::CONTAINER, state::NAME, &ids)?;
        let layouts = serde_json::to_vec(&layouts).map_err(io::Error::from)?;
        self.store(state::CONTAINER, state::LAYOUTS, &layouts)?;
        if let Some(policy) = &source.placement {
            self.store(
                state::CONTAINER,
                state::PLACEMENT,
                policy.to_string().as_bytes(),
            )?;
        }
        let object = std::mem::take(&mut self.inventory).finish(self.omissions.count() > 0);
        self.objects.rewrite(at, inventory::NAME, &object)?;
        // This also removes superseded files of 0.5.
        self.objects.retain(at, &|name| {
            name != state::PLACEMENT || source.placement.is_some()
        })?;
        self.report(true);
        Ok(inventory::checksum(&object))
    }

    fn copy_documents(
        &mut self,
        collection: &CollectionName,
        layout: &KeyLayout,
        reuses_files: bool,
    ) -> Result<()> {
        let (source, encoded) = (self.source, collection.encoded());
        self.remove_obsolete(&encoded, reuses_files, |name| {
            let id = compat_v05::document_id(layout, name)?;
            Some((
                key_of(&encoded, &id),
                compat_v05::document_name(layout, &id).ok(),
            ))
        })?;
        source.visit_documents(collection, &mut |page| {
            for document in page.documents {
                let name = match compat_v05::document_name(layout, &document.header.id) {
                    Ok(name) => name,
                    Err(error) => {
                        self.omissions.add(&error);
                        continue;
                    }
                };
                self.store(&encoded, &name, &document.contents)?;
                if let number @ 1.. = document.header.revision.id {
                    state::push_revision(
                        &mut self.revisions,
                        &key_of(&encoded, name.as_bytes()),
                        number,
                    );
                }
                self.copied += 1;
            }
            for damaged in page.damaged {
                self.omissions.add(&damaged.error);
            }
            self.report(false);
            self.reporter.check()
        })
    }

    fn copy_keys(&mut self, reuses_files: bool) -> Result<()> {
        let source = self.source;
        self.remove_obsolete(KEYS, reuses_files, |name| {
            let row = compat_v05::row_key(name)?;
            Some((key_of(changeset::KEYS, &row), compat_v05::key_name(&row)))
        })?;
        source.visit_keys(&mut |row, entry| {
            let entry = match entry {
                Err(error) if error.is_damaged_data() => {
                    self.omissions.add(&error);
                    return Ok(());
                }
                entry => entry?,
            };
            if let Some(name) = compat_v05::key_name(row) {
                self.store(KEYS, &name, &compat_v05::encode(entry)?)?;
                self.copied += 1;
            }
            Ok(())
        })
    }

    fn store(&mut self, container: &str, name: &str, object: &[u8]) -> Result<()> {
        self.inventory.add(container, name, object);
        let container = container_name(container, self.pass.is_staged());
        let at = self.source.container(&container);
        match self.pass {
            Pass::Stage | Pass::Rewrite => self.objects.rewrite(at, name, object),
            Pass::Update => self.objects.store(at, name, object),
        }
    }

    /// Removes the objects of deleted data. `parse` returns an object's changeset key, and the name that this version
    /// gives it: 0.5 wrote others.
    fn remove_obsolete(
        &self,
        container: &str,
        reuses_files: bool,
        parse: impl Fn(&str) -> Option<(Vec<u8>, Option<String>)>,
    ) -> Result<()> {
        let container = container_name(container, self.pass.is_staged());
        let (at, names) = (self.source.container(&container), RefCell::new(Vec::new()));
        // Unlike a listing, this accepts a missing container, and costs nothing where objects cannot be removed.
        self.objects.retain(at, &|name| {
            names.borrow_mut().push(name.to_owned());
            true
        })?;
        let (mut obsolete, mut candidates, mut keys) = (BTreeSet::new(), Vec::new(), Vec::new());
        for name in names.into_inner() {
            match parse(&name) {
                Some((key, Some(own))) if own == name => {
                    candidates.push(name);
                    keys.push(key);
                }
                Some(_) => _ = obsolete.insert(name),
                None => {}
            }
        }
        for (name, presence) in candidates.into_iter().zip(self.source.presence(&keys)?) {
            if presence == Presence::Absent || presence == Presence::Intact && !reuses_files {
                obsolete.insert(name);
            }
        }
        if obsolete.is_empty() {
            return Ok(());
        }
        self.objects.retain(at, &|name| !obsolete.contains(name))
    }

    fn report(&mut self, is_complete: bool) {
        if !self.pass.is_staged() {
            self.reporter.report(BackupProgress::new(
                &self.source.info().name,
                self.copied,
                is_complete,
            ));
        }
    }
}
