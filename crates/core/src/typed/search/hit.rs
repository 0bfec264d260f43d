//! The typed results of a search: hits, and pages of them.

use std::fmt::{self, Debug};

use serde::{Serialize, Serializer};

use super::Snippet;
use crate::request::page::{Page, PageCursor, PositionedItem};
use crate::typed::document::CollectionDocument;
use crate::typed::find::serialization::ReadablePage;
use crate::typed::schema::SerializedCollection;
use crate::{Error, Result};

/// A document that matches a search. It serializes as a hit of the HTTP API: the document, with `score` and any `snippets`.
#[non_exhaustive]
pub struct Hit<C: SerializedCollection> {
    /// The document.
    pub document: CollectionDocument<C>,
    /// The BM25 score. A greater one is a better match. Scores of different searches are not comparable.
    pub score: f32,
    /// One for each searched field, in the order of their declaration, if the search [asks for them](super::Search::snippets).
    pub snippets: Vec<Snippet>,
    /// Whether the end of the text was [ignored](SearchPage::is_truncated), so that the document may not match all of it.
    pub is_truncated: bool,
}

/// One page of the hits of a search. It serializes as a [`ResultPage`](crate::find::ResultPage) does in JSON, with the flags
/// `truncated` and `snapshot_lost` if they are set.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchPage<T> {
    /// The hits.
    pub items: Vec<T>,
    /// The token of the next page, or `None` on the last one. It is safe in a URL. It reveals the sort keys and the id of the last
    /// hit, and how many of the searched documents have each word.
    pub next: Option<String>,
    /// Whether the end of the text was ignored: beyond 64 words, 8 prefixes or 4 KiB.
    pub is_truncated: bool,
    /// Whether the snapshot of the first page is gone. A document that has changed since then may be repeated or missed.
    pub is_snapshot_lost: bool,
}

impl<C: SerializedCollection> Hit<C> {
    /// Returns the snippet of a field, by its name in `#[search(..)]`.
    pub fn snippet(&self, field: &str) -> Option<&Snippet> {
        self.snippets.iter().find(|snippet| snippet.field == field)
    }

    /// Takes the next hit.
    pub(super) fn take(page: &mut PageCursor) -> PositionedItem<Self> {
        let (start, is_truncated) = (page.consumed, page.is_truncated);
        let (key, document) =
            page.document(|header, contents| CollectionDocument::decode(header, &contents))?;
        let last = (page.consumed - start).checked_sub(1);
        let details = last.and_then(|last| page.hits.nth(last));
        let hit = document.and_then(|document| {
            let details = details.ok_or_else(|| Error::protocol("a hit has no score"))?;
            Ok(Self {
                document,
                score: details.score,
                snippets: details.snippets,
                is_truncated,
            })
        });
        Some((key, hit))
    }
}

impl<C: SerializedCollection> SearchPage<Hit<C>> {
    pub(super) fn decode(page: Page, next: Option<String>, skips_unreadable: bool) -> Result<Self> {
        let results = page.search.as_deref();
        Ok(Self {
            next,
            is_truncated: results.is_some_and(|results| results.is_truncated),
            is_snapshot_lost: results.is_some_and(|results| results.is_snapshot_lost),
            items: PageCursor::new(page, skips_unreadable).collect(Hit::take, usize::MAX)?,
        })
    }
}

#[derive(Serialize)]
struct ReadableHit<Document, Excerpt> {
    #[serde(flatten)]
    document: Document,
    score: f32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    snippets: Vec<Excerpt>,
}

impl<C: SerializedCollection> Serialize for Hit<C>
where
    CollectionDocument<C>: Serialize,
{
    fn serialize<S: Serializer>(&self, to: S) -> std::result::Result<S::Ok, S::Error> {
        let hit = ReadableHit {
            document: &self.document,
            score: self.score,
            snippets: self.snippets.iter().map(Snippet::portable).collect(),
        };
        hit.serialize(to)
    }
}

#[derive(Serialize)]
struct FlaggedPage<Items> {
    #[serde(flatten)]
    page: ReadablePage<Items>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    truncated: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    snapshot_lost: bool,
}

impl<T: Serialize> Serialize for SearchPage<T> {
    fn serialize<S: Serializer>(&self, to: S) -> std::result::Result<S::Ok, S::Error> {
        let page = FlaggedPage {
            page: ReadablePage::new(&self.items, self.next.as_deref()),
            truncated: self.is_truncated,
            snapshot_lost: self.is_snapshot_lost,
        };
        page.serialize(to)
    }
}

impl<C: SerializedCollection> Clone for Hit<C>
where
    CollectionDocument<C>: Clone,
{
    fn clone(&self) -> Self {
        Self {
            document: self.document.clone(),
            score: self.score,
            snippets: self.snippets.clone(),
            is_truncated: self.is_truncated,
        }
    }
}

impl<C: SerializedCollection> PartialEq for Hit<C>
where
    CollectionDocument<C>: PartialEq,
{
    fn eq(&self, other: &Self) -> bool {
        self.document == other.document
            && self.score == other.score
            && self.snippets == other.snippets
    }
}

impl<C: SerializedCollection> Debug for Hit<C>
where
    CollectionDocument<C>: Debug,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hit")
            .field("document", &self.document)
            .field("score", &self.score)
            .field("snippets", &self.snippets)
            .field("is_truncated", &self.is_truncated)
            .finish()
    }
}
