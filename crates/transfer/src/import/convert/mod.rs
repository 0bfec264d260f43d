//! The conversion of rows to documents of a collection's type.
//!
//! Each source yields [inputs](input). A [plan] says what the type expects at each position, and the [writer] converts each value
//! to that. The type then reads the result by the one JSON deserializer that it is compiled for.

mod converter;
#[cfg(feature = "sqlite")]
pub(super) mod exported_row;
mod extended;
mod id;
mod input;
mod line;
mod list;
mod mapping;
mod metadata;
pub(super) mod names;
mod number;
mod plan;
mod row;
mod scalar;
mod table;
mod target;
mod time;
mod types;
mod writer;

use std::collections::BTreeSet;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::{Error, Result};

use self::converter::Converter;
pub(super) use self::mapping::Mapping;
use self::table::Table;
pub use self::time::Unit;
pub(super) use self::types::Types;
use super::batch::Batch;
use crate::Cell;
use crate::error::invalid;
use crate::report::record_some;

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
    pub warnings: BTreeSet<String>,
    pub omitted: BTreeSet<String>,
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
        let result = catch_unwind(AssertUnwindSafe(|| this.fill(types, mapping, batch)));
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

    fn fill(&mut self, types: Types<'_>, mapping: &Mapping, batch: &Batch) -> Result<()> {
        let mut converter = Converter::new(types, mapping, batch.bytes())?;
        let table = (!mapping.columns.is_empty())
            .then(|| Table::new(&mut converter))
            .transpose()?;
        if batch.numbers.len().saturating_mul(mapping.name_bytes()) > GROWTH_BYTES_MAX {
            return Err(Error::limit_exceeded("the batch is too large"));
        }
        let (mut all, mut cells) = (batch.cells(), Vec::new());
        for &number in &batch.numbers {
            cells.clear();
            cells.extend(all.by_ref().take(mapping.width()));
            let document = match (&table, &mut cells[..]) {
                (Some(table), cells) if cells.len() == mapping.width() => {
                    table.convert(&mut converter, cells)
                }
                (None, &mut [cell @ (Cell::Json(text) | Cell::ExtendedJson(text))]) => {
                    line::read(&mut converter, cell, text)
                }
                _ => Err(Error::invalid_request(
                    "the row does not have the cells of its source",
                )),
            }?;
            if let Some(name) = document
                .ignored
                .iter()
                .find(|path| mapping.strict_fields.contains(*path))
            {
                return Err(invalid(format_args!(
                    "the type has no field for the new column `{name}`: rename it or drop it"
                )));
            }
            record_some(&mut self.ignored, document.ignored);
            if types.has_expired(&document.contents) {
                converter
                    .warnings
                    .insert("some rows have expired already, and are deleted".to_owned());
            }
            let start = self.contents.len();
            self.contents.extend_from_slice(&document.contents);
            self.documents.push(Document {
                number,
                id: document.id,
                contents: start..self.contents.len(),
            });
        }
        if !self.documents.is_empty() {
            self.warnings = converter.warnings;
            self.warnings.extend(types.warning_of_steps());
        }
        self.omitted = converter.omitted;
        Ok(())
    }
}
