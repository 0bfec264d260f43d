//! The sweeper: background garbage collection of dropped tables.
//!
//! Dropping a table only changes the catalog. The sweep then deletes its rows, and resumes when the database is
//! reopened. It is idempotent, so it waits for no WAL sync.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::error::{Error, Result};
use crate::file_cache::CachedFile;
use crate::ids::TableId;
use crate::rows::{ALL_KEYS, KeyRange, with_row_range};
use crate::sync::lock;
use crate::txn::{Admission, CatalogChange, Draft, WriteKind};
use crate::worker::Worker;
use crate::write_set::{Effect, Writes};

/// Up to this many rows are removed through the WAL, which takes no sync.
const ROWS_MAX: usize = 1_000;

/// The garbage collector of one database.
pub(crate) struct Sweeper {
    file: Arc<CachedFile>,
    /// Held during an import, which a sweep must not overtake. Taken before `file_lock`.
    pub(crate) importing: Mutex<()>,
    pub(crate) worker: Worker,
    /// Whether the last sweep had a transient failure, so that the next commit starts another.
    pub(crate) needs_retry: AtomicBool,
}

impl Sweeper {
    pub(crate) fn new(file: &Arc<CachedFile>) -> Arc<Self> {
        Arc::new(Self {
            file: Arc::clone(file),
            importing: Mutex::new(()),
            needs_retry: AtomicBool::new(false),
            worker: Worker::new("bonsaidb-sweep"),
        })
    }

    /// Starts a background sweep if a dropped table has rows. If no thread can start, the next opening sweeps.
    pub(crate) fn start(self: &Arc<Self>) {
        let dropped = self.file.pipeline.last_published().catalog.first_dropped();
        if dropped.is_some() && !self.file.checkpointer.read_only {
            let this = Arc::clone(self);
            // Writers see the same errors, and report them.
            self.worker.start(move || {
                let is_transient = this.sweep().is_err_and(|error| error.is_transient());
                this.needs_retry.store(is_transient, Ordering::Relaxed);
            });
        }
    }

    /// Removes the rows of all dropped tables.
    pub(crate) fn sweep(&self) -> Result<()> {
        while self.step()? {}
        Ok(())
    }

    /// Removes all rows of a dropped table from the file, in one commit.
    fn clear(&self, table: TableId) -> Result<()> {
        let checkpointer = &self.file.checkpointer;
        let _file_lock = self.file.lock_file()?;
        self.file.pipeline.check_usable()?;

        // Afterwards the file records the drop, and the table has no rows outside the file.
        checkpointer.flush_locked()?;
        let before = Arc::clone(&self.file.pipeline.last_published().stored);
        let clear = |rows: KeyRange<'_>| {
            checkpointer.commit(&before.btree, |packed| {
                before.btree.replace([rows], [], packed)
            })
        };
        if let Some(tree) = with_row_range(table, ALL_KEYS, clear).transpose()? {
            checkpointer.publish_tree(tree, &before.btree);
        }
        Ok(())
    }

    /// Removes the rows of one dropped table. Returns whether there may be more to do.
    fn step(&self) -> Result<bool> {
        self.file.apply_back_pressure()?;
        let mut published = self.file.published()?;
        let Some(table) = published.catalog.first_dropped() else {
            return Ok(false);
        };
        // An import that began before the table was dropped ends first; later ones are refused.
        drop(lock(&self.importing));
        published = self.file.published()?;
        let keys = match published.row_keys(table, ROWS_MAX + 1) {
            Err(Error::Corrupted { .. }) => None,
            keys => Some(keys?),
        };
        drop(published);
        let Some(keys) = keys.filter(|keys| keys.len() <= ROWS_MAX) else {
            return self.clear(table).map(|()| true);
        };
        let mut writes = Writes::default();
        for key in keys {
            writes.set(table, key, Effect::Delete);
        }
        let head = self.file.head()?;
        if !head.catalog().was_dropped(table) {
            return Ok(true);
        }
        let mut change = CatalogChange::begin(&head.tail.catalog);
        change.after.finish_sweep(table, &mut change.writes);
        let draft = Draft::internal(WriteKind::Internal, writes, Some(change));
        // After a conflict or a displacement, the next step retries.
        if let Admission::Admitted(entry) = self.file.checkpointer.admit(draft, &head)? {
            let finished = self.file.pipeline.wait_for(&entry);
            self.file.checkpointer.start_due_checkpoint();
            if !matches!(finished, Err(Error::Displaced { .. })) {
                finished?;
            }
        }

        Ok(true)
    }
}
