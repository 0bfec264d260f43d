//! Overflow storage for large values: long documents and idempotency records are split into pieces, each in its own
//! row.
//!
//! Id ‖ piece number, 4 bytes big-endian -> the piece. A B-tree leaf is read as a whole, so a large inline document
//! would slow down the reads of its neighbours.

use std::borrow::Cow;

use bonsaidb_collections::IteratorExt;
use bonsaidb_store::{self as store, Plan, Read, TableId, VALUE_BYTES_MAX};

use super::packing::{PLAIN, Packing, damaged};
use crate::Result;

/// Longer contents go to overflow rows.
pub(crate) const INLINE_BYTES_MAX: usize = 32_000;

/// The length of a piece, with which a row takes 16 pages of the file unless the id is long.
pub(super) const PIECE_BYTES: usize = 65_000;

/// The most pieces for which memory is allocated before checking that they exist.
const UNCHECKED_PIECES: usize = 16;

fn key(id: &[u8], piece: usize) -> Vec<u8> {
    #[allow(clippy::cast_possible_truncation)] // bounded by the size of a transaction
    let number = (piece as u32).to_be_bytes();
    [id, &number].concat()
}

/// Returns the number of pieces for contents of this length.
pub const fn piece_count(length: usize) -> usize {
    length.div_ceil(PIECE_BYTES)
}

/// Splits contents into uncompressed pieces.
pub(crate) fn split(contents: &[u8]) -> Vec<Vec<u8>> {
    contents
        .chunks(PIECE_BYTES)
        .map(<[u8]>::to_vec)
        .collect_vec()
}

/// Encodes contents as pieces, and returns the union of their encoding bits.
///
/// Unless that is [`PLAIN`], each piece starts with its own encoding byte, because some may not compress.
pub(crate) fn encode(packing: &Packing, contents: &[u8]) -> (u8, Vec<Vec<u8>>) {
    let pieces = contents.chunks(PIECE_BYTES);
    let pieces = pieces.map(|piece| packing.encode(piece));
    let pieces = pieces.collect_vec();
    let encodings = pieces.iter().fold(PLAIN, |all, (one, _)| all | one);
    let stored = |(encoding, piece): (u8, Cow<'_, [u8]>)| match encodings {
        PLAIN => piece.into_owned(),
        _ => [&[encoding], &*piece].concat(),
    };
    (encodings, pieces.into_iter().map(stored).collect_vec())
}

/// Replaces overflow contents of length `before`, which is 0 if there were none.
pub(crate) fn replace(
    plan: &mut Plan<'_>,
    table: TableId,
    id: &[u8],
    before: usize,
    pieces: Vec<Vec<u8>>,
) {
    for left_over in pieces.len()..piece_count(before) {
        plan.delete(table, key(id, left_over));
    }
    for (number, piece) in pieces.into_iter().enumerate() {
        plan.put(table, key(id, number), piece);
    }
}

/// Whether all pieces of contents of a known length exist and are readable.
pub(crate) fn is_intact(
    reader: &(impl Read + ?Sized),
    table: TableId,
    id: &[u8],
    length: usize,
) -> Result<bool> {
    for number in 0..piece_count(length) {
        if !matches!(find(reader, table, id, number)?, Piece::Intact) {
            return Ok(false);
        }
    }
    Ok(true)
}

enum Piece {
    Intact,
    Damaged,
    Missing,
}

fn find(reader: &(impl Read + ?Sized), table: TableId, id: &[u8], number: usize) -> Result<Piece> {
    match reader.visit_value(table, &key(id, number), &mut |_| ()) {
        Ok(true) => Ok(Piece::Intact),
        Ok(false) => Ok(Piece::Missing),
        Err(store::Error::Corrupted { .. }) => Ok(Piece::Damaged),
        Err(error) => Err(error.into()),
    }
}

/// Reads contents that [`encode`] has split.
pub(crate) fn read(
    reader: &(impl Read + ?Sized),
    table: TableId,
    id: &[u8],
    encodings: u8,
    length: usize,
) -> Result<Vec<u8>> {
    let count = piece_count(length);
    // A damaged length must not cause a huge allocation.
    if length > VALUE_BYTES_MAX
        || count > UNCHECKED_PIECES && matches!(find(reader, table, id, count - 1)?, Piece::Missing)
    {
        return Err(damaged(id));
    }
    let mut contents = Vec::with_capacity(length);
    for number in 0..count {
        let mut decoded = None;
        let read = reader.visit_value(table, &key(id, number), &mut |mut piece| {
            let length = PIECE_BYTES.min(length - number * PIECE_BYTES);
            let encoding = match encodings {
                PLAIN => Some(PLAIN),
                _ => piece.split_off_first().copied(),
            };
            decoded = encoding
                .map(|encoding| Packing::decode(encoding, piece, length, id, &mut contents));
        });
        // A piece usually has a page of its own, so the document can still be overwritten or deleted.
        if !matches!(read, Err(store::Error::Corrupted { .. })) {
            read?;
        }
        decoded.ok_or_else(|| damaged(id))??;
    }
    Ok(contents)
}
