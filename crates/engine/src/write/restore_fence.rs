//! The fence by which a restore stops the writes to a replicated database, before it checks that the database is unused
//! and deletes it.
//!
//! The fence is a replicated row that every write guards. So a write commits before the fence, or is refused.

use bonsaidb_core as core;
use bonsaidb_store::{Plan, Snapshot};
use serde::{Deserialize, Serialize};

use super::Submission;
use crate::Result;
use crate::context::Context;
use crate::tables::{META_TABLE, has_row, read_row};

/// The key in the meta table. Its value is the token.
const KEY: &[u8] = b"restore-fence";

/// A change of the fence, with its token.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Fence {
    /// Sets the fence, or replaces its token.
    Set(u64),
    /// Removes the fence, if it still has this token.
    Remove(u64),
}

impl Fence {
    /// Returns the token of a database's fence, if it has a readable one.
    pub fn token(snapshot: &Snapshot) -> Option<u64> {
        let row = read_row(snapshot, META_TABLE, KEY).ok()??;
        row.try_into().ok().map(u64::from_le_bytes)
    }
}

/// Plans a change of the fence. Refuses any other write to a fenced database.
#[inline(never)]
pub(super) fn plan(
    plan: &mut Plan<'_>,
    context: &Context,
    submission: &Submission<'_>,
) -> Result<()> {
    let meta = context.meta;
    match submission.restored.and_then(|restored| restored.fence) {
        Some(Fence::Set(token)) => plan.put(meta, KEY.to_vec(), token.to_le_bytes().to_vec()),
        Some(Fence::Remove(token)) => {
            if plan
                .get_guarded(meta, KEY)?
                .is_some_and(|row| row == token.to_le_bytes())
            {
                plan.delete(meta, KEY.to_vec());
            }
        }
        None => {
            plan.guard(meta, KEY);
            if has_row(plan, meta, KEY)? && !submission.is_read_only() {
                let text = format!(
                    "database `{}` takes no writes, because a restore is replacing it: open it \
                     again afterwards. If the restore was interrupted, repeat it, or use \
                     `Storage::abandon_restores`",
                    context.store.name()
                );
                return Err(core::Error::invalid_request(text).into());
            }
        }
    }
    Ok(())
}
