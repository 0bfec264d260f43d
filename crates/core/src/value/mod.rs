//! Values and their encodings: keys, names, the ids and revisions of documents, index entries, Pot and JSON.

pub mod document;
pub mod duplicate;
pub(crate) mod ignored;
#[cfg(feature = "json")]
pub mod json;
pub mod key;
pub(crate) mod mapping;
pub(crate) mod names;
pub mod serialization;
pub mod time_text;
pub mod types;
pub(crate) mod unordered_hash;
pub(crate) mod untyped_key;

pub use bonsaidb_pot::is_marked;
pub use key::descending::append_sort_key;
pub use key::prefix::prefix_end;
