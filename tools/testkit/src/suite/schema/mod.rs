//! The schemas, collections and views of the conformance suite.

mod accounts;
mod album;
mod evolving;
mod failing;
mod folders;
mod issues;
mod keyed;
mod labels;
mod lines;
pub mod memos;
mod notes;
mod numbers;

use bonsaidb_core::schema::{Collection, Schema};
use serde::{Deserialize, Serialize};

pub use accounts::{Account, ByEmail, ByHolder};
pub use album::{Album, Caption, Photos};
pub use evolving::{
    BySize, ByTitle, Entry, Evolved, EvolvedEntry, Evolving, Titles, UniqueTitles, later,
};
pub use failing::{EagerlyTroubled, Failing, FailingEagerly, Healthy, Panicking, Troubled};
pub use folders::Folder;
pub use issues::Issue;
pub use keyed::{ByKey, Color, CompositeKey, Keyed, Keys, SampleKey, Shape, Version};
pub use labels::Label;
pub use lines::{ByWord, Line};
pub use memos::{ByTitle as MemosByTitle, Memo};
pub use notes::{ByRating, ByTag, Note, TagPositions, TagsEagerly, TextsByRating};
pub use numbers::{ByRemainder, Number, Remainders};

/// The schema of most behaviours.
#[derive(Debug, Schema)]
#[schema(
    name = "basic",
    authority = "suite",
    collections = [Note, Account, Line, Named, Memo, Troubled, EagerlyTroubled]
)]
pub struct Basic;

/// Another schema, with a collection that [`Basic`] lacks.
#[derive(Debug, Schema)]
#[schema(name = "other", authority = "suite", collections = [Number])]
pub struct Other;

/// A schema that no storage knows.
#[derive(Debug, Schema)]
#[schema(name = "unregistered", authority = "suite", collections = [Number])]
pub struct Unregistered;

/// A document with a generated id, and an index of two fields.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "readings", authority = "suite", id = uuid_v7)]
#[index(lower(station), desc(celsius))]
pub struct Reading {
    /// The first field of the index.
    pub station: String,
    /// The second one.
    pub celsius: f64,
}

/// A document whose id is part of its contents.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "named", authority = "suite")]
pub struct Named {
    /// The primary key.
    #[natural_id]
    pub name: String,
    /// Anything.
    pub size: u32,
}

impl Named {
    /// Returns a document called `name`.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            size: 0,
        }
    }
}
