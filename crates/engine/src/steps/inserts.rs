//! [`Inserts`]: the documents that a step has inserted ahead of its position, and must not visit.
//!
//! Each has a row in the meta table until the step passes it. One more row shows that the list exists, since backups lack it.

use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::Command;
use bonsaidb_store::{Read, Snapshot, TableId};

use crate::tables::{continue_if, has_row};
use crate::{Error, Result};

pub(super) struct Inserts {
    meta: TableId,
    /// The key of the row that shows the list, and the prefix of the others.
    prefix: Vec<u8>,
    /// Whether the list exists.
    pub exist: bool,
    /// The keys that this batch changes, each with whether it exists afterwards.
    pub marks: Vec<(Vec<u8>, bool)>,
}

impl Inserts {
    pub fn new(meta: TableId, step: &str, exist: bool) -> Self {
        Self {
            meta,
            prefix: [&b"step-inserts/"[..], &hash(step.as_bytes())[..8]].concat(),
            exist,
            marks: Vec::new(),
        }
    }

    /// Whether the record says that the list exists, and the database lacks it.
    pub fn are_lost(&self, snapshot: &Snapshot) -> Result<bool> {
        Ok(self.exist && !has_row(snapshot, self.meta, &self.prefix)?)
    }

    pub fn contain(&self, snapshot: &Snapshot, id: &DocumentId) -> Result<bool> {
        Ok(self.exist && has_row(snapshot, self.meta, &self.key(id))?)
    }

    /// Removes a document that the step has reached.
    pub fn pass(&mut self, id: &DocumentId) {
        self.marks.push((self.key(id), false));
    }

    /// Adds the documents that a write inserts after the id `last`, and up to `end`.
    pub fn add(
        &mut self,
        write: &Write,
        collection: &CollectionName,
        (last, end): &(Vec<u8>, Vec<u8>),
    ) {
        for operation in &write.operations {
            if let Command::Insert { id: Some(id), .. } = &operation.command
                && operation.collection == *collection
                && last[..] < id[..]
                && id[..] <= end[..]
            {
                self.marks.push((self.key(id), true));
                if !std::mem::replace(&mut self.exist, true) {
                    self.marks.push((self.prefix.clone(), true));
                }
            }
        }
    }

    /// Removes the list, at the end of the step. It may have documents that were deleted again.
    pub fn clear(&mut self, snapshot: &Snapshot) -> Result<()> {
        if std::mem::take(&mut self.exist) {
            snapshot
                .range_from(self.meta, &self.prefix)?
                .visit(|key, _| {
                    let is_listed = key.starts_with(&self.prefix);
                    self.marks.extend(is_listed.then(|| (key.to_vec(), false)));
                    Ok::<_, Error>(continue_if(is_listed))
                })?;
        }
        Ok(())
    }

    /// An id may be too long for a key with a prefix.
    fn key(&self, id: &DocumentId) -> Vec<u8> {
        [&self.prefix[..], &hash(id)].concat()
    }
}

fn hash(bytes: &[u8]) -> [u8; 32] {
    Revision::new(bytes).sha256
}
