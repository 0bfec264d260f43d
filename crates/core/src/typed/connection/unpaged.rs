//! The default implementation of streaming reads, for connection types without cursors: it runs the ordinary list or
//! query, and returns the whole result as one batch.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

use crate::request::Request;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Page, Pages, Selection};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::{Error, Result};

/// A cursor whose only page is the whole result.
pub(crate) struct SinglePage(pub Option<Page>);

#[twin(optional)]
#[async_trait]
impl AsyncPages for SinglePage {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        Ok(self.0.take())
    }
}

/// Reads everything by the operations that every connection has.
#[twin(optional)]
pub(crate) async fn read_unpaged_async<C: AsyncLowLevelConnection + ?Sized>(
    connection: &C,
    selection: Selection,
) -> Result<Box<dyn AsyncPages>> {
    let page = match selection {
        Selection::Find { .. } => connection
            .execute_request(Request::Select(selection))
            .await?
            .try_into()?,
        Selection::Documents {
            collection,
            ids,
            order,
            limit,
            with_contents,
            ..
        } => {
            let mut page = Page::default();
            if with_contents {
                page.documents = connection
                    .list_from_collection(ids, order, limit, &collection)
                    .await?;
            } else {
                page.headers = connection
                    .list_headers_from_collection(ids, order, limit, &collection)
                    .await?;
            }
            page
        }
        Selection::Mappings {
            query,
            with_documents,
            ..
        } => {
            let (view, key, after) = (query.view, query.key, query.after);
            let (order, limit, access_policy) = (query.order, query.limit, query.access_policy);
            if query.skip_unreadable {
                return Err(Error::unsupported(
                    "this connection cannot skip unreadable documents",
                ));
            }
            // The number of mappings before the position is unknown.
            let fetched = limit.filter(|_| after.is_none());
            let mut page = if with_documents {
                let found =
                    connection.query_by_name_with_docs(&view, key, order, fetched, access_policy);
                Page::from(found.await?)
            } else {
                let found = connection.query_by_name(&view, key, order, fetched, access_policy);
                Page {
                    mappings: found.await?,
                    ..Page::default()
                }
            };
            if let Some(after) = after {
                let mappings = &mut page.mappings;
                after.remove_up_to(mappings, order);
                mappings.truncate(limit.map_or(usize::MAX, |limit| limit as usize));
            }
            page
        }
    };
    Ok(Box::new(SinglePage(Some(page))))
}
