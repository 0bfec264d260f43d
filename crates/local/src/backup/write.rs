//! Writing a backup with an object for each document and key, as the [published](super::published) database does.

use bonsaidb_core::schema::{CollectionName, Qualified};

use super::list::{List, Listed};
use super::location::Objects;
use super::missing::Missing;
use super::published::{self, KEYS};
use super::source::{PAGE_BYTES, Source};
use crate::config::{BackupProgress, ProgressReporter};
use crate::{Error, Storage};

struct Writer<'a> {
    objects: &'a dyn Objects,
    reporter: ProgressReporter<BackupProgress>,
    missing: Missing,
}

/// Copies all databases of a storage to a location.
pub(super) fn write(storage: &Storage, objects: &dyn Objects) -> Result<(), Error> {
    let (databases, _) = Source::list(storage)?;
    let list = List::of(objects);
    list.begin()?;
    let mut writer = Writer {
        objects,
        reporter: storage.backup_reporter(),
        missing: Missing::default(),
    };
    let mut copied = Vec::<Listed>::new();
    Source::visit_all(storage, &databases, |database, source| {
        match source.and_then(|source| writer.copy(&source)) {
            // An earlier backup may have it.
            Err(error) if error.is_damage() => writer.missing.add(&error),
            copied => copied?,
        }
        copied.push((database.schema.clone(), database.name.clone()));
        Ok(())
    })?;
    copied.sort_unstable();
    list.finish(&copied)?;
    writer.missing.check()
}

impl Writer<'_> {
    fn copy(&mut self, source: &Source) -> Result<(), Error> {
        self.reporter.check()?;
        let mut copied = 0;
        for collection in source.collections() {
            self.copy_documents(source, &collection, &mut copied)?;
        }
        let keys = source.container(KEYS);
        source.visit_keys(|row, entry| {
            let entry = match entry {
                Err(error) if error.is_damaged_value() || error.is_damaged_page() => {
                    self.missing.add(&error);
                    return Ok(());
                }
                entry => entry?,
            };
            if let Some(name) = published::key_name(row) {
                self.objects
                    .store(keys, &name, &published::encode(entry)?)?;
                copied += 1;
            }
            Ok(())
        })?;
        let is_kept = |name: &str| {
            published::row_key(name).is_none_or(|row| {
                // Another name for the same key is of 0.5.
                source.has_key(&row) && published::key_name(&row).is_some_and(|own| own == name)
            })
        };
        self.objects.retain(keys, &is_kept)?;
        self.tell(source, copied, true);
        Ok(())
    }

    fn copy_documents(
        &mut self,
        source: &Source,
        collection: &CollectionName,
        copied: &mut u64,
    ) -> Result<(), Error> {
        let name = collection.encoded();
        let container = source.container(&name);
        let layout = source.key_layout(collection)?;
        let mut pages = source.documents(collection)?;
        while !pages.has_ended() {
            let page = pages.take_next(PAGE_BYTES)?;
            for document in page.documents {
                match published::document_name(layout, &document.header.id) {
                    Ok(name) => self.objects.store(container, &name, &document.contents)?,
                    Err(error) => {
                        self.missing.add(&error);
                        continue;
                    }
                }
                *copied += 1;
            }
            for damaged in page.damaged {
                self.missing.add(&damaged.error);
            }
            self.tell(source, *copied, false);
            self.reporter.check()?;
        }
        let is_kept = |name: &str| {
            published::document_id(layout, name).is_none_or(|id| {
                let own = published::document_name(layout, &id);
                source.has(collection, &id) && own.is_ok_and(|own| own == name)
            })
        };
        self.objects.retain(container, &is_kept)
    }

    fn tell(&mut self, source: &Source, copied: u64, is_complete: bool) {
        self.reporter.tell(BackupProgress {
            database: source.name().to_owned(),
            copied,
            is_complete,
        });
    }
}
