//! The marker of an interrupted offline repair, and the check that refuses to open a database that has it, since its
//! indexes do not match its documents. Builds without the feature `maintenance` check it too.

use bonsaidb_store::Snapshot;

use crate::tables::{META_TABLE, read_row};
use crate::{Error, Result};

/// The key of the marker row in the meta table. Recovery writes it first, and removes it last.
pub const UNFINISHED_RECOVERY_KEY: &[u8] = b"recovery";

/// Fails if the database has the marker row.
pub fn check_absent(name: &str, snapshot: &Snapshot) -> Result<()> {
    if read_row(snapshot, META_TABLE, UNFINISHED_RECOVERY_KEY)?.is_some() {
        return Err(Error::UnfinishedRecovery {
            database: name.to_owned(),
        });
    }
    Ok(())
}
