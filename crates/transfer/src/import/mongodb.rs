//! The source of [MongoDB Extended JSON](https://www.mongodb.com/docs/manual/reference/mongodb-extended-json/).

use std::io::Read;

use super::json_lines::JsonLines;
use super::source::{Description, Row, Source};
use crate::{Cell, Result};

/// The output of `mongoexport`: canonical or relaxed, in lines or as one array. `_id` becomes the id.
///
/// | wrapper | value |
/// |---|---|
/// | `$uuid`, `$symbol`, `$code` | text |
/// | `$oid` | text, or 12 bytes |
/// | `$numberDecimal` | text, or a number |
/// | `$numberInt`, `$numberLong`, `$numberDouble` | a number |
/// | `$date` | RFC 3339 text, or a time type |
/// | `$binary` | bytes, or text if it is a UUID |
/// | `$regularExpression`, `$timestamp`, `$dbPointer` | the object inside of it |
/// | `$undefined` | `null` |
/// | `$minKey`, `$maxKey`, `$code` with `$scope`, an encrypted `$binary` | an error that names the field |
#[derive(Debug)]
pub struct ExtendedJson<R>(JsonLines<R>);

impl<R: Read> ExtendedJson<R> {
    /// Wraps an input, which needs no buffer. `name` identifies it when an import is resumed.
    pub fn new(name: impl Into<String>, input: R) -> Self {
        Self(JsonLines::new(name, input))
    }
}

impl<R: Read> Source for ExtendedJson<R> {
    fn describe(&self) -> Description {
        self.0.describe()
    }

    fn read(&mut self, push: &mut dyn FnMut(Row<'_>) -> Result<()>) -> Result<()> {
        self.0.read(&mut |row| {
            let [Cell::Json(line)] = row.cells else {
                return push(row);
            };
            push(Row {
                cells: &[Cell::ExtendedJson(line)],
                ..row
            })
        })
    }
}
