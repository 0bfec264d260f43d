//! The usage of end users: what each has stored, and the limits on it.
//!
//! 1. The row of a document names its *payer*: the end user who has inserted it, or has last enlarged it by their own operation.
//! 2. A counter in the meta table has the sums of each payer. Every write of such a row changes it in the same transaction.
//! 3. Backups and the history have the payer in front of the contents, so a restore counts the documents again.

use std::collections::BTreeMap;
use std::ops::Bound::Included;

use bonsaidb_store::{Database, Read, Scope, Snapshot, counters};
use serde::{Deserialize, Serialize};

use crate::tables::{ABSENT, META_TABLE, intact_keys, read_row, replicated_table};
use crate::{Error, Result};

const KEY_PREFIX: &[u8; 6] = b"usage/";
/// The start of contents that have a payer in front. It is random, since earlier backups have plain contents.
const MARKER: [u8; 12] = *b"\xf7\x1c\x9b\x52\xe4\x0d\xa6\x38\xc1\x7f\x65\xd3";
/// The payer in front of plain contents that begin with the marker.
const NO_PAYER: u64 = u64::MAX;

/// The limits of each end user in one database.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// The bytes of all ids and contents, before compression.
    pub stored_bytes: u64,
    /// The number of documents.
    pub documents: u64,
    /// The bytes of one document.
    pub document_bytes: u64,
    /// The writes in a minute, and at once.
    pub writes_per_minute: u32,
}

/// The end user who pays for a write.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Quota {
    /// The id of the user. All anonymous clients share 0.
    pub user: u64,
    /// The limits in this database or shard.
    pub limits: Limits,
}

pub(crate) fn key(user: u64) -> [u8; 14] {
    let mut key = [0; 14];
    key[..6].copy_from_slice(KEY_PREFIX);
    key[6..].copy_from_slice(&user.to_be_bytes());
    key
}

/// Returns the bytes and the documents that a user pays for.
pub fn read(snapshot: &Snapshot, user: u64) -> Result<[u64; 2]> {
    Ok(counters::decode(
        read_row(snapshot, META_TABLE, &key(user))?.as_deref(),
    ))
}

/// Whether any document may have a payer.
pub fn has_payers(snapshot: &Snapshot) -> bool {
    let meta = replicated_table(snapshot, META_TABLE);
    let first = || snapshot.range_from(meta, KEY_PREFIX)?.keys(1);
    meta != ABSENT
        && first().map_or(true, |keys| {
            keys.iter().any(|key| key.starts_with(KEY_PREFIX))
        })
}

/// Replaces all counters by these bytes and documents of each payer, after a salvage.
pub fn replace_all(store: &Database, sums: &BTreeMap<u64, [i64; 2]>) -> Result<()> {
    store.transact(|plan| {
        let meta = plan.table(META_TABLE, Scope::Replicated)?;
        let (first, last) = (key(0), key(u64::MAX));
        let all = (Included(&first[..]), Included(&last[..]));
        for stored in intact_keys(&store.snapshot()?, meta, all, usize::MAX)? {
            plan.delete(meta, stored);
        }
        for (payer, sum) in sums {
            plan.put_slices(meta, &key(*payer), &counters::sum(None, *sum));
        }
        Ok::<_, Error>(())
    })?;
    Ok(())
}

/// Puts the payer in front of contents, for a backup.
pub fn prepend_payer(payer: Option<u64>, contents: &mut Vec<u8>) {
    if let Some(payer) = payer.or_else(|| contents.starts_with(&MARKER).then_some(NO_PAYER)) {
        contents.splice(..0, MARKER.into_iter().chain(payer.to_be_bytes()));
    }
}

/// Undoes [`prepend_payer`].
pub fn take_payer(contents: &mut Vec<u8>) -> Option<u64> {
    let payer = u64::from_be_bytes(*contents.strip_prefix(&MARKER)?.first_chunk()?);
    contents.drain(..MARKER.len() + 8);
    (payer != NO_PAYER).then_some(payer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_contents_come_back_with_their_payer() {
        for original in [Vec::new(), MARKER.into(), MARKER.repeat(3)] {
            for payer in [None, Some(0), Some(7)] {
                let mut contents = original.clone();
                prepend_payer(payer, &mut contents);
                assert_eq!((take_payer(&mut contents), &contents), (payer, &original));
            }
        }
    }
}
