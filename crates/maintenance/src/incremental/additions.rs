//! The deduplicating object writer of an incremental backup.

use std::collections::HashSet;

use bonsaidb_local::Error;

use super::archive::{Archive, Name};
use super::run::Run;

/// A writer that skips objects which the repository already has.
pub(super) struct Additions<'a> {
    archive: Archive<'a>,
    /// The objects that existed before. An interrupted backup may have left partial ones.
    found: HashSet<Name>,
    /// The objects that are known to be complete.
    whole: HashSet<Name>,
}

impl<'a> Additions<'a> {
    pub fn new(archive: Archive<'a>) -> Result<Self, Error> {
        Ok(Self {
            archive,
            found: archive.names()?,
            whole: HashSet::new(),
        })
    }

    /// Trusts the objects of a committed run, and returns whether all of them exist.
    pub fn recognize(&mut self, run: &Run) -> bool {
        let Ok(objects) = run.objects(self.archive) else {
            return false;
        };
        let is_found = |name: &Name| self.found.contains(name);
        let is_whole = objects.iter().all(is_found);
        self.whole.extend(objects.into_iter().filter(is_found));
        self.whole.insert(run.list);
        is_whole
    }

    /// Stores an object, unless an intact copy exists.
    pub fn store(&mut self, content: &[u8]) -> Result<Name, Error> {
        let name = self.archive.keys.name(content);
        if !self.whole.contains(&name) {
            let is_there = self.found.contains(&name) && self.archive.load(name).is_ok();
            if !is_there {
                self.archive.store(name, content)?;
            }
            self.whole.insert(name);
        }
        Ok(name)
    }
}
