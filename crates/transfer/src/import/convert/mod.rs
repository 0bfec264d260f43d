//! The conversion of rows to documents of a collection's type.
//!
//! A type is known only by its `Deserialize`. A row is therefore written as JSON and offered to it. If it refuses a cell, that cell is
//! offered in its next [form]. Each column remembers its form, so most rows take one attempt.

#[cfg(feature = "sqlite")]
pub(super) mod exported_row;
mod fields;
mod form;
mod line;
mod nested;
mod search;
mod table;
mod time;
mod types;

use std::collections::BTreeSet;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::{Error, Result};

pub(super) use self::fields::Mapping;
use self::table::Table;
use self::types::Codec;
pub(super) use self::types::Types;
use super::batch::Batch;
use crate::Cell;
use crate::error::invalid;
use crate::report::record_ignored;

/// The most bytes that the column names of a table may add to a batch.
const GROWTH_BYTES_MAX: usize = 64 << 20;

/// A converted row.
pub(super) struct Document {
    pub number: u64,
    pub id: Option<DocumentId>,
    /// The position in [`Converted::contents`].
    pub contents: Range<usize>,
}

/// The documents of a batch.
#[derive(Default)]
pub(super) struct Converted {
    pub documents: Vec<Document>,
    /// The contents of all documents. Separate buffers would be slow to free on the committing thread.
    pub contents: Vec<u8>,
    pub ignored: BTreeSet<String>,
    /// The number and the error of the row at which the conversion has stopped.
    pub bad_row: Option<(u64, Error)>,
}

impl Converted {
    pub fn new(types: Types<'_>, mapping: &Mapping, batch: &Batch) -> Self {
        let mut this = Self {
            documents: Vec::with_capacity(batch.numbers.len()),
            contents: Vec::with_capacity(batch.bytes()),
            ..Self::default()
        };
        let codec = Codec::new(types, batch.bytes());
        let result = catch_unwind(AssertUnwindSafe(|| this.fill(&codec, mapping, batch)));
        let result = result.unwrap_or_else(|_| {
            Err(Error::UserCode(
                "the type's `Deserialize` or `Serialize` has panicked".to_owned(),
            ))
        });
        this.bad_row = batch
            .numbers
            .get(this.documents.len())
            .copied()
            .zip(result.err());
        this
    }

    fn fill(&mut self, codec: &Codec<'_>, mapping: &Mapping, batch: &Batch) -> Result<()> {
        let mut table = (!mapping.columns.is_empty())
            .then(|| Table::new(codec, mapping))
            .transpose()?;
        if batch.numbers.len().saturating_mul(mapping.name_bytes()) > GROWTH_BYTES_MAX {
            return Err(Error::limit_exceeded("the batch is too large"));
        }
        let (mut all, mut cells) = (batch.cells(), Vec::new());
        for &number in &batch.numbers {
            cells.clear();
            cells.extend(all.by_ref().take(mapping.width()));
            let document = match (&mut table, &cells[..]) {
                (Some(table), cells) if cells.len() == mapping.width() => table.convert(cells),
                (None, [Cell::Json(text)]) => line::read(
                    codec.types,
                    &|json| codec.read(json),
                    text,
                    mapping.renumbers,
                ),
                (None, [Cell::Untyped(text)]) => line::read(
                    codec.types,
                    &|json| nested::read(codec, json),
                    text,
                    mapping.renumbers,
                ),
                _ => Err(Error::invalid_request(
                    "the row does not have the cells of its source",
                )),
            };
            codec.check_budget()?;
            let document = document?;
            if let Some(name) = document
                .ignored
                .iter()
                .find(|path| mapping.strict_fields.contains(*path))
            {
                return Err(invalid(format_args!(
                    "the type has no field for the new column `{name}`: rename it or drop it"
                )));
            }
            record_ignored(&mut self.ignored, document.ignored);
            let start = self.contents.len();
            self.contents.extend_from_slice(&document.contents);
            self.documents.push(Document {
                number,
                id: document.id,
                contents: start..self.contents.len(),
            });
        }
        Ok(())
    }
}
