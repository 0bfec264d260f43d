//! The start of a streaming list or view query: it requests the first batch of results, and supplies the functions that
//! decode each item.

use bonsaidb_macros::twin;

use crate::Result;
#[cfg(feature = "async")]
use crate::request::page::AsyncStream;
use crate::request::page::{ItemKey, Items, NextItem, PageCursor, PositionedItem};
use crate::request::page::{Page, Selection, Stream};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::document::{CollectionDocument, OwnedDocument};
use crate::typed::schema::view::map::{
    MappingWithCollectionDocument, MappingWithDocument, ViewMapping,
};
use crate::typed::schema::{SerializedCollection, SerializedView};

/// Opens a stream, and waits for the first page.
#[twin(optional)]
pub(crate) async fn open_async<T, C: AsyncLowLevelConnection>(
    connection: &C,
    selection: Selection,
    take: NextItem<T>,
) -> Result<AsyncStream<T>> {
    let mut items = Items::new(take, &selection);
    let mut pages = connection.read_in_pages(selection).await?;
    let first = pages.next_page().await?;
    let has_more = first.is_some();
    items.fill(first.unwrap_or_default());
    Ok(AsyncStream::new(items, has_more.then_some(pages)))
}

/// Reads all pages of a selection as one.
#[twin(optional)]
pub(crate) async fn read_all_async<C: AsyncLowLevelConnection>(
    connection: &C,
    selection: Selection,
) -> Result<Page> {
    let (mut pages, mut all) = (connection.read_in_pages(selection).await?, Vec::new());
    while let Some(page) = pages.next_page().await? {
        all.push(page);
    }
    Ok(Page::concat(all))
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
    Some((ItemKey::Mapping(mapping.into()), decoded))
}

pub(crate) fn mapping_with_document<V: SerializedView>(
    page: &mut PageCursor,
) -> PositionedItem<MappingWithDocument<V>> {
    let (mapping, number) = page.mapping_with_document()?;
    let decoded = number.and_then(|number| {
        let decoded = mapping.deserialized_mapping::<V>()?;
        Ok((decoded, page.documents[number].clone()))
    });
    Some((ItemKey::Mapping(mapping.into()), decoded))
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
    Some((ItemKey::Mapping(mapping.into()), decoded))
}
