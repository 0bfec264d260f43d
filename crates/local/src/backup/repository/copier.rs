//! The copy step of an incremental backup: it writes all or only the changed documents and key-value entries of one
//! database to the backup, in key order.
//!
//! A damaged value is replaced by its copy in the last backup, if there is one.

use std::collections::BTreeMap;
use std::fmt::Display;

use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_engine::changeset::{KEYS, State, key_of};
use bonsaidb_engine::progress::ProgressReporter;

use super::changed::ChangedKeys;
use super::fallback::Fallback;
use super::run::{Run, RunWriter};
use crate::backup::omissions::Omissions;
use crate::backup::source::Source;
use crate::backup::source::local_snapshot::document_value;
use crate::config::BackupProgress;
use crate::snapshot_reader::Presence;
use crate::{Error, Result};

/// The amount of data between progress reports.
const PROGRESS_BYTES: usize = 1 << 20;

/// A database that is being copied.
pub(super) struct Copier<'a, 'b> {
    pub source: &'a Source,
    /// The primary key layouts, by encoded collection name.
    pub collections: &'a BTreeMap<String, KeyLayout>,
    pub run: RunWriter<'a, 'b>,
    pub fallback: Fallback<'b>,
    pub omissions: &'a mut Omissions,
    pub reporter: &'a mut ProgressReporter<BackupProgress>,
    pub copied: u64,
    pub unreported_bytes: usize,
    /// Whether a full copy reads the last backup alongside, for the keys of damaged pages. Otherwise it fails at damage.
    pub expects_damage: bool,
    /// The last key that a full copy has passed.
    pub last: Vec<u8>,
    pub has_damage: bool,
}

/// The result of copying a database.
pub(super) struct CopyResult {
    pub run: Option<Run>,
    pub has_damage: bool,
}

impl Copier<'_, '_> {
    /// Copies the current values of the changed keys, or everything.
    pub fn copy(mut self, changed: Option<ChangedKeys>) -> Result<CopyResult> {
        match changed {
            Some(changed) => self.copy_changed(changed)?,
            None => self.copy_all()?,
        }
        self.report(true);
        let transaction = self.source.info().transaction;
        Ok(CopyResult {
            run: self.run.finish(transaction)?,
            has_damage: self.has_damage,
        })
    }

    fn copy_all(&mut self) -> Result<()> {
        let collections = self.source.info().collections.keys();
        // Keys begin with the encoded names, which sort differently.
        let collections = collections.map(|collection| (collection.encoded(), collection));
        for (container, collection) in collections.collect::<BTreeMap<_, _>>() {
            self.copy_documents(&container, collection)?;
        }
        let source = self.source;
        source.visit_keys(&mut |row, entry| match entry {
            Err(error) if error.is_damaged_data() => {
                self.carry_page_forward(&key_of(KEYS, row), &error)
            }
            entry => self.push_scanned(&key_of(KEYS, row), &entry?.encode(None)),
        })
    }

    fn copy_documents(&mut self, container: &str, collection: &CollectionName) -> Result<()> {
        self.source.visit_documents(collection, &mut |page| {
            let mut damaged = page.damaged.into_iter().peekable();
            for (index, document) in page.documents.iter().enumerate() {
                while let Some(damaged) = damaged.next_if(|damaged| damaged.after <= index) {
                    self.carry_page_forward(&key_of(container, &damaged.id), &damaged.error)?;
                }
                let key = key_of(container, &document.header.id);
                self.push_scanned(&key, &document_value(document))?;
            }
            for damaged in damaged {
                self.carry_page_forward(&key_of(container, &damaged.id), &damaged.error)?;
            }
            Ok(())
        })
    }

    fn copy_changed(&mut self, changed: ChangedKeys) -> Result<()> {
        let (source, keys) = (self.source, Vec::from_iter(changed.keys));
        source.visit_values(&keys, &mut |key, value| self.push_result(key, value))
    }

    fn push_result(&mut self, key: &[u8], value: Result<Option<Vec<u8>>>) -> Result<()> {
        match value {
            Err(error) if error.is_damaged_data() => {
                self.omissions.add(&error);
                self.carry_forward(key)
            }
            value => self.push(key, value?.as_deref()),
        }
    }

    /// Handles the damage that a scan reports at `end`: of that key, or of a page up to it.
    fn carry_page_forward(&mut self, end: &[u8], reason: &dyn Display) -> Result<()> {
        if !self.expects_damage && self.fallback.has_any() {
            return Err(Error::damaged(reason.to_string()));
        }
        self.omissions.add(reason);
        self.has_damage = true;
        self.carry_skipped_forward(&[end, &[0]].concat())
    }

    /// Copies the damaged ones of the last backup's keys that a scan has skipped before `next`.
    fn carry_skipped_forward(&mut self, next: &[u8]) -> Result<()> {
        while self.expects_damage
            && let Some(key) = self
                .fallback
                .key_after(&self.last)?
                .filter(|key| **key < *next)
        {
            if let [Presence::Damaged] = self.source.presence(std::slice::from_ref(&key))?[..] {
                self.carry_forward(&key)?;
            }
            self.last = key;
        }
        Ok(())
    }

    /// Copies a value of a scan. A recent one may lie within a damaged page, and comes before the report of that.
    fn push_scanned(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        self.carry_skipped_forward(key)?;
        key.clone_into(&mut self.last);
        self.push(key, Some(value))
    }

    /// Copies the last backup's version of a damaged value.
    fn carry_forward(&mut self, key: &[u8]) -> Result<()> {
        self.has_damage = true;
        match self.fallback.find(key, self.collections)? {
            Some(State::Value(value)) => self.push(key, Some(&value)),
            Some(State::Absent) => self.push(key, None),
            // A reused run may have it.
            Some(State::Damaged) | None => Ok(()),
        }
    }

    fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<()> {
        self.run.push(key, value)?;
        self.copied += 1;
        self.unreported_bytes += key.len() + value.map_or(0, <[u8]>::len);
        if self.unreported_bytes >= PROGRESS_BYTES {
            self.unreported_bytes = 0;
            self.report(false);
            self.reporter.check()?;
        }
        Ok(())
    }

    fn report(&mut self, is_complete: bool) {
        self.reporter.report(BackupProgress::new(
            &self.source.info().name,
            self.copied,
            is_complete,
        ));
    }
}
