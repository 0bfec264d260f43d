//! The iterator over one fetched batch of a streaming query's results, which tracks the position for the pagination
//! token. Items are decoded lazily, so an unreadable or damaged one is a single error, and the stream continues.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::fmt::Debug;

use super::token::{Source, Token};
use super::{DamagedDocument, FlatDocuments, Page, Position, SnapshotId};
use crate::Result;
use crate::request::query::{SearchContext, SortKeys};
use crate::value::mapping::Serialized;
use crate::value::record::{Header, OwnedDocument};

/// Removes and decodes the next item of a page.
pub(crate) type NextItem<T> = fn(&mut PageCursor) -> PositionedItem<T>;

/// An item and its position, or `None` at the end of the page.
pub(crate) type PositionedItem<T> = Option<(Token, Result<T>)>;

/// The unread part of a page.
#[derive(Debug, Default)]
pub(crate) struct PageCursor {
    pub mappings: VecDeque<Serialized>,
    pub documents: VecDeque<OwnedDocument>,
    /// One for each document of a search.
    #[cfg(feature = "search")]
    pub hits: std::vec::IntoIter<crate::request::query::HitDetails>,
    #[cfg(feature = "search")]
    pub is_truncated: bool,
    flat: FlatDocuments,
    damaged: VecDeque<DamagedDocument>,
    /// The number of documents consumed.
    consumed: usize,
}

impl PageCursor {
    /// Takes the next document, or the damaged one in its place.
    #[inline]
    pub fn document<T>(
        &mut self,
        decode: impl FnOnce(&Header, Cow<'_, [u8]>) -> Result<T>,
    ) -> PositionedItem<T> {
        let owned =
            |document: OwnedDocument| (document.header, Cow::Owned(document.contents.into_vec()));
        if self
            .damaged
            .front()
            .is_none_or(|damaged| damaged.after > self.consumed)
            && let Some((header, contents)) = self
                .flat
                .pop()
                .map(|(header, contents)| (header, Cow::Borrowed(contents)))
                .or_else(|| self.documents.pop_front().map(owned))
        {
            self.consumed += 1;
            let decoded = decode(&header, contents);
            return Some((Token::Document(header.id), decoded));
        }
        self.damaged
            .pop_front()
            .map(|damaged| (Token::Document(damaged.id), Err(damaged.error)))
    }

    /// Takes the next mapping whose document exists, with the document's index, or its error if it is damaged.
    pub fn mapping_with_document(&mut self) -> Option<(Serialized, Result<usize>)> {
        loop {
            let mapping = self.mappings.pop_front()?;
            let id = &mapping.source.id;
            let documents = &self.documents;
            if let Ok(number) = documents.binary_search_by(|document| document.header.id.cmp(id)) {
                return Some((mapping, Ok(number)));
            }
            if let Some(damaged) = self.damaged.iter().find(|damaged| damaged.id == *id) {
                return Some((mapping, Err(damaged.error.clone())));
            }
        }
    }
}

/// The items of consecutive pages.
pub(crate) struct Items<T> {
    cursor: PageCursor,
    take: NextItem<T>,
    /// The initial token, valid until the first item is consumed.
    start_token: String,
    last: Option<Token>,
    /// The sort keys of the last page with rows of a query by filter, and the number of these rows consumed.
    rows: (SortKeys, usize),
    /// Whether unreadable items are omitted.
    pub skips_unreadable: bool,
    source: Source,
    search: Option<SearchContext>,
    snapshot: SnapshotId,
}

impl<T> Items<T> {
    /// For a view, `after` is the decoded position of the token `start_token`.
    pub fn new(
        take: NextItem<T>,
        start_token: String,
        after: Option<Position>,
        (source, snapshot): (Source, SnapshotId),
    ) -> Self {
        Self {
            cursor: PageCursor::default(),
            take,
            start_token,
            last: after.map(Token::Mapping),
            rows: Default::default(),
            skips_unreadable: false,
            source,
            search: None,
            snapshot,
        }
    }

    pub fn fill(&mut self, mut page: Page) {
        if self.skips_unreadable {
            page.damaged.clear();
        }
        if page.sort_keys.get(0).is_some() {
            self.search = page.search_context().cloned();
            self.rows = (page.sort_keys, 0);
        }

        self.cursor = PageCursor {
            mappings: page.mappings.into(),
            documents: page.documents.into(),
            #[cfg(feature = "search")]
            is_truncated: page
                .search
                .as_ref()
                .is_some_and(|search| search.is_truncated),
            #[cfg(feature = "search")]
            hits: page
                .search
                .map(|search| search.hits.into_iter())
                .unwrap_or_default(),
            flat: page.flat,
            damaged: page.damaged.into(),
            consumed: 0,
        };
    }

    pub fn next(&mut self) -> Option<Result<T>> {
        loop {
            let (mut token, item) = (self.take)(&mut self.cursor)?;
            if let (Token::Mapping(position), Some(Token::Mapping(previous))) =
                (&mut token, &self.last)
            {
                position.count_after(previous);
            }
            (self.last, self.rows.1) = (Some(token), self.cursor.consumed);
            if item.is_ok() || !self.skips_unreadable {
                return Some(item);
            }
        }
    }

    pub fn token(&self) -> String {
        let (keys, consumed) = &self.rows;
        if let Some(key) = consumed.checked_sub(1).and_then(|last| keys.get(last)) {
            return self
                .source
                .write_row(key, self.search.as_ref(), &self.snapshot);
        }
        let last = self.last.as_ref();
        last.map_or_else(
            || self.start_token.clone(),
            |last| self.source.write(last, &self.snapshot),
        )
    }
}

crate::debug_fields!([T] self => Items<T> {
    mappings: self.cursor.mappings.len(),
    documents: self.cursor.documents.len(),
    token: self.token(),
});
