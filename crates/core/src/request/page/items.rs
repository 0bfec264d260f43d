//! The iterator over one fetched batch of a streaming query's results, which tracks the position for the pagination
//! token. Items are decoded lazily, so an unreadable or damaged one is a single error, and the stream continues.

use std::any::Any;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::fmt::Debug;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;

use super::{DamagedDocument, FlatDocuments, Page, Position, Selection, Token};
use crate::Result;
use crate::request::query::include::Included;
use crate::request::query::{IdRange, Sort, SortKeys};
use crate::value::document::{DocumentId, Header, OwnedDocument};
use crate::value::mapping::Serialized;

/// Removes and decodes the next item of a page.
pub(crate) type NextItem<T> = fn(&mut PageCursor) -> PositionedItem<T>;

/// An item and its position, or `None` at the end of the page.
pub(crate) type PositionedItem<T> = Option<(ItemKey, Result<T>)>;

/// The part of an item from which its token is made, if one is asked for.
pub(crate) enum ItemKey {
    Document(DocumentId),
    Mapping(Position),
}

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
    pub included: Vec<IncludedCursor>,
    flat: FlatDocuments,
    damaged: VecDeque<DamagedDocument>,
    /// The number of documents consumed.
    pub consumed: usize,
    /// Whether damaged and undecodable documents are omitted.
    skips_unreadable: bool,
}

/// The documents of one include, each of which is decoded at most once.
#[derive(Debug)]
pub struct IncludedCursor {
    pub(crate) included: Included,
    pub(crate) decoded: Vec<Option<Arc<dyn Any + Send + Sync>>>,
}

impl From<Included> for IncludedCursor {
    fn from(included: Included) -> Self {
        Self {
            decoded: vec![None; included.documents.len()],
            included,
        }
    }
}

impl PageCursor {
    pub fn new(mut page: Page, skips_unreadable: bool) -> Self {
        if skips_unreadable {
            page.damaged.clear();
        }
        Self {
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
            included: page.included.into_iter().map(Into::into).collect_vec(),
            damaged: page.damaged.into(),
            consumed: 0,
            skips_unreadable,
        }
    }

    /// Takes up to `limit` items. Fails with the first one that is an error.
    pub fn collect<T>(mut self, take: NextItem<T>, limit: usize) -> Result<Vec<T>> {
        let mut items = Vec::with_capacity(self.documents.len());
        while items.len() < limit
            && let Some((_, item)) = take(&mut self)
        {
            items.push(item?);
        }
        Ok(items)
    }

    /// Takes the next document that is not omitted, or the damaged one in its place.
    #[inline]
    pub fn document<T>(
        &mut self,
        mut decode: impl FnMut(&Header, Cow<'_, [u8]>) -> Result<T>,
    ) -> PositionedItem<T> {
        let owned =
            |document: OwnedDocument| (document.header, Cow::Owned(document.contents.into_vec()));
        while self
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
            if decoded.is_ok() || !self.skips_unreadable {
                return Some((ItemKey::Document(header.id), decoded));
            }
        }
        self.damaged
            .pop_front()
            .map(|damaged| (ItemKey::Document(damaged.id), Err(damaged.error)))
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
    last: Option<ItemKey>,
    /// The sort keys of the last page with rows of a query by filter, and the number of these rows consumed.
    rows: (SortKeys, usize),
    /// The order of the ids of a list, whose pages have no sort keys.
    list_order: Sort,
    skips_unreadable: bool,
    /// The parts of a token besides its position, once a page has arrived.
    template: Option<Token>,
}

impl<T> Items<T> {
    pub fn new(take: NextItem<T>, selection: &Selection) -> Self {
        let (start, skips_unreadable) = match selection {
            // The engine reports a token that is malformed.
            Selection::Mappings { query, .. } => (query.position().ok().flatten(), false),
            Selection::Find { query, .. } => (None, query.skip_unreadable),
        };
        Self {
            cursor: PageCursor::default(),
            take,
            start_token: selection.token().to_owned(),
            last: start.map(ItemKey::Mapping),
            rows: Default::default(),
            list_order: selection.as_list().map_or(Sort::Ascending, |ids| ids.order),
            skips_unreadable,
            template: None,
        }
    }

    pub fn fill(&mut self, mut page: Page) {
        let has_rows = page.sort_keys.get(0).is_some();
        if has_rows || self.template.is_none() {
            self.template = Some(page.token(&[]));
        }
        if has_rows {
            self.rows = (std::mem::take(&mut page.sort_keys), 0);
        }
        self.cursor = PageCursor::new(page, self.skips_unreadable);
    }

    pub fn next(&mut self) -> Option<Result<T>> {
        let taken = (self.take)(&mut self.cursor);
        // The token also passes omitted rows. An empty page keeps the position in the page before.
        self.rows.1 = self.rows.1.max(self.cursor.consumed);
        let (mut key, item) = taken?;
        if let (ItemKey::Mapping(position), Some(ItemKey::Mapping(previous))) =
            (&mut key, &self.last)
        {
            position.count_after(previous);
        }
        self.last = Some(key);
        Some(item)
    }

    pub fn token(&self) -> String {
        let (keys, consumed) = &self.rows;
        let sort_key = consumed.checked_sub(1).and_then(|last| keys.get(last));
        let position = match (sort_key, &self.last) {
            (Some(key), _) => key.to_vec(),
            (None, Some(ItemKey::Document(id))) => IdRange::position(id, self.list_order),
            (None, Some(ItemKey::Mapping(position))) => position.encode(),
            (None, None) => return self.start_token.clone(),
        };
        let template = self.template.clone().unwrap_or_default();
        Token {
            position,
            ..template
        }
        .to_string()
    }
}

crate::support::debug_fields!([T] self => Items<T> {
    mappings: self.cursor.mappings.len(),
    documents: self.cursor.documents.len(),
    token: self.token(),
});
