//! The interface between streaming queries and the database that executes them: the description of a scan, one batch
//! (*page*) of its results, and the cursor trait that yields the batches.

use std::mem;

use arc_bytes::serde::Bytes;
#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use super::{Binding, SnapshotId};
use crate::request::query::include::Included;
use crate::request::query::{HitDetails, IdRange, Projection, Query, SearchResults, SortKeys};
use crate::request::query::{Sort, ViewQuery};
use crate::value::document::{DocumentId, Header, OwnedDocument};
use crate::value::key::range::Range;
use crate::value::mapping::{MappedSerializedDocuments, Serialized};
use crate::value::names::CollectionName;
use crate::{Error, Result};

/// The target of a paged read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Selection {
    /// Mappings of a view.
    Mappings {
        /// The query.
        query: ViewQuery,
        /// Whether the pages include the source documents.
        with_documents: bool,
    },
    /// Documents that match a filter.
    Find {
        /// The query.
        query: Box<Query>,
        /// The contents of the documents in the pages.
        projection: Projection,
    },
}

impl Query {
    /// Returns the selection of the query's rows.
    pub fn select(self, projection: Projection) -> Selection {
        Selection::Find {
            query: Box::new(self),
            projection,
        }
    }
}

impl ViewQuery {
    /// Returns the selection of the first `limit` mappings in `order`, with or without their documents.
    #[inline]
    pub fn select(mut self, order: Sort, limit: Option<u32>, with_documents: bool) -> Selection {
        (self.order, self.limit) = (order, limit);
        Selection::Mappings {
            query: self,
            with_documents,
        }
    }
}

impl Selection {
    /// Returns the selection of the first `limit` documents in `order`, or of their headers.
    #[allow(clippy::needless_pass_by_value)] // the range is mostly a literal
    pub fn documents(
        collection: &CollectionName,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        with_contents: bool,
    ) -> Self {
        let projection = if with_contents {
            Projection::Documents
        } else {
            Projection::Headers
        };
        Query::list(collection, &ids, order, limit).select(projection)
    }

    /// Returns the range of ids, if this selects the documents or the headers of a [list](Query::as_list).
    pub fn as_list(&self) -> Option<IdRange<'_>> {
        match self {
            Self::Find {
                query,
                projection: Projection::Documents | Projection::Headers,
            } => query.as_list(),
            _ => None,
        }
    }

    /// Returns the page token after which the selection begins; empty for the beginning.
    pub fn token(&self) -> &str {
        match self {
            Self::Mappings { query, .. } => &query.after,
            Self::Find { query, .. } => &query.after,
        }
    }
}

/// A batch of the selected documents or mappings.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Page {
    /// The mappings, if a view was queried.
    pub mappings: Vec<Serialized>,
    /// The documents in the requested order; for a view, those of the mappings, each once, by ascending id.
    #[serde(with = "super::rows")]
    pub documents: Vec<OwnedDocument>,
    /// The damaged documents, in the same order. A planned query lists up to 1,000 that it has skipped, in no order.
    pub damaged: Vec<DamagedDocument>,
    /// The state from which it was read, or the default if the connection does not know it.
    pub snapshot: SnapshotId,
    /// The binding of its tokens. The mappings of a view have one only if they are [scanned](crate::request::Service::scan).
    pub binding: Binding,
    /// Whether another page follows.
    pub has_more: bool,
    /// The sort key of each document of a query by filter. A [list](Query::as_list) needs none.
    pub sort_keys: SortKeys,
    /// The sort key up to which the result is complete, if the query has [paused](Query::pauses_at_budget) with this page.
    pub paused_at: Option<Bytes>,
    /// The scores and snippets of the documents, if the query is a [search](Query::search).
    pub search: Option<Box<SearchResults>>,
    /// The documents of each include of the [projection](Projection::Including).
    pub included: Box<[Included]>,
    /// Replaces `documents` in the pages of [`Pages::next_flat_page`].
    #[doc(hidden)]
    #[serde(skip)]
    pub flat: super::FlatDocuments,
}

/// A document that was selected, and cannot be read because the file is damaged.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DamagedDocument {
    /// Its id.
    pub id: DocumentId,
    /// The number of documents that precede it in its page.
    pub after: usize,
    /// The error that the stream yields for it.
    pub error: Error,
}

impl Page {
    /// Joins all pages of a selection into one.
    pub fn concat(pages: Vec<Self>) -> Self {
        let mut whole = Self::default();
        for mut page in pages {
            page.damaged
                .iter_mut()
                .for_each(|damaged| damaged.after += whole.documents.len());
            (whole.snapshot, whole.binding) = (page.snapshot, page.binding);
            whole.paused_at = page.paused_at;
            page.sort_keys
                .iter()
                .for_each(|key| whole.sort_keys.push(key));
            whole.mappings.extend(page.mappings);
            whole.documents.extend(page.documents);
            whole.damaged.extend(page.damaged);
            if whole.included.is_empty() {
                whole.included = page.included;
            } else {
                for (all, more) in whole.included.iter_mut().zip(page.included) {
                    all.append(more);
                }
            }
            match (&mut whole.search, page.search) {
                (Some(all), Some(more)) => all.hits.extend(more.hits),
                (Some(_), None) => {}
                (None, first) => whole.search = first,
            }
        }
        if !whole.mappings.is_empty() {
            let by_id = whole
                .documents
                .into_iter()
                .map(|document| (document.header.id.clone(), document));
            whole.documents = by_id.collect_map().into_values().collect_vec();
        }
        whole
    }

    /// Returns the score and the snippets of each document, or nothing unless the query is a search.
    #[inline]
    pub fn hits(&self) -> &[HitDetails] {
        self.search.as_ref().map_or(&[], |search| &search.hits)
    }

    /// Returns the documents, for an all-or-nothing response.
    ///
    /// # Errors
    ///
    /// That of the first damaged document.
    pub fn into_documents(self) -> Result<Vec<OwnedDocument>> {
        match self.damaged.into_iter().next() {
            Some(damaged) => Err(damaged.error),
            None => Ok(self.documents),
        }
    }

    /// Returns the headers of the documents.
    pub fn into_headers(self) -> Vec<Header> {
        self.documents.into_iter().map(|one| one.header).collect()
    }
}

impl From<MappedSerializedDocuments> for Page {
    fn from(found: MappedSerializedDocuments) -> Self {
        Self {
            mappings: found.mappings,
            documents: found.documents.into_values().collect_vec(),
            ..Self::default()
        }
    }
}

impl TryFrom<Page> for MappedSerializedDocuments {
    type Error = Error;

    /// Fails if one of the documents is damaged.
    fn try_from(mut page: Page) -> Result<Self> {
        let mappings = mem::take(&mut page.mappings);
        let documents = page.into_documents()?.into_iter();
        Ok(Self {
            mappings,
            documents: documents
                .map(|document| (document.header.id.clone(), document))
                .collect(),
        })
    }
}

/// A cursor over the pages of one snapshot. Dropping it releases the snapshot.
#[twin(optional)]
#[async_trait]
pub trait AsyncPages: Send {
    /// Returns the next page, or `None` after the last one. No page follows an error.
    ///
    /// # Errors
    ///
    /// The errors of the list or query.
    async fn next_page(&mut self) -> Result<Option<Page>>;

    /// Like `next_page`, for a caller that accepts [flat](Page::flat) documents, in this page and all later ones.
    #[doc(hidden)]
    #[only(blocking)]
    fn next_flat_page(&mut self) -> Result<Option<Page>> {
        self.next_page()
    }
}
