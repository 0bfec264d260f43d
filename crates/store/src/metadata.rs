//! The metadata rows of a database file: its format, name and WAL position.

use std::path::Path;

use crate::error::{Error, Result};
use crate::ids::{Progress, StreamId, TableId, WalTime};
use crate::write_set::Writes;

/// The format of a storage's folder, and the only one that is read. Raise it when any crate changes what it stores
/// there. Database files, WAL segments and the file with the storage's id all record it.
pub const FORMAT: u32 = 9;

/// Checks the format that a file or folder has recorded.
///
/// # Errors
///
/// [`Error::OtherFormat`], unless it is [`FORMAT`].
pub fn check_format(path: &Path, found: u32) -> Result<()> {
    if found == FORMAT {
        return Ok(());
    }
    Err(Error::OtherFormat {
        path: path.to_owned(),
        found,
        supported: FORMAT,
    })
}

/// Row of the meta table with the format: 4 bytes, big-endian.
pub(crate) const FORMAT_KEY: &[u8] = b"format";

/// Row of the meta table with the sequence of the last entry appended to a replicated table: 8
/// bytes, big-endian.
pub(crate) const SEQUENCE_KEY: &[u8] = b"applied";

/// Row of the meta table with the stream in the WAL, and the number and the index of the last record
/// of it in this file: 8 bytes each, big-endian.
pub(crate) const WAL_POSITION_KEY: &[u8] = b"log";

/// Row of the meta table with the name of the database.
pub(crate) const NAME_KEY: &[u8] = b"name";

/// Row of the node-local meta table with a stream, and the WAL segment and group when the file got it: 8
/// bytes each, big-endian. It is ignored once the file has another stream.
pub(crate) const CREATED_KEY: &[u8] = b"created";

/// Row of the node-local meta table with the number of bulk loads, which the WAL cannot repeat: 8 bytes, big-endian.
pub(crate) const IMPORTS_KEY: &[u8] = b"imports";
/// Row of the node-local meta table with the last WAL record that a checkpoint in steps or a repair has taken rows from: 8 bytes,
/// big-endian. The file is consistent only after a replay up to there.
pub(crate) const PARTIAL_KEY: &[u8] = b"partial";
/// Row of the node-local meta table with the index after which writes were accepted as lost: 8 bytes, big-endian.
pub(crate) const LOST_KEY: &[u8] = b"lost";
/// Row of the node-local meta table of a replicated database: the stream of its Raft log, 8 bytes big-endian, then the
/// initial hard state, which WAL records supersede.
pub(crate) const RAFT_LOG_KEY: &[u8] = b"entries";

/// Row of the meta table with the term of the last entry: 8 bytes, big-endian.
pub(crate) const TERM_KEY: &[u8] = b"term";

/// Row of the meta table with the membership: its entry's term and index, 8 bytes each, big-endian, then the caller's
/// encoding.
pub(crate) const MEMBERS_KEY: &[u8] = b"members";

/// Returns the rows of a file that begins a stream.
pub(crate) fn initial_rows(
    name: &str,
    stream: StreamId,
    progress: Progress,
    now: WalTime,
) -> Writes {
    let mut writes = progress_rows(stream, progress);
    writes.put(TableId::META, NAME_KEY, name.as_bytes());
    let created = [stream.0, now.segment, now.group]
        .map(u64::to_be_bytes)
        .concat();
    writes.put(TableId::NODE_META, CREATED_KEY, &created);
    writes
}

/// Returns the rows that record a file's format and WAL position.
pub(crate) fn progress_rows(stream: StreamId, progress: Progress) -> Writes {
    let mut writes = Writes::default();
    writes.put(TableId::META, FORMAT_KEY, &FORMAT.to_be_bytes());
    let position = [stream.0, progress.records, progress.index.as_u64()];
    writes.put(
        TableId::META,
        WAL_POSITION_KEY,
        &position.map(u64::to_be_bytes).concat(),
    );
    let sequence = progress.sequence.as_u64();
    writes.put(TableId::META, SEQUENCE_KEY, &sequence.to_be_bytes());
    writes
}

/// Returns the row that marks a file as partly ahead of its WAL position, up to a record.
pub(crate) fn partial_row(records: u64) -> Writes {
    let mut writes = Writes::default();
    writes.put(TableId::NODE_META, PARTIAL_KEY, &records.to_be_bytes());
    writes
}

/// Decodes a WAL position: the stream, and the number and index of the last checkpointed record.
pub(crate) fn decode_wal_position(position: &[u8]) -> Option<[u64; 3]> {
    let (numbers, []) = position.as_chunks::<8>() else {
        return None;
    };
    let position = <[[u8; 8]; 3]>::try_from(numbers).ok()?;
    Some(position.map(u64::from_be_bytes))
}
