//! [`Batch`]: the rows of one transaction in a compact form, which is hashed for checkpoints and sent to servers.

use bonsaidb_core::arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_128;

use super::source::{Column, Row};
use crate::Cell;

/// The limits of one transaction.
pub(super) const BATCH_ROWS: usize = 1_000;
pub(super) const BATCH_BYTES: usize = 2 << 20;
/// The number of rows after which an import is a bulk load, with larger batches and pipelined commits.
pub(super) const BULK_ROWS_MIN: u64 = 20_000;
pub(super) const BULK_BATCH_ROWS: usize = 4_000;

/// Consecutive rows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Batch {
    /// The number of each row, for errors.
    pub numbers: Vec<u64>,
    /// For each cell: its kind in 1 byte, its value or length in 8 little-endian bytes, and the bytes of a blob.
    cells: Bytes,
    /// The text of all cells.
    text: String,
}

impl Batch {
    pub fn push(&mut self, row: Row<'_>) {
        self.numbers.push(row.number);
        for cell in row.cells {
            let mut append = |text: &str| {
                self.text.push_str(text);
                text.len() as u64
            };
            let (kind, number) = match *cell {
                Cell::Missing => (0, 0),
                Cell::Null => (1, 0),
                Cell::Integer(number) => (2, number.cast_unsigned()),
                Cell::Real(number) => (3, number.to_bits()),
                Cell::Blob(bytes) => (4, bytes.len() as u64),
                Cell::Text(text) => (5, append(text)),
                Cell::Json(text) => (6, append(text)),
                Cell::Untyped(text) => (7, append(text)),
                Cell::ExtendedJson(text) => (8, append(text)),
            };
            self.cells.0.push(kind);
            self.cells.0.extend_from_slice(&number.to_le_bytes());
            if let Cell::Blob(bytes) = cell {
                self.cells.0.extend_from_slice(bytes);
            }
        }
    }

    pub fn bytes(&self) -> usize {
        self.cells.len() + self.text.len()
    }

    /// Returns the cells of all rows. They end early if a client has sent a malformed batch.
    pub fn cells(&self) -> impl Iterator<Item = Cell<'_>> {
        let (mut cells, mut text) = (&self.cells[..], &*self.text);
        std::iter::from_fn(move || {
            let kind = *cells.split_off_first()?;
            let number = u64::from_le_bytes(cells.split_off(..8)?.try_into().ok()?);
            let mut take_text = || {
                let taken;
                (taken, text) = text.split_at_checked(number.try_into().ok()?)?;
                Some(taken)
            };
            Some(match kind {
                0 => Cell::Missing,
                1 => Cell::Null,
                2 => Cell::Integer(number.cast_signed()),
                3 => Cell::Real(f64::from_bits(number)),
                4 => Cell::Blob(cells.split_off(..usize::try_from(number).ok()?)?),
                5 => Cell::Text(take_text()?),
                6 => Cell::Json(take_text()?),
                7 => Cell::Untyped(take_text()?),
                8 => Cell::ExtendedJson(take_text()?),
                _ => return None,
            })
        })
    }
}

/// A running hash of the column names and all cells. It does not depend on where batches end.
pub(super) struct Fingerprint {
    cells: XxHash3_128,
    text: XxHash3_128,
}

impl Fingerprint {
    pub fn new(columns: &[Column]) -> Self {
        let (mut cells, mut text) = (XxHash3_128::new(), XxHash3_128::with_seed(1));
        for Column { name, .. } in columns {
            cells.write(&(name.len() as u64).to_le_bytes());
            text.write(name.as_bytes());
        }
        Self { cells, text }
    }

    /// Adds a batch, and returns the hash so far.
    pub fn add(&mut self, batch: &Batch) -> u128 {
        self.cells.write(&batch.cells);
        self.text.write(batch.text.as_bytes());
        self.cells.finish_128() ^ self.text.finish_128()
    }
}
