//! The sweeper: background garbage collection of dropped tables.
//!
//! Dropping a table only changes the catalog. The sweep then deletes its rows, and resumes when the database is
//! reopened. It is idempotent, so it waits for no WAL sync.

use std::ops::Bound;
use std::sync::Arc;

use crate::checkpoint;
use crate::database::Inner;
use crate::engine::rows::{KeyRange, with_row_range};
use crate::error::Error;
use crate::ids::TableId;
use crate::pipeline::{Admission, CatalogChange, Draft, Kind};
use crate::reading::published::Stored;
use crate::sync::lock;
use crate::transaction::writes::{Effect, Writes};

/// Up to this many rows are removed through the WAL, which takes no sync.
const ROWS_MAX: usize = 1_000;

impl Inner {
    /// Starts a background sweep if a dropped table has rows. If no thread can start, the next opening sweeps.
    pub(crate) fn start_sweep(&self) {
        if self.read_only
            || self
                .pipeline
                .last_published()
                .catalog
                .first_dropped()
                .is_none()
        {
            return;
        }
        if let Some(inner) = self.this.upgrade() {
            // Writers see the same errors, and report them. After a full disk, the next drop or opening retries.
            self.sweeper.start(move || drop(sweep(&inner)));
        }
    }
}

/// Removes the rows of all dropped tables.
pub(crate) fn sweep(inner: &Inner) -> Result<(), Error> {
    while step(inner)? {}
    Ok(())
}

/// Removes all rows of a dropped table from the file, in one commit.
fn clear(inner: &Inner, table: TableId) -> Result<(), Error> {
    let _maintenance = inner.maintain()?;
    inner.pipeline.check_usable()?;
    inner.begin_writing(&inner.pipeline.last_published())?;
    // Then the file knows that the table is dropped, and no row of it is in the WAL alone.
    checkpoint::flush_locked(inner)?;
    let before = Arc::clone(&inner.pipeline.last_published().stored);
    let clear = |rows: KeyRange<'_>| before.engine.replace([rows], [], &inner.packed_tables());
    if let Some(cleared) = with_row_range(table, (Bound::Unbounded, Bound::Unbounded), clear) {
        let tree = cleared.map_err(|error| match error {
            // Nothing was committed, and the other tables can still be written.
            Error::Corrupted { .. } => error,
            error => inner.writing_failed(error),
        })?;
        inner.pipeline.exchange(Stored::new(
            tree,
            Arc::clone(&before.engine),
            before.progress,
        ));
        inner.start_due_checkpoint();
    }
    Ok(())
}

/// Removes the rows of one dropped table. Returns whether there may be more to do.
fn step(inner: &Inner) -> Result<bool, Error> {
    inner.make_room()?;
    let mut published = inner.published()?;
    let Some(table) = published.catalog.first_dropped() else {
        return Ok(false);
    };
    // An import that began before the table was dropped ends first; later ones are refused.
    drop(lock(&inner.importing));
    published = inner.published()?;
    let mut keys = match published.row_keys(table, ROWS_MAX + 1) {
        Err(Error::Corrupted { .. }) => None,
        keys => Some(keys?),
    };
    drop(published);
    keys.take_if(|keys| keys.len() > ROWS_MAX);
    let Some(keys) = keys else {
        return clear(inner, table).map(|()| true);
    };
    let mut writes = Writes::default();
    for key in keys {
        writes.set(table, key, Effect::Delete);
    }
    let head = inner.head()?;
    if !head.catalog().was_dropped(table) {
        return Ok(true);
    }
    let mut change = CatalogChange::begin(&head.tail.catalog);
    change.after.swept(table, &mut change.writes);
    let draft = Draft::internal(Kind::Swept, writes, Some(change));
    let admission = inner.admit(draft, &head)?;
    match admission {
        Admission::Admitted(ticket) => match inner.finish(&ticket.node, ticket.changes_tables) {
            Err(Error::Displaced { .. }) => return Ok(true),
            finished => finished?,
        },
        // A rollback or a catalog change intervened.
        Admission::Conflict => return Ok(true),
        Admission::Nothing(_) | Admission::Refused(..) => {}
    }

    Ok(true)
}
