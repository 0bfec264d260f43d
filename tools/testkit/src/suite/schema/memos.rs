//! A test collection for migrations: its third version, and the types of its two earlier ones.

use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use serde::{Deserialize, Serialize};

/// Version 1 of a memo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "memos", authority = "suite")]
pub struct First(pub String);

/// Version 2 of a memo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "memos", authority = "suite", previous = [First])]
pub struct Second {
    /// The content of version 1.
    pub text: String,
    /// The read count.
    pub reads: u32,
}

/// The current version of a memo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(
    name = "memos",
    authority = "suite",
    previous = [First, Second],
    views = [ByTitle]
)]
pub struct Memo {
    /// The text, in upper case if an earlier program wrote it.
    pub title: String,
    /// The read count.
    pub reads: u32,
}

/// A future version of a memo.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "memos", authority = "suite", previous = [_, _, Memo])]
pub struct Later(pub u8);

impl Memo {
    /// Returns a memo.
    pub fn new(title: &str, reads: u32) -> Self {
        let title = title.to_owned();
        Self { title, reads }
    }
}

impl From<First> for Second {
    fn from(memo: First) -> Self {
        Self {
            text: memo.0,
            reads: 0,
        }
    }
}

impl From<Second> for Memo {
    fn from(memo: Second) -> Self {
        Self::new(&memo.text.to_uppercase(), memo.reads)
    }
}

impl From<Memo> for Later {
    fn from(_: Memo) -> Self {
        Self(0)
    }
}

/// Memos by title, with the sum of their reads.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Memo, key = String, value = u32, name = "by-title")]
pub struct ByTitle;

impl CollectionMapReduce for ByTitle {
    fn map<'doc>(&self, document: CollectionDocument<Memo>) -> ViewMapResult<'doc, Self> {
        let Memo { title, reads } = document.contents;
        document.header.emit_key_and_value(title, reads)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}
