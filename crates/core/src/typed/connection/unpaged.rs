//! The default implementation of streaming reads, for connection types without cursors: it runs the ordinary list or
//! query, and returns the whole result as one batch.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

use crate::request::Request;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Binding, Page, Pages, Position, Selection, Token};
use crate::request::query::{IdRange, Projection, ViewQuery};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::value::document::OwnedDocument;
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
    let page = match (selection.as_list(), &selection) {
        (Some(ids), Selection::Find { projection, .. }) => {
            list_async(connection, ids, projection).await?
        }
        (None, Selection::Find { .. }) => connection
            .execute_request(Request::Select(selection))
            .await?
            .try_into()?,
        (
            _,
            Selection::Mappings {
                query,
                with_documents,
            },
        ) => mappings_async(connection, query, *with_documents).await?,
    };
    Ok(Box::new(SinglePage(Some(page))))
}

#[twin(optional)]
async fn list_async<C: AsyncLowLevelConnection + ?Sized>(
    connection: &C,
    range: IdRange<'_>,
    projection: &Projection,
) -> Result<Page> {
    let IdRange { query, order, .. } = range;
    let binding = Binding::of_query(query, connection.schematic());
    let ids = range.ids_after(Token::parse_for(&query.after, binding)?)?;
    let limit = query.limit.and_then(|limit| limit.try_into().ok());
    let documents = if matches!(projection, Projection::Headers) {
        let found = connection.list_headers_from_collection(ids, order, limit, &query.collection);
        let without_contents = |header| OwnedDocument {
            header,
            contents: Vec::new().into(),
        };
        found.await?.into_iter().map(without_contents).collect_vec()
    } else {
        let found = connection.list_from_collection(ids, order, limit, &query.collection);
        found.await?
    };
    Ok(Page {
        documents,
        binding,
        ..Page::default()
    })
}

#[twin(optional)]
async fn mappings_async<C: AsyncLowLevelConnection + ?Sized>(
    connection: &C,
    query: &ViewQuery,
    with_documents: bool,
) -> Result<Page> {
    if query.skip_unreadable {
        return Err(Error::unsupported(
            "this connection cannot skip unreadable documents",
        ));
    }
    let binding = Binding::of_view(query, connection.schematic());
    let token = Token::parse_for(&query.after, binding)?;
    let after = token.as_ref().map(Position::of).transpose()?;
    let (view, key) = (&query.view, query.key.clone());
    let (order, limit, policy) = (query.order, query.limit, query.access_policy);
    // The number of mappings before the position is unknown.
    let fetched = limit.filter(|_| after.is_none());
    let mut page = if with_documents {
        let found = connection.query_by_name_with_docs(view, key, order, fetched, policy);
        Page::from(found.await?)
    } else {
        let found = connection.query_by_name(view, key, order, fetched, policy);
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
    Ok(Page { binding, ..page })
}
