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
/// The row with the random key for the page tokens of this epoch: 16 bytes.
const SECRET_KEY: &[u8] = b"epoch-secret";

/// Gives a new database its epoch, in microseconds since 1970. Ids cannot catch up with the clock: a transaction takes longer than that.
pub fn begin(plan: &mut Plan<'_>, meta: TableId) -> Result<()> {
    let since = environment::unix_time();
    let epoch = u64::try_from(since.as_micros()).unwrap_or_default();
    plan.put(meta, KEY.to_vec(), epoch.to_le_bytes().to_vec());
    plan.put(meta, SECRET_KEY.to_vec(), new_secret()?.to_vec());
    plan.skip_sequence_to(Sequence::from(epoch));
    Ok(())
}

/// Returns the epoch, or 0 if the row is lost.
pub fn read(reader: &impl Read, meta: TableId) -> Result<u64> {
    if meta == ABSENT {
        return Ok(0);
    }
    read_counter(reader, meta, KEY)
}

/// Returns the key for page tokens. If its row is lost, the key is a new one, and earlier tokens expire.
#[cfg(feature = "access")]
pub(super) fn secret(reader: &impl Read, meta: TableId) -> Result<[u8; 16]> {
    if meta == ABSENT {
        return new_secret();
    }
    crate::tables::read_array(reader, meta, SECRET_KEY)?.map_or_else(new_secret, Ok)
}

fn new_secret() -> Result<[u8; 16]> {
    if let Some(simulator) = environment::simulator() {
        return Ok(u128::from(simulator.random()).to_le_bytes());
    }
    let mut secret = [0; 16];
    getrandom::fill(&mut secret).map_err(std::io::Error::other)?;
    Ok(secret)
}
