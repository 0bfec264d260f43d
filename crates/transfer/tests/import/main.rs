//! Tests of the import pipeline and of CSV input.

mod columns;
mod conversion;
mod csv_syntax;
mod resume;
mod server_limits;
mod support;
mod times;
