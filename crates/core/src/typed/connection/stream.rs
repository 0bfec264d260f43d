//! The start of a streaming list or view query: it requests the first batch of results, and supplies the functions that
//! decode each item.

use bonsaidb_macros::twin;

use crate::Result;
#[cfg(feature = "async")]
use crate::request::page::{AsyncPages, AsyncStream};
use crate::request::page::{Items, NextItem, PageCursor, PositionedItem, Token};
use crate::request::page::{Page, Pages, Position, Selection, SnapshotId, Stream};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::document::{CollectionDocument, OwnedDocument};
use crate::typed::schema::view::map::{
    MappingWithCollectionDocument, MappingWithDocument, Serialized, ViewMapping,
};
use crate::typed::schema::{SerializedCollection, SerializedView};

/// Opens a stream, and waits for the first page. The selection starts after `token`.
#[twin(optional)]
pub(crate) async fn open_async<T, C: AsyncLowLevelConnection>(
    connection: &C,
    selection: Selection,
    token: String,
    take: NextItem<T>,
) -> Result<AsyncStream<T>> {
    let source = selection.source();
    let (after, skips_unreadable) = match &selection {
        Selection::Mappings { query, .. } => (query.after.clone(), false),
        Selection::Documents { .. } => (None, false),
        Selection::Find { query, .. } => (None, query.skip_unreadable),
    };
    let (first, pages) = first_page_async(connection, selection, &token).await?;
    let snapshot = first.as_ref().map(|page| page.snapshot.clone());
    let mut items = Items::new(take, token, after, (source, snapshot.unwrap_or_default()));
    items.skips_unreadable = skips_unreadable;
    let has_more = first.is_some();
    items.fill(first.unwrap_or_default());
    Ok(AsyncStream::new(items, has_more.then_some(pages)))
}

/// Opens a selection that starts after `token`, and returns the first page and the rest.
///
/// Fails if the token is of another history of the database.
#[twin(optional)]
pub(crate) async fn first_page_async<C: AsyncLowLevelConnection>(
    connection: &C,
    selection: Selection,
    token: &str,
) -> Result<(Option<Page>, Box<dyn AsyncPages>)> {
    let selection = selection.continuing(SnapshotId::of_token(token));
    let mut pages = connection.read_in_pages(selection).await?;
    let first = pages.next_page().await?;
    Ok((first, pages))
}

pub(crate) fn document(page: &mut PageCursor) -> PositionedItem<OwnedDocument> {
    page.document(|header, contents| {
        Ok(OwnedDocument {
            header: header.clone(),
            contents: contents.into_owned().into(),
        })
    })
}

pub(crate) fn collection_document<C: SerializedCollection>(
    page: &mut PageCursor,
) -> PositionedItem<CollectionDocument<C>> {
    page.document(|header, contents| CollectionDocument::decode(header, &contents))
}

pub(crate) fn mapping<V: SerializedView>(page: &mut PageCursor) -> PositionedItem<ViewMapping<V>> {
    let mapping = page.mappings.pop_front()?;
    let decoded = mapping.deserialized_mapping::<V>();
    Some((token(mapping), decoded))
}

pub(crate) fn mapping_with_document<V: SerializedView>(
    page: &mut PageCursor,
) -> PositionedItem<MappingWithDocument<V>> {
    let (mapping, number) = page.mapping_with_document()?;
    let decoded = number.and_then(|number| {
        let decoded = mapping.deserialized_mapping::<V>()?;
        Ok((decoded, page.documents[number].clone()))
    });
    Some((token(mapping), decoded))
}

pub(crate) fn mapping_with_collection_document<V>(
    page: &mut PageCursor,
) -> PositionedItem<MappingWithCollectionDocument<V>>
where
    V: SerializedView,
    V::Collection: SerializedCollection,
{
    let (mapping, number) = page.mapping_with_document()?;
    let decoded = number.and_then(|number| {
        let decoded = mapping.deserialized_mapping::<V>()?;
        let document = CollectionDocument::try_from(&page.documents[number])?;
        Ok((decoded, document))
    });
    Some((token(mapping), decoded))
}

fn token(mapping: Serialized) -> Token {
    Token::Mapping(Position {
        key: mapping.key,
        id: mapping.source.id,
        taken: 1,
    })
}
