//! Full-text search: the documents that have some words, best first, with snippets.
//!
//! With the feature `search`, the attribute `#[search(..)]` gives a collection an inverted index, and `Searchable::search` returns
//! the builder of a query. The guide `docs/guide/search.md` in the repository has the details.
//!
//! ```
//! # use bonsaidb_core::{connection::Connection, schema::Collection};
//! # use serde::{Deserialize, Serialize};
//! use bonsaidb_core::search::Searchable;
//!
//! #[derive(Serialize, Deserialize, Collection)]
//! #[collection(name = "issues")]
//! #[search(title ^ 3, body, language = english)]
//! struct Issue {
//!     title: String,
//!     body: String,
//!     is_open: bool,
//! }
//!
//! # fn show(db: impl Connection) -> bonsaidb_core::Result<()> {
//! let open = Issue::search(&db, "saving crash*").filter(|i| i.is_open.eq(true));
//! for hit in open.limit(10).hits()? {
//!     println!("{:.1} {}", hit.score, hit.document.contents.title);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Syntax
//!
//! | text | finds documents with |
//! |---|---|
//! | `save report` | both words, in any fields |
//! | `"save a report"` | these words in a row |
//! | `rep*`, `"save a rep"*` | a word that begins so |
//! | `save report OR chart` | the first word, and one of the others |
//! | `save -report`, `save -"a report"` | the first word, and without the rest, if the search is `with_exclusions` |
//! | `title:save`, `title:"a report"` | the word or phrase in that field |
//!
//! Everything else is punctuation, so every text is valid. A text without a word to find has no hits.
//! Any other finds itself, so `title:save` also finds "title" before "save" in any field.
//!
//! # Details of the syntax
//!
//! Beyond 64 words, 8 prefixes or 4 KiB the rest of the text is ignored. Other spellings of a word count too. For a count, ask
//! the search: `is_truncated()`. With `as_you_type`, an unfinished Korean syllable matches too.
//!
//! # Without the derive
//!
//! A hand-written `Collection` derives `Fields`, implements `HasSearchIndex`, and calls `define_search` in `define_views`, with
//! a value such as `SearchDeclaration::default().field("text", root::<Self>().text, 100)`. The weight is in percent. The index
//! reads the stored fields, without serde's defaults and aliases.

#[cfg(feature = "search")]
mod builder;
#[cfg(feature = "search")]
mod declaration;
#[cfg(feature = "search")]
mod hit;

#[cfg(all(feature = "search", feature = "async"))]
pub use self::builder::AsyncSearch;
#[cfg(feature = "search")]
pub use self::{
    builder::{Search, Searchable},
    declaration::{HasSearchIndex, PartitionKey, SearchDeclaration, SearchText},
    hit::{Hit, SearchPage},
};
pub use crate::request::query::Snippet;
