//! The handling of corrupt values during an incremental backup: it looks up their last good version in the previous
//! backup, to carry it forward.
//!
//! It reads those runs of the last backup that the new one replaces.

use std::collections::BTreeMap;

use bonsaidb_core::key::KeyLayout;
use bonsaidb_engine::changeset::{State, split_key};

use super::archive::{Archive, Damage};
use super::manifest::StoredDatabase;
use super::run::{MergeReader, Row, Run};
use crate::Result;

/// A forward-only cursor over the replaced runs.
pub(super) struct Fallback<'a> {
    archive: Archive<'a>,
    runs: Vec<Run>,
    /// Their primary key layouts, by encoded collection name.
    collections: BTreeMap<String, KeyLayout>,
    /// Opened by the first lookup.
    merged: Option<MergeReader<'a>>,
    next: Option<Row>,
}

impl<'a> Fallback<'a> {
    /// `last` must be an earlier state of the database. The cursor skips its first `reused` runs.
    pub fn new(archive: Archive<'a>, last: Option<&StoredDatabase>, reused: usize) -> Self {
        Self {
            archive,
            runs: last.map_or(Vec::new(), |last| last.runs[reused..].to_vec()),
            collections: last.map_or(BTreeMap::new(), |last| last.collections.clone()),
            merged: None,
            next: None,
        }
    }

    /// Whether a lookup can succeed.
    pub fn has_any(&self) -> bool {
        !self.runs.is_empty()
    }

    /// Returns the first key after `key`.
    pub fn key_after(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.seek(&[key, &[0]].concat())?;
        Ok(self.next.as_ref().map(|next| next.0.clone()))
    }

    /// Returns the state of a key, if it is known. Keys must ascend from call to call.
    pub fn find(
        &mut self,
        key: &[u8],
        collections: &BTreeMap<String, KeyLayout>,
    ) -> Result<Option<State<Vec<u8>>>> {
        let has_same_ids = split_key(key).is_some_and(|(container, _)| {
            self.collections.get(container) == collections.get(container)
        });
        if !has_same_ids {
            return Ok(None);
        }
        self.seek(key)?;
        Ok(self.next.take_if(|next| next.0 == key).map(|next| next.1))
    }

    /// Seeks to the first key that is not less than `key`. Damaged runs end the cursor.
    fn seek(&mut self, key: &[u8]) -> Result<()> {
        if self.runs.is_empty() {
            return Ok(());
        }
        let found = self.advance(key);
        if found.as_ref().is_err_and(Damage::is_permanent_error) {
            (self.runs, self.next) = (Vec::new(), None);
            return Ok(());
        }
        found
    }

    fn advance(&mut self, key: &[u8]) -> Result<()> {
        let merged = match &mut self.merged {
            Some(merged) => merged,
            None => self
                .merged
                .insert(MergeReader::of(self.archive, &self.runs)?),
        };
        while self.next.as_ref().is_none_or(|next| *next.0 < *key) {
            self.next = merged.next()?;
            if self.next.is_none() {
                self.runs.clear();
                break;
            }
        }
        Ok(())
    }
}
