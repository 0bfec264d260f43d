//! The deletion of an unused database in a cluster, which loses no concurrent write.
//!
//! 1. A restore records a random token in the [journal], [fences](Fence) all parts, and then checks that they are unused.
//! 2. The deletion commits only if the journal still has the token, and the catalog the entries from before the fence.
//! 3. A removal reads the fences, revokes the token in the journal, and then removes only the fences that it has read. So
//!    no database is deleted after its fence is removed, whatever other nodes restore or abandon meanwhile.

use bonsaidb_core as core;
use bonsaidb_core::keyvalue::{KeyCondition, KeyTransaction, KeyValue};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_engine::write::{Fence, Restored};
use bonsaidb_store::environment;

use super::journal::{self, Entry, Layout};
use super::plan::{Planner, part_infos, refusal};
use crate::catalog::replicated;
use crate::config::BackupProgress;
use crate::host::Host;
use crate::shards::Part;
use crate::shards::name::catalog_name;
use crate::{Result, Storage};

/// Deletes a database, or fails if it has data. An interruption may leave it fenced, with its entry in the journal.
pub(super) fn delete_unused(planner: &Planner<'_>, name: &str, former: &Layout) -> Result<()> {
    let (storage, token) = (planner.storage, environment::random());
    let admin = storage.internal_admin();
    let removal = replicated::removal(&admin, name)?;
    let entry = Entry {
        fence: Some(token),
        ..Entry::pending(Some(former))
    };
    journal::set(storage, name, Some(&entry))?;
    for part in Part::all(storage.catalog().shard_count(name)?) {
        change(storage, &part.name(name), Fence::Set(token))?;
    }
    let error = if part_infos(storage, name)?.iter().all(|part| part.is_unused) {
        storage
            .backup_reporter()
            .report(BackupProgress::new(name, 0, false));
        let mut keys = KeyTransaction::new();
        keys.conditions.push(KeyCondition {
            namespace: Some(journal::NAMESPACE.to_owned()),
            key: name.to_owned(),
            value: Some(entry.encode()),
        });
        match admin.apply_transaction_with_keys(removal, keys) {
            Ok(Some(_)) => return Ok(()),
            Ok(None) | Err(core::Error::DocumentNotFound(..)) => {}
            Err(error) => return Err(error.into()),
        }
        let text = format!(
            "another command has abandoned the restore of `{name}`, or replaces that database"
        );
        core::Error::invalid_request(text).into()
    } else {
        refusal(&[name])
    };
    if remove(storage, name, former)? {
        journal::set(storage, name, planner.journal.get(name))?;
    }
    Err(error)
}

/// Removes the fences of a database. Returns whether it had any. Its entry in the journal is then pending.
pub(super) fn remove(storage: &Storage, name: &str, former: &Layout) -> Result<bool> {
    if !storage.is_node() || !storage.catalog().contains(name)? {
        return Ok(false);
    }
    let mut was_fenced = false;
    for part in part_infos(storage, name)? {
        if let Some(token) = part.fence {
            journal::set(storage, name, Some(&Entry::pending(Some(former))))?;
            change(storage, catalog_name(&part.name), Fence::Remove(token))?;
            was_fenced = true;
        }
    }
    Ok(was_fenced)
}

fn change(storage: &Storage, part: &str, fence: Fence) -> Result<()> {
    let cluster = storage
        .cluster()
        .ok_or_else(|| core::Error::unavailable("the node has stopped"))?;
    let database = storage.unrestricted().open_by_name(part)?;
    let restored = Restored {
        fence: Some(fence),
        ..Restored::default()
    };
    Ok(cluster.restore(
        &database,
        Transaction::new(),
        KeyTransaction::new(),
        restored,
    )?)
}
