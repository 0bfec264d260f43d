//! Values and their encodings: keys, names, the ids and revisions of documents, index entries, Pot and JSON.

#[cfg(feature = "json")]
pub mod json;
pub mod key;
pub(crate) mod mapping;
pub(crate) mod names;
pub mod record;
pub mod serialization;
mod untyped_key;
