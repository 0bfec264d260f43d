//! The part of a query, and of its pages, that belongs to a full-text search.

use serde::{Deserialize, Serialize};

use super::Snippet;
use crate::expr::syntax::limits;

/// The text that a [`Query`](super::Query) searches for.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SearchQuery {
    /// The text, in the [search syntax](crate::search#syntax). Every text is valid.
    pub text: String,
    /// Whether an unfinished last word is a prefix.
    pub as_you_type: bool,
    /// Whether `-` before a word or a phrase excludes it.
    pub has_exclusions: bool,
    /// The greatest number of words in a snippet, or 0 for no snippets.
    pub snippet_words: u16,
    /// Whether the query reads one of several pages. The first pins its snapshot if it reaches its limit, and later ones read
    /// the snapshot of their [token](crate::request::page::Token). Any other search reads the newest state.
    pub is_paged: bool,
    /// The outcome of the first phase of a search of several shards. That in a token takes precedence.
    #[doc(hidden)]
    pub context: Option<SearchContext>,
}

impl SearchQuery {
    /// Returns the search for `text`, without snippets.
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            ..Self::default()
        }
    }
}

/// The scores and snippets of the documents in a [`Page`](crate::request::page::Page).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SearchResults {
    /// One for each document of the page.
    pub hits: Vec<HitDetails>,
    /// Whether the end of the text was ignored, because it exceeds a limit.
    pub is_truncated: bool,
    /// Whether the query has a token, but has not read the snapshot of the first page.
    pub is_snapshot_lost: bool,
    /// The part of the search that a [token](crate::request::page::Token) passes on.
    pub context: SearchContext,
}

/// The state that all pages and all shards of a search share.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SearchContext {
    /// The random id of the pinned snapshot, or 0 if there is none.
    pub pin: u64,
    /// The statistics from which the scores are computed.
    pub statistics: SearchStatistics,
}

/// The counts over all searched documents that BM25 needs. Those of shards add up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SearchStatistics {
    /// The number of documents.
    pub documents: u64,
    /// The number of their words.
    pub words: u64,
    /// For each term of the search, the number of documents that it matches.
    #[serde(deserialize_with = "limits::list")]
    pub frequencies: Vec<u64>,
}

/// The score and the snippets of one document.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HitDetails {
    /// The BM25 score. A greater one is a better match.
    pub score: f32,
    /// One for each searched field, in the order of their declaration. Empty unless the query asks for snippets.
    pub snippets: Vec<Snippet>,
}

impl HitDetails {
    /// Returns the approximate size in memory.
    #[inline]
    pub fn bytes(&self) -> usize {
        let snippets = self.snippets.iter().map(|one| {
            size_of_val(one) + one.field.len() + one.text.len() + size_of_val(&*one.matches)
        });
        size_of::<Self>() + snippets.sum::<usize>()
    }
}
