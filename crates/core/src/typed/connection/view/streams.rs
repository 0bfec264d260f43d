//! The methods of the view query builder that stream results, and that resume from a pagination token.

use std::borrow::Borrow;

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncView;
use super::View;
use crate::Result;
use crate::request::page::NextItem;
use crate::request::query::ViewQuery;
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{LowLevelConnection, QueryKey, Stream, stream};
use crate::typed::schema::view::map::{
    MappedSerializedDocuments, MappingWithCollectionDocument, MappingWithDocument, ViewMapping,
};
use crate::typed::schema::{SerializedCollection, SerializedView};
use crate::value::key::KeyEncoding;

/// Streaming and paging.
#[twin(optional)]
impl<Cn, V, Key> AsyncView<'_, Cn, V, Key>
where
    V: SerializedView,
    V::Key: Borrow<Key> + PartialEq<Key>,
    Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
    Cn: AsyncLowLevelConnection,
{
    /// Resumes after the last mapping of an earlier query in the same order, with the same keys or any range, given its
    /// @async [token](AsyncStream::token).
    /// @blocking [token](Stream::token).
    /// An empty token means the beginning. Mappings with equal keys are ordered by document id.
    pub fn after(mut self, token: &str) -> Self {
        token.clone_into(&mut self.after);
        self
    }

    /// Streams the mappings from one snapshot, in bounded memory.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    pub async fn stream(self) -> Result<AsyncStream<ViewMapping<V>>> {
        self.stream_of(false, stream::mapping::<V>).await
    }

    /// Streams the mappings with their documents, from one snapshot, like [`query_with_docs`](Self::query_with_docs).
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    pub async fn stream_with_docs(self) -> Result<AsyncStream<MappingWithDocument<V>>> {
        self.stream_of(true, stream::mapping_with_document::<V>)
            .await
    }

    /// Streams the mappings with their deserialized documents, from one snapshot.
    /// @blocking
    /// @blocking ```
    /// @blocking # fn main() -> Result<(), bonsaidb_local::Error> {
    /// @blocking # let folder = tempfile::tempdir()?;
    /// @blocking use bonsaidb_core::connection::Connection;
    /// @blocking # use bonsaidb_core::define_basic_mapped_view;
    /// @blocking # use bonsaidb_core::document::{CollectionDocument, Emit};
    /// @blocking # use bonsaidb_core::schema::{Collection, SerializedCollection};
    /// @blocking # use bonsaidb_local::Database;
    /// @blocking # use bonsaidb_local::config::{Builder, StorageConfiguration};
    /// @blocking # use serde::{Deserialize, Serialize};
    /// @blocking # #[derive(Debug, Serialize, Deserialize, Collection)]
    /// @blocking # #[collection(name = "notes", views = [ByAuthor])]
    /// @blocking # pub struct Note { author: String, text: String }
    /// @blocking # define_basic_mapped_view!(
    /// @blocking #     ByAuthor, Note, 0, "by-author", String,
    /// @blocking #     |note: CollectionDocument<Note>| { note.header.emit_key(note.contents.author) }
    /// @blocking # );
    /// @blocking # let db = Database::open::<Note>(StorageConfiguration::new(folder.path()))?;
    /// @blocking # for text in ["one", "two"] {
    /// @blocking #     Note { author: "ana".to_owned(), text: text.to_owned() }.push_into(&db)?;
    /// @blocking # }
    /// @blocking for found in db.view::<ByAuthor>().with_key("ana").stream_with_collection_docs()? {
    /// @blocking     let (mapping, note) = found?;
    /// @blocking     println!("{}: {}", mapping.key, note.contents.text);
    /// @blocking }
    /// @blocking # Ok(())
    /// @blocking # }
    /// @blocking ```
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    pub async fn stream_with_collection_docs(
        self,
    ) -> Result<AsyncStream<MappingWithCollectionDocument<V>>>
    where
        V::Collection: SerializedCollection,
    {
        self.stream_of(true, stream::mapping_with_collection_document::<V>)
            .await
    }

    async fn stream_of<T>(self, with_documents: bool, take: NextItem<T>) -> Result<AsyncStream<T>> {
        let query = self.to_query()?;
        let selection = query.select(self.sort, self.limit, with_documents);
        stream::open_async(self.connection, selection, take).await
    }

    pub(super) fn to_query(&self) -> Result<ViewQuery> {
        let key = self.key.as_ref().map(QueryKey::serialized).transpose()?;
        let view = self.connection.schematic().view::<V>()?.view_name();
        Ok(ViewQuery {
            view,
            key,
            prefix: self.prefix.clone().into(),
            after: self.after.clone(),
            order: self.sort,
            limit: self.limit,
            access_policy: self.access_policy,
            skip_unreadable: self.skip_unreadable,
            unconfined: None,
        })
    }

    pub(super) async fn read_all(self, with_documents: bool) -> Result<MappedSerializedDocuments> {
        let query = self.to_query()?;
        let selection = query.select(self.sort, self.limit, with_documents);
        let page = stream::read_all_async(self.connection, selection).await?;
        page.try_into()
    }
}
