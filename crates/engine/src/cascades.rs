//! The work queue of *deferred cascades*: the deleted documents that others still refer to.
//!
//! If a cascade can change a collection with rules, other users decide its size. A transaction therefore does only its first part, and
//! leaves a row in the meta table for each target that it has not finished.
//!
//! 1. No restriction can follow a deferred step, so no user can stop it.
//! 2. The id of a queued target is not used again, so all references to it are older than its deletion.

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_store::{Read, Snapshot};

use crate::changeset::{key_of, split_key};
use crate::tables::{ABSENT, META_TABLE, continue_if, replicated_table};
use crate::{Error, Result};

const PREFIX: &[u8] = b"cascade/";
/// The container of the history that has the targets of each batch, for a restore to an earlier time.
pub const CASCADES: &str = "~cascades";

/// A deleted document.
pub type Target = (CollectionName, DocumentId);

/// Returns the row of the meta table that queues a target.
pub fn key(collection: &CollectionName, id: &[u8]) -> Vec<u8> {
    [PREFIX, &key_of(&collection.encoded(), id)].concat()
}

/// Returns the names that the queued targets of a collection may have. Each keeps the name under which it was queued.
///
/// `renames` has each former name with the present one.
pub fn names<'a>(
    renames: impl Iterator<Item = (&'a CollectionName, &'a CollectionName)>,
    collection: &'a CollectionName,
) -> impl Iterator<Item = &'a CollectionName> {
    let own = renames.filter(move |(_, new)| *new == collection);
    own.map(|(former, _)| former).chain([collection])
}

/// Undoes [`key`].
pub fn target_of(key: &[u8]) -> Option<Target> {
    let (name, id) = split_key(key.strip_prefix(PREFIX)?)?;
    name.parse().ok().zip(id.try_into().ok())
}

/// Returns up to `limit` queued targets, after a given one.
pub fn read(snapshot: &Snapshot, after: Option<&Target>, limit: usize) -> Result<Vec<Target>> {
    let (meta, mut targets) = (replicated_table(snapshot, META_TABLE), Vec::new());
    if meta == ABSENT {
        return Ok(targets);
    }
    let start = after.map_or_else(
        || PREFIX.to_vec(),
        |(name, id)| [key(name, id), vec![0]].concat(),
    );
    snapshot.range_from(meta, &start)?.visit(|key, _| {
        targets.extend(target_of(key));
        let is_queue = key.starts_with(PREFIX);
        Ok::<_, Error>(continue_if(is_queue && targets.len() < limit))
    })?;
    Ok(targets)
}
