//! Removing the rows of dropped tables, a few at a time, beside everything else.
//!
//! That a table is dropped is one record; this is what makes its space free. It is started by
//! dropping, and by opening a database in which it had not ended. No thread waits for it to be
//! durable: what a crash takes back is done again.

use crate::database::Inner;
use crate::error::Error;
use crate::ids::TableId;
use crate::pipeline::{Admission, CatalogChange, Draft, Kind};
use crate::sync::lock;
use crate::transaction::writes::{Effect, Writes};

/// How many rows are removed at once.
const STEP_ROWS: usize = 1_000;

impl Inner {
    /// Sweeps in the background if a dropped table has rows left. Without a thread to be had, the
    /// next opening sweeps.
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
            // The errors are those that concern every write, and those who write report them. When the
            // disk was full, the next table that is dropped, or an opening, begins again.
            self.sweeper.start(move || drop(sweep(&inner)));
        }
    }
}

/// Removes the rows of all dropped tables.
pub(crate) fn sweep(inner: &Inner) -> Result<(), Error> {
    let mut swept = None;
    while step(inner, &mut swept)? {}
    Ok(())
}

/// Removes some rows of one dropped table, those after the last one `swept`: no transaction writes to such
/// a table any more. Returns whether there may be more to do.
fn step(inner: &Inner, swept: &mut Option<(TableId, Vec<u8>)>) -> Result<bool, Error> {
    inner.make_room()?;
    let mut published = inner.published()?;
    let Some(table) = published.catalog.first_dropped() else {
        return Ok(false);
    };
    let after = match swept {
        Some((of, key)) if *of == table => Some(key.as_slice()),
        _ => {
            // An import that began before the table was dropped ends first; later ones are refused.
            drop(lock(&inner.importing));
            published = inner.published()?;
            None
        }
    };
    let keys = published.row_keys(table, after, STEP_ROWS)?;
    let is_last = keys.len() < STEP_ROWS;
    let last = keys.last().map(|key| (table, key.clone()));
    let mut writes = Writes::default();
    for key in keys {
        writes.set(table, key, Effect::Delete);
    }
    let head = inner.head()?;
    if !head.catalog().was_dropped(table) {
        return Ok(true);
    }
    let catalog = is_last.then(|| {
        let mut change = CatalogChange::begin(&head.tail.catalog);
        change.after.swept(table, &mut change.writes);
        change
    });
    let draft = Draft::internal(Kind::Swept, writes, catalog);
    let admission = inner.admit(draft, &head)?;
    match admission {
        Admission::Admitted(ticket) => match inner.finish(&ticket) {
            Err(Error::Displaced { .. }) => return Ok(true),
            finished => finished?,
        },
        // Something that was queued is undone, or the list of tables has changed.
        Admission::Conflict => return Ok(true),
        Admission::Nothing(_) | Admission::Refused(..) => {}
    }
    *swept = last;
    Ok(true)
}
