//! The full-text search of BonsaiDb: text analysis, the query syntax, and an inverted index of immutable segments.
//!
//! The crate reads and produces rows of bytes. It knows no schema, transaction or thread: `bonsaidb-engine` stores the rows, and
//! decides when to build and merge. It is internal, and has no stable API.

// Every function fails with `Error::Damaged` or `Error::Store`, and no caller is outside of this workspace.
#![allow(clippy::missing_errors_doc)]
// The pattern `..END` matches any document.
#![allow(non_contiguous_range_endpoints)]

mod audit;
mod bm25;
mod builder;
mod codec;
mod error;
mod merge;
mod merge_policy;
mod searcher;
mod segment;
mod term_key;
#[cfg(test)]
mod tests;
mod vocabulary;

pub mod text;

pub use audit::Sample;
pub use bm25::Statistics;
pub use builder::{DocumentText, SegmentBuilder};
pub use error::{Error, Result};
pub use merge::Merge;
pub use merge_policy::{choose_full_merge, choose_merge};
pub use searcher::{Collector, PartitionRange, Searcher};
pub use segment::{Deletions, FIELDS_MAX, Location, RowSink, Segment, SegmentInfo};
pub use text::{
    Analyzer, Excerpt, Highlighter, Phrase, Prefix, Syntax, Term, TextQuery, UnknownLanguage, Word,
};
