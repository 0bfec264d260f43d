//! The mark of a database file that a restore has not finished. Every build reads it, to recover from a crash.

use bonsaidb_engine::tables::{META_TABLE, read_row};
use bonsaidb_store::{Database, Scope};

use crate::{Error, Result};

/// The row of the meta table that marks a staged database.
const UNFINISHED_KEY: &[u8] = b"unfinished";

/// Sets or clears the mark of a staged database.
pub(super) fn set_unfinished(database: &Database, is_unfinished: bool) -> Result<()> {
    database.transact(|plan| {
        let meta = plan.table(META_TABLE, Scope::Replicated)?;
        if is_unfinished {
            plan.put(meta, UNFINISHED_KEY.to_vec(), Vec::new());
        } else {
            plan.delete(meta, UNFINISHED_KEY.to_vec());
        }
        Ok::<_, Error>(())
    })?;
    Ok(())
}

/// Whether a database has the mark, as after a crash during a restore.
pub(super) fn is_unfinished(database: &Database) -> Result<bool> {
    Ok(read_row(&database.snapshot()?, META_TABLE, UNFINISHED_KEY)?.is_some())
}
