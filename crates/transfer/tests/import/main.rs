//! Tests of the import pipeline and of CSV input.

mod columns;
mod conversion;
mod csv_syntax;
mod resume;
mod support;
mod times;
