//! Segments: immutable inverted indexes of some documents each, as rows. `docs/internals/format.md` has the bytes.
//!
//! 1. Documents are numbered from 0. Those of a *partition*, which is one value of `within`, are consecutive.
//! 2. Each partition has its own terms and postings, so a search reads nothing of the others.
//! 3. Unreadable documents come first, in a partition without terms.
//! 4. An id occurs once in a segment, and is deleted in all segments but one.

mod block;
mod deletions;
mod dictionary;
mod documents;
mod pages;
mod postings;
mod reader;
mod rows;
mod writer;

pub use block::{FIELDS_MAX, POSITION_BITS, POSITIONS_MAX, field_of};
pub use deletions::Deletions;
pub use dictionary::DictionaryCursor;
pub use documents::{Lengths, Partition};
pub use postings::{END, Postings, Steps};
pub use reader::{Segment, SegmentInfo, SegmentReader};
pub use rows::{Location, RowKind, RowSink};
pub use writer::SegmentWriter;
