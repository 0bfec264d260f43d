//! The marks of a database file that a restore has begun, or finished. Every build reads the first, to recover from a crash.

use bonsaidb_engine::tables::{META_TABLE, read_row};
use bonsaidb_store::{Database, Scope};

use crate::{Error, Result};

/// The row of the meta table that marks a staged database.
const UNFINISHED_KEY: &[u8] = b"unfinished";

/// The row that takes its place.
const RESTORED_KEY: &[u8] = b"restored";

/// Sets or clears the mark of a staged database.
pub(super) fn set_unfinished(database: &Database, is_unfinished: bool) -> Result<()> {
    database.transact(|plan| {
        let meta = plan.table(META_TABLE, Scope::Replicated)?;
        if is_unfinished {
            plan.put(meta, UNFINISHED_KEY.to_vec(), Vec::new());
        } else {
            plan.delete(meta, UNFINISHED_KEY.to_vec());
            plan.put(meta, RESTORED_KEY.to_vec(), Vec::new());
        }
        Ok::<_, Error>(())
    })?;
    Ok(())
}

/// Whether a database has the mark, as after a crash during a restore.
pub(super) fn is_unfinished(database: &Database) -> Result<bool> {
    Ok(read_row(&database.snapshot()?, META_TABLE, UNFINISHED_KEY)?.is_some())
}

/// Whether a restore has created a database.
#[cfg(feature = "shared")]
pub fn is_from_restore(database: &Database) -> Result<bool> {
    Ok(read_row(&database.snapshot()?, META_TABLE, RESTORED_KEY)?.is_some())
}
