//! Tests of the import pipeline and of CSV input.

mod ambiguity;
mod columns;
mod conversion;
mod csv_syntax;
mod hidden_types;
mod resume;
mod server_limits;
mod support;
mod times;
