//! The last backup's copies of documents and keys that are now unreadable.
//!
//! The next one keeps some of its runs. What the others have is looked up here.

use std::collections::BTreeMap;

use bonsaidb_core::key::KeyLayout;

use super::archive::{Archive, Damage};
use super::manifest::StoredDatabase;
use super::run::{Merged, Row, Run};
use crate::Error;
use crate::changeset::{State, split_key};

/// The runs that are not kept.
pub(super) struct Earlier<'a> {
    archive: Archive<'a>,
    runs: Vec<Run>,
    has_revisions: bool,
    /// What the ids of documents are in them, by the encoded names of collections.
    collections: BTreeMap<String, KeyLayout>,
    /// Read when something is looked up.
    merged: Option<Merged<'a>>,
    next: Option<Row>,
}

impl<'a> Earlier<'a> {
    /// Given what the last backup has, if that is a former state of the database, and how many of its runs are kept.
    pub fn new(archive: Archive<'a>, last: Option<&StoredDatabase>, kept: usize) -> Self {
        Self {
            archive,
            runs: last.map_or(Vec::new(), |last| last.runs[kept..].to_vec()),
            collections: last.map_or(BTreeMap::new(), |last| last.collections.clone()),
            has_revisions: last.is_some_and(|last| last.has_revisions),
            merged: None,
            next: None,
        }
    }

    /// Whether there may be anything.
    pub fn has_any(&self) -> bool {
        !self.runs.is_empty()
    }

    /// Returns what there is under a key, which is greater than the one before, or nothing if that is not known.
    pub fn find(
        &mut self,
        key: &[u8],
        collections: &BTreeMap<String, KeyLayout>,
    ) -> Result<Option<State<Vec<u8>>>, Error> {
        let has_same_ids = split_key(key).is_some_and(|(container, _)| {
            self.collections.get(container) == collections.get(container)
        });
        if !has_same_ids || self.runs.is_empty() {
            return Ok(None);
        }
        let found = self.advance(key);
        if found.as_ref().is_err_and(Damage::has_caused) {
            self.runs.clear();
            return Ok(None);
        }
        found?;
        Ok(self.next.take_if(|next| next.0 == key).map(|next| next.1))
    }

    /// Goes on to a key, or the one after it.
    fn advance(&mut self, key: &[u8]) -> Result<(), Error> {
        let merged = match &mut self.merged {
            Some(merged) => merged,
            None => self
                .merged
                .insert(Merged::of(self.archive, &self.runs, self.has_revisions)?),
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
