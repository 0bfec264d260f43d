//! Tests of the import pipeline and of CSV input.

mod ambiguity;
mod bulk_load;
mod columns;
mod conversion;
mod csv_syntax;
mod dialects;
mod hidden_types;
mod releases;
mod resume;
mod server_limits;
mod support;
mod times;
