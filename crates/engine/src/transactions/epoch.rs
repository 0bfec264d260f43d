//! The epoch of a database: its creation timestamp, at which its transaction ids start. It distinguishes a restored or
//! recreated database from its predecessor.
//!
//! A restored or recreated database gets a new epoch, so it never repeats an id of its predecessor. A change feed
//! position or page token of the predecessor is thus detected.

use bonsaidb_store::environment;
use bonsaidb_store::{Plan, Read, Sequence, TableId};

use crate::Result;
use crate::tables::{ABSENT, read_counter};

/// The row of the meta table with the epoch: 8 bytes, little-endian.
const KEY: &[u8] = b"epoch";

/// Gives a new database its epoch, in microseconds since 1970. Ids cannot catch up with the clock: a transaction takes longer than that.
pub fn begin(plan: &mut Plan<'_>, meta: TableId) {
    let since = environment::unix_time();
    let epoch = u64::try_from(since.as_micros()).unwrap_or_default();
    plan.put(meta, KEY.to_vec(), epoch.to_le_bytes().to_vec());
    plan.skip_sequence_to(Sequence::from(epoch));
}

/// Returns the epoch, or 0 if the row is lost. A damaged row counts as none, so that documents stay readable.
pub fn read(reader: &impl Read, meta: TableId) -> Result<u64> {
    if meta == ABSENT {
        return Ok(0);
    }
    read_counter(reader, meta, KEY)
}
