//! The interface of the compared systems.

mod bonsai;
pub mod fts5;
pub mod tantivy;

use std::path::Path;

use crate::Result;
use crate::corpus::Entry;
use crate::query::Query;

pub const TOP: usize = 10;
/// The documents of one transaction.
pub const BATCH: usize = 1_000;

#[derive(Clone, Copy, PartialEq)]
pub enum System {
    Bonsai,
    Fts5,
    Tantivy,
    /// Title and body in one field, without weights: the fastest form of tantivy.
    TantivyFlat,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Layout {
    Unindexed,
    Whole,
    Teams,
}

impl System {
    pub const ALL: [Self; 4] = [Self::Bonsai, Self::Fts5, Self::Tantivy, Self::TantivyFlat];

    pub fn name(self) -> &'static str {
        ["BonsaiDb", "FTS5", "tantivy", "tantivy-flat"][self as usize]
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|system| system.name().eq_ignore_ascii_case(name))
    }

    pub fn is_database(self) -> bool {
        matches!(self, Self::Bonsai | Self::Fts5)
    }

    pub fn open(self, folder: &Path, layout: Layout) -> Result<Box<dyn Engine>> {
        match self {
            Self::Bonsai => bonsai::open(folder, layout),
            Self::Fts5 => fts5::open(folder, layout),
            Self::Tantivy | Self::TantivyFlat => {
                tantivy::open(folder, layout, self == Self::TantivyFlat)
            }
        }
    }
}

pub struct Hit {
    pub entry: Entry,
    pub score: f64,
}

pub trait Engine {
    /// Inserts documents in one durable transaction.
    fn insert(&mut self, entries: &[Entry]) -> Result;

    /// Replaces documents in one durable transaction.
    fn update(&mut self, entries: &[Entry]) -> Result;

    /// Indexes the corpus, unless the first search does. A database has stored the documents before.
    fn build(&mut self, _corpus: &Path) -> Result {
        Ok(())
    }

    /// Merges the index into one segment, if the system has a command for that.
    fn optimize(&mut self) -> Result {
        Ok(())
    }

    /// Removes the free pages of the file, if it has pages.
    fn compact(&mut self) -> Result {
        Ok(())
    }

    /// Returns the best ten documents.
    fn search(&self, query: &Query) -> Result<Vec<Hit>>;

    fn count(&self, query: &Query) -> Result<u64>;

    fn close(self: Box<Self>) -> Result;
}
