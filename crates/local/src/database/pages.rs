//! Lists and queries that are read in [pages](crate::pages). Each needs what the operation of the same name needs.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::connection::{
    AccessPolicy, HasSession, Page, Range, Selection, SerializedQueryKey, Sort, ViewQuery,
};
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::operations::{DatabaseAction, DocumentAction, Needs, Resource, ViewAction};
use bonsaidb_core::schema::view::map::{MappedSerializedDocuments, Serialized};
use bonsaidb_core::schema::{CollectionName, ViewName};
use bonsaidb_store::Snapshot;

use crate::documents::List;
use crate::replication::{REPLICATION, Read};
use crate::shards::SHARDING;
use crate::span::enter_operation;
use crate::views::{Reads, ViewIndex, ViewSnapshot};
use crate::{Database, Error, Pages};

#[allow(clippy::needless_pass_by_value)] // as the operations
impl Database {
    /// Returns what `list_from_collection` returns, in pages.
    ///
    /// # Errors
    ///
    /// [`core::Error::CollectionNotFound`], [`core::Error::PermissionDenied`].
    pub fn list_in_pages(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Pages<Vec<OwnedDocument>>, core::Error> {
        let selection = Selection::Documents {
            collection: collection.clone(),
            ids,
            order,
            limit,
        };
        let pages = self.select_in_pages(selection)?;
        Ok(pages.and_then(Page::into_documents))
    }

    /// Returns what `list_headers_from_collection` returns, in pages.
    ///
    /// # Errors
    ///
    /// Those of [`list_in_pages`](Self::list_in_pages).
    pub fn list_headers_in_pages(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Pages<Vec<Header>>, core::Error> {
        enter_operation!(read_in_pages, self);
        let (pages, collection) = (
            self.header_pages(ids, order, limit, collection)?,
            collection.clone(),
        );
        Ok(pages
            .guarded(move |database| database.check_list(DocumentAction::ListHeaders, &collection)))
    }

    fn header_pages(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Pages<Vec<Header>>, core::Error> {
        if SHARDING && let Some(sharded) = self.sharded() {
            return sharded.list_headers_in_pages(&ids, order, limit, collection);
        }
        if REPLICATION && let Some(routed) = self.routed_read() {
            return routed.read_pages(
                |here| here.list_headers_in_pages(ids.clone(), order, limit, collection),
                || Read::HeaderPages(ids.clone(), order, limit, collection.clone()),
            );
        }
        let snapshot = self.begin_list(DocumentAction::ListHeaders, collection)?;
        let (mut list, collection) = (List::new(ids, order, limit), collection.clone());
        Ok(Pages::new(self.clone(), move |database, room| {
            let access = database.access();
            access
                .documents(&snapshot, &collection)?
                .headers(&mut list, room)
        }))
    }

    /// Returns what `query_by_name` returns, in pages. [`AccessPolicy::UpdateAfter`] updates the view after this call,
    /// not after the last page.
    ///
    /// # Errors
    ///
    /// [`core::Error::ViewNotFound`], [`core::Error::PermissionDenied`], and whatever the view's map function
    /// answers with.
    pub fn query_in_pages(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<Pages<Vec<Serialized>>, core::Error> {
        self.mappings_in_pages(ViewQuery {
            order,
            limit,
            ..ViewQuery::new(view, key, access_policy)
        })
    }

    pub(crate) fn mappings_in_pages(
        &self,
        query: ViewQuery,
    ) -> Result<Pages<Vec<Serialized>>, core::Error> {
        let pages = self.select_in_pages(Selection::Mappings {
            query,
            with_documents: false,
        })?;
        Ok(pages.and_then(|page| Ok(page.mappings)))
    }

    /// Returns what `query_by_name_with_docs` returns, in pages. Each has the documents of its mappings, so that a
    /// document may come in several. Whether they may be got is checked page by page.
    ///
    /// # Errors
    ///
    /// Those of [`query_in_pages`](Self::query_in_pages).
    pub fn query_with_docs_in_pages(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<Pages<MappedSerializedDocuments>, core::Error> {
        let pages = self.select_in_pages(Selection::Mappings {
            query: ViewQuery {
                order,
                limit,
                ..ViewQuery::new(view, key, access_policy)
            },
            with_documents: true,
        })?;
        Ok(pages.and_then(MappedSerializedDocuments::try_from))
    }

    /// Returns what is selected, in pages. Streams are made of them. A damaged document is in its page, and the next ones follow it.
    ///
    /// # Errors
    ///
    /// Those of [`list_in_pages`](Self::list_in_pages) and [`query_in_pages`](Self::query_in_pages).
    pub fn select_in_pages(&self, selection: Selection) -> Result<Pages<Page>, core::Error> {
        enter_operation!(read_in_pages, self);
        let guarded = self.session().map(|_| selection.clone());
        let pages = self.select(selection).map_err(|error| self.redact(error))?;
        Ok(pages.guarded(move |database| match &guarded {
            Some(Selection::Documents { collection, .. }) => {
                database.check_list(DocumentAction::List, collection)
            }
            Some(Selection::Mappings { query, .. }) => database.check_query(&query.view),
            None => Ok(()),
        }))
    }

    fn select(&self, selection: Selection) -> Result<Pages<Page>, core::Error> {
        if SHARDING && let Some(sharded) = self.sharded() {
            return sharded.select_in_pages(&selection);
        }
        if REPLICATION && let Some(routed) = self.routed_read() {
            return routed.read_pages(
                |here| here.select_in_pages(selection.clone()),
                || Read::Pages(selection.clone()),
            );
        }
        let epoch = self.data.transaction_log.epoch;
        match selection {
            Selection::Documents {
                collection,
                ids,
                order,
                limit,
            } => {
                let snapshot = self.begin_list(DocumentAction::List, &collection)?;
                let mut list = List::new(ids, order, limit);
                Ok(Pages::new(self.clone(), move |database, room| {
                    let access = database.access();
                    let documents = access.documents(&snapshot, &collection)?;
                    Ok(Page {
                        epoch,
                        ..documents.list(&mut list, room)?
                    })
                }))
            }
            Selection::Mappings {
                query,
                with_documents,
            } => {
                let reads = if with_documents {
                    Reads::Documents
                } else {
                    Reads::Mappings
                };
                let (view, snapshot) = self.begin_query(&query, reads)?;
                let mut query = view.select_query(&snapshot.index, &query)?;
                Ok(Pages::new(self.clone(), move |database, room| {
                    if with_documents {
                        let access = database.access();
                        let page =
                            access.mappings_with_documents(&view, &snapshot, &mut query, room)?;
                        return Ok(Page { epoch, ..page });
                    }
                    let mappings =
                        view.mappings_with_revisions(&database.data, &snapshot, &mut query, room)?;
                    Ok(Page {
                        mappings,
                        epoch,
                        ..Page::default()
                    })
                }))
            }
        }
    }

    fn check_list(
        &self,
        action: DocumentAction,
        collection: &CollectionName,
    ) -> Result<(), core::Error> {
        Needs::action(
            DatabaseAction::Document(action),
            Resource::Collection(collection),
        )
        .check(self.session(), &self.data.name)
    }

    fn check_query(&self, view: &ViewName) -> Result<(), core::Error> {
        Needs::action(
            DatabaseAction::View(ViewAction::Query),
            Resource::View(view),
        )
        .check(self.session(), &self.data.name)
    }

    fn begin_list(
        &self,
        action: DocumentAction,
        collection: &CollectionName,
    ) -> Result<Snapshot, core::Error> {
        self.check_list(action, collection)?;
        self.data.collection(collection)?;
        Ok(self.data.store.snapshot().map_err(Error::from)?)
    }

    fn begin_query(
        &self,
        query: &ViewQuery,
        reads: Reads<'_>,
    ) -> Result<(Arc<ViewIndex>, ViewSnapshot), core::Error> {
        let view = &query.view;
        self.check_query(view)?;
        let view = Arc::clone(self.data.view(view)?);
        let snapshot =
            view.with_snapshot(&self.data, query.into(), reads, |now| Ok(now.clone()))?;
        Ok((view, snapshot))
    }
}
