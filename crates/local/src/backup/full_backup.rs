//! The writer of full backups: one object per document and key-value entry.

use bonsaidb_core::connection;
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_engine::limits::PageCapacity;

use super::compat_v05::{self, KEYS};
use super::database_list::{CatalogEntry, DatabaseList};
use super::location::ObjectStore;
use super::omissions::Omissions;
use super::source::{PAGE_BYTES, Source};
use crate::backup::database_list::{Manifest, container_name};
use crate::backup::lineage::{Lineage, epoch};
use crate::backup::location::Container;
use crate::backup::state;
use crate::changeset::{Changeset, key_of};
use crate::config::{BackupProgress, ProgressReporter};
use crate::{Result, Storage, shards};

struct Writer<'a> {
    objects: &'a dyn ObjectStore,
    reporter: ProgressReporter<BackupProgress>,
    omissions: Omissions,
    /// Whether objects go to the [staging](super::database_list) containers.
    is_staged: bool,
}

/// Copies all databases of a storage to a location.
pub(super) fn write(storage: &Storage, objects: &dyn ObjectStore) -> Result<()> {
    let (databases, _) = Source::list(storage)?;
    let list = DatabaseList::of(objects);
    let Some(earlier) = list.previous()? else {
        list.begin()?;
        return write_all(storage, objects, &databases, false)?.check();
    };
    Lineage::check_descendant(storage, &earlier)?;
    if !earlier.is_staged {
        write_all(storage, objects, &databases, true)?;
    }
    let staged = list.read()?.databases;
    let omissions = write_all(storage, objects, &databases, false)?;
    remove_staged(storage, objects, &staged)?;
    omissions.check()
}

/// Copies the databases, and commits the copy by writing the list. Returns the skipped damage.
fn write_all(
    storage: &Storage,
    objects: &dyn ObjectStore,
    databases: &[connection::Database],
    is_staged: bool,
) -> Result<Omissions> {
    let mut writer = Writer {
        objects,
        reporter: storage.backup_reporter(),
        omissions: Omissions::default(),
        is_staged,
    };
    let mut copied = Vec::<CatalogEntry>::new();
    Source::visit_all(storage, databases, |database, source| {
        match source.and_then(|source| writer.copy(&source)) {
            // It stays listed, since an earlier backup may have it.
            Err(error) if error.is_damage() => writer.omissions.add(&error),
            copied => copied?,
        }
        copied.push((database.schema.clone(), database.name.clone()));
        Ok(())
    })?;
    copied.sort_unstable();
    DatabaseList::of(objects).finish(&Manifest {
        is_v05: false,
        databases: copied,
        epoch: Some(epoch(storage)),
        id: Lineage::new_id(storage),
        is_staged,
    })?;
    Ok(writer.omissions)
}

/// Removes the staged objects, if the location supports removal.
fn remove_staged(
    storage: &Storage,
    objects: &dyn ObjectStore,
    databases: &[CatalogEntry],
) -> Result<()> {
    for (schema, database) in databases {
        let Ok(schematic) = storage
            .registry()
            .schema_of(shards::name::catalog_name(database), schema)
        else {
            continue;
        };
        let collections = schematic.collections().map(Qualified::encoded);
        for name in collections.chain([KEYS, state::CONTAINER].map(str::to_owned)) {
            let name = &container_name(&name, true);
            objects.retain(
                Container {
                    schema,
                    database,
                    name,
                },
                &|_| false,
            )?;
        }
    }
    Ok(())
}

impl Writer<'_> {
    fn copy(&mut self, source: &Source) -> Result<()> {
        self.reporter.check()?;
        let mut copied = 0;
        let mut revisions = Changeset::default();
        for collection in source.collections() {
            self.copy_documents(source, &collection, &mut copied, &mut revisions)?;
        }
        let [keys, state] =
            [KEYS, state::CONTAINER].map(|name| container_name(name, self.is_staged));
        self.objects.store(
            source.container(&state),
            state::NAME,
            &state::encode(&source.counters(), &revisions)?,
        )?;
        let keys = source.container(&keys);
        source.visit_keys(|row, entry| {
            let entry = match entry {
                Err(error) if error.is_damaged_data() => {
                    self.omissions.add(&error);
                    return Ok(());
                }
                entry => entry?,
            };
            if let Some(name) = compat_v05::key_name(row) {
                self.objects
                    .store(keys, &name, &compat_v05::encode(entry)?)?;
                copied += 1;
            }
            Ok(())
        })?;
        let is_kept = |name: &str| {
            compat_v05::row_key(name).is_none_or(|row| {
                // Another name for the same key was written by 0.5.
                source.has_key(&row) && compat_v05::key_name(&row).is_some_and(|own| own == name)
            })
        };
        self.objects.retain(keys, &is_kept)?;
        self.report(source, copied, true);
        Ok(())
    }

    fn copy_documents(
        &mut self,
        source: &Source,
        collection: &CollectionName,
        copied: &mut u64,
        revisions: &mut Changeset,
    ) -> Result<()> {
        let encoded = collection.encoded();
        let name = container_name(&encoded, self.is_staged);
        let container = source.container(&name);
        let layout = source.key_layout(collection)?;
        let mut pages = source.documents(collection, false)?;
        while let Some(page) = pages.next(source.engine(), PageCapacity::of(PAGE_BYTES))? {
            for document in page.documents {
                let name = match compat_v05::document_name(layout, &document.header.id) {
                    Ok(name) => name,
                    Err(error) => {
                        self.omissions.add(&error);
                        continue;
                    }
                };
                self.objects.store(container, &name, &document.contents)?;
                if let number @ 1.. = document.header.revision.id {
                    state::push_revision(revisions, &key_of(&encoded, name.as_bytes()), number);
                }
                *copied += 1;
            }
            for damaged in page.damaged {
                self.omissions.add(&damaged.error);
            }
            self.report(source, *copied, false);
            self.reporter.check()?;
        }
        let is_kept = |name: &str| {
            compat_v05::document_id(layout, name).is_none_or(|id| {
                let own = compat_v05::document_name(layout, &id);
                source.has_document(collection, &id) && own.is_ok_and(|own| own == name)
            })
        };
        self.objects.retain(container, &is_kept)
    }

    fn report(&mut self, source: &Source, copied: u64, is_complete: bool) {
        if self.is_staged {
            return;
        }
        self.reporter
            .report(BackupProgress::new(source.name(), copied, is_complete));
    }
}
