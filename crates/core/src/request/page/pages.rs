//! The interface between streaming queries and the database that executes them: the description of a scan, one batch
//! (*page*) of its results, and the cursor trait that yields the batches.

use std::collections::BTreeMap;
use std::mem;

use arc_bytes::serde::Bytes;
#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use super::{SnapshotId, Source};
use crate::request::query::{
    HitDetails, Projection, Query, SearchContext, SearchResults, SortKeys,
};
use crate::request::query::{Sort, ViewQuery};
use crate::value::key::range::Range;
use crate::value::mapping::{MappedSerializedDocuments, Serialized};
use crate::value::names::CollectionName;
use crate::value::record::{DocumentId, Header, OwnedDocument};
use crate::{Error, Result};

/// The target of a paged read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Selection {
    /// Documents of a collection.
    Documents {
        /// The collection.
        collection: CollectionName,
        /// Their ids.
        ids: Range<DocumentId>,
        /// The order of their ids.
        order: Sort,
        /// The greatest number of documents.
        limit: Option<u32>,
        /// Whether pages have whole documents, instead of their headers.
        with_contents: bool,
        /// The snapshot of the previous page, if there was one.
        continues: Option<SnapshotId>,
    },
    /// Mappings of a view.
    Mappings {
        /// The query.
        query: ViewQuery,
        /// Whether the pages include the source documents.
        with_documents: bool,
        /// The snapshot of the previous page, if there was one.
        continues: Option<SnapshotId>,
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
            continues: None,
        }
    }
}

impl Selection {
    /// Returns the selection of the first `limit` documents in `order`, or of their headers.
    pub fn documents(
        collection: &CollectionName,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        with_contents: bool,
    ) -> Self {
        Self::Documents {
            collection: collection.clone(),
            ids,
            order,
            limit,
            with_contents,
            continues: None,
        }
    }

    /// Makes a list or a view query fail with [`Error::Expired`] unless `snapshot` is in the history of the database. A
    /// query by filter has its snapshot in its token.
    #[must_use]
    pub fn continuing(mut self, snapshot: Option<SnapshotId>) -> Self {
        if let Self::Documents { continues, .. } | Self::Mappings { continues, .. } = &mut self {
            *continues = snapshot;
        }
        self
    }

    /// Returns the snapshot that [`continuing`](Self::continuing) has set.
    #[inline]
    pub const fn continues(&self) -> Option<&SnapshotId> {
        match self {
            Self::Documents { continues, .. } | Self::Mappings { continues, .. } => {
                continues.as_ref()
            }
            Self::Find { .. } => None,
        }
    }

    /// Returns the hash that binds a page token to this collection or view.
    pub(crate) fn source(&self) -> Source {
        match self {
            Self::Documents { collection, .. } => Source::new(collection),
            Self::Mappings { query, .. } => Source::new(&query.view),
            Self::Find { query, .. } => query.source(),
        }
    }
}

/// A batch of the selected documents or mappings.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Page {
    /// The mappings, if a view was queried.
    pub mappings: Vec<Serialized>,
    /// The documents in the requested order; for a view, those of the mappings, each once, by ascending id.
    pub documents: Vec<OwnedDocument>,
    /// The damaged documents, in the same order. A query by filter lists up to 1,000 that it has skipped, in no order.
    pub damaged: Vec<DamagedDocument>,
    /// The state from which it was read, or the default if the connection does not know it.
    pub snapshot: SnapshotId,
    /// The headers, if documents were selected without their contents.
    pub headers: Vec<Header>,
    /// Whether another page follows.
    pub has_more: bool,
    /// The sort key of each document of a query by filter.
    pub sort_keys: SortKeys,
    /// The sort key up to which the result is complete, if the query has [paused](Query::pauses_at_budget) with this page.
    pub paused_at: Option<Bytes>,
    /// The scores and snippets of the documents, if the query is a [search](Query::search).
    pub search: Option<Box<SearchResults>>,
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
            (whole.snapshot, whole.paused_at) = (page.snapshot, page.paused_at);
            page.sort_keys
                .iter()
                .for_each(|key| whole.sort_keys.push(key));
            whole.mappings.extend(page.mappings);
            whole.documents.extend(page.documents);
            whole.damaged.extend(page.damaged);
            whole.headers.extend(page.headers);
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
            whole.documents = by_id.collect::<BTreeMap<_, _>>().into_values().collect();
        }
        whole
    }

    /// Returns the score and the snippets of each document, or nothing unless the query is a search.
    #[inline]
    pub fn hits(&self) -> &[HitDetails] {
        self.search.as_ref().map_or(&[], |search| &search.hits)
    }

    pub(crate) fn search_context(&self) -> Option<&SearchContext> {
        self.search.as_ref().map(|search| &search.context)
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
}

impl From<MappedSerializedDocuments> for Page {
    fn from(found: MappedSerializedDocuments) -> Self {
        Self {
            mappings: found.mappings,
            documents: found.documents.into_values().collect(),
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
