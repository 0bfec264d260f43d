//! The deduplicating object writer of an incremental backup.

use std::collections::HashSet;

use super::archive::{Archive, ObjectId};
use super::retention::add_needed;
use super::run::Run;
use crate::Result;

/// A writer that skips objects which a committed backup already has.
pub(super) struct DedupWriter<'a> {
    archive: Archive<'a>,
    /// The objects that existed before. An interrupted backup may have left partial ones.
    existing: HashSet<ObjectId>,
    /// The objects that are known to be complete.
    complete: HashSet<ObjectId>,
    /// The objects of all committed backups, loaded on first use.
    committed: Option<HashSet<ObjectId>>,
}

impl<'a> DedupWriter<'a> {
    pub fn new(archive: Archive<'a>) -> Result<Self> {
        Ok(Self {
            archive,
            existing: archive.object_ids()?,
            complete: HashSet::new(),
            committed: None,
        })
    }

    /// Trusts the objects of a committed run, and returns whether all of them exist.
    pub fn trust_run(&mut self, run: &Run) -> bool {
        let Ok(objects) = run.objects(self.archive) else {
            return false;
        };
        let exists = |name: &ObjectId| self.existing.contains(name);
        let is_complete = objects.iter().all(exists);
        self.complete.extend(objects.into_iter().filter(exists));
        self.complete.insert(run.list);
        is_complete
    }

    /// Stores an object, unless a committed backup has an intact copy. After a failed sync, other copies may be
    /// readable, but not durable.
    pub fn store(&mut self, content: &[u8]) -> Result<ObjectId> {
        let name = self.archive.keys.object_id(content);
        if !self.complete.contains(&name) {
            let exists = self.existing.contains(&name)
                && self.is_committed(name)?
                && self.archive.load(name).is_ok();
            if !exists {
                self.archive.store(name, content)?;
            }
            self.complete.insert(name);
        }
        Ok(name)
    }

    fn is_committed(&mut self, name: ObjectId) -> Result<bool> {
        if let Some(committed) = &self.committed {
            return Ok(committed.contains(&name));
        }
        let mut committed = HashSet::new();
        for number in self.archive.backups()? {
            // The objects of an unreadable backup are stored again.
            let _ = add_needed(self.archive, number, &mut committed);
        }
        Ok(self.committed.insert(committed).contains(&name))
    }
}
