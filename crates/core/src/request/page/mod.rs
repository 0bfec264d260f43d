//! Result streams: cursors over a collection scan or a view query, with one page of results in memory.
//!
//! A [`Selection`] describes the read, a connection returns [`Pages`], `items` iterates over them, and a [`Token`]
//! has the position to resume from.

mod binding;
mod filtered;
mod flat;
mod items;
mod pages;
#[cfg(feature = "async")]
mod polling;
mod position;
mod rows;
mod snapshot_id;
mod token;

use std::fmt::{self, Debug};

use bonsaidb_macros::twin;

pub use self::binding::Binding;
pub use self::filtered::Filtered;
pub use self::flat::FlatDocuments;
pub(crate) use self::items::{
    IncludedCursor, ItemKey, Items, NextItem, PageCursor, PositionedItem,
};
#[cfg(feature = "async")]
pub use self::pages::AsyncPages;
pub use self::pages::{DamagedDocument, Page, Pages, Selection};
pub use self::position::Position;
pub use self::snapshot_id::SnapshotId;
pub use self::token::Token;
use crate::Result;

/// The items of a list or a query, read from one MVCC snapshot.
///
/// @blocking It is an iterator. `stream` of [`SerializedCollection::all`](crate::schema::SerializedCollection::all) and
/// @blocking `list`, and of [`Connection::view`](crate::connection::Connection::view), returns one.
/// @async It implements `Stream` of the crate `futures-core`, and has [`next`](Self::next) for programs that need no other
/// @async method. `stream` of [`SerializedCollection::all_async`](crate::schema::SerializedCollection::all_async) and
/// @async `list_async`, and of [`AsyncConnection::view`](crate::connection::AsyncConnection::view), returns one.
///
/// About 64 KiB of documents, or one larger document, are in memory at a time; a network connection buffers about 256
/// KiB more. The stream borrows nothing: it can be returned, stored, or moved to another task.
///
/// - **Concurrent writes are invisible.** The space of documents overwritten or deleted meanwhile cannot be reused
///   until the stream ends or is dropped, also on a server.
/// - **An unreadable document is one error**, which names it. The stream can continue after it.
/// - **Any other error ends the stream**, such as a lost connection, since the snapshot is gone. Use the
///   [`token`](Self::token) to resume after the last item in a newer snapshot.
///
/// @blocking ```
/// @blocking # fn main() -> Result<(), bonsaidb_local::Error> {
/// @blocking # let folder = tempfile::tempdir()?;
/// @blocking use bonsaidb_core::schema::{Collection, SerializedCollection};
/// @blocking use bonsaidb_local::Database;
/// @blocking use bonsaidb_local::config::{Builder, StorageConfiguration};
/// @blocking use serde::{Deserialize, Serialize};
/// @blocking
/// @blocking #[derive(Debug, Serialize, Deserialize, Collection)]
/// @blocking #[collection(name = "notes")]
/// @blocking struct Note {
/// @blocking     text: String,
/// @blocking     is_done: bool,
/// @blocking }
/// @blocking
/// @blocking let db = Database::open::<Note>(StorageConfiguration::new(folder.path()))?;
/// @blocking # for number in 0..100 {
/// @blocking #     Note { text: number.to_string(), is_done: number % 2 == 0 }.push_into(&db)?;
/// @blocking # }
/// @blocking for note in Note::all(&db).stream()? {
/// @blocking     let note = note?;
/// @blocking     println!("{}: {}", note.header.id, note.contents.text);
/// @blocking }
/// @blocking
/// @blocking // The first 20 that are not done.
/// @blocking let mut open = Note::all(&db).stream()?.filter(|note| !note.contents.is_done);
/// @blocking let page = open.by_ref().take(20).collect::<Result<Vec<_>, _>>()?;
/// @blocking assert_eq!(page[19].contents.text, "39");
/// @blocking
/// @blocking // Later, perhaps for another request: the next ones.
/// @blocking let token = open.token();
/// @blocking let mut open = Note::all(&db).after(&token).stream()?.filter(|note| !note.contents.is_done);
/// @blocking assert_eq!(open.next().expect("there are 50")?.contents.text, "41");
/// @blocking # Ok(())
/// @blocking # }
/// @blocking ```
/// @async ```
/// @async use bonsaidb_core::Error;
/// @async use bonsaidb_core::connection::AsyncConnection;
/// @async use bonsaidb_core::schema::{Collection, SerializedCollection};
/// @async use serde::{Deserialize, Serialize};
/// @async
/// @async #[derive(Debug, Serialize, Deserialize, Collection)]
/// @async #[collection(name = "notes")]
/// @async struct Note {
/// @async     text: String,
/// @async }
/// @async
/// @async /// Returns 20 notes after a token, which is empty at first, and the token of the next ones.
/// @async async fn page(db: &impl AsyncConnection, token: &str) -> Result<(Vec<Note>, String), Error> {
/// @async     let mut notes = Note::all_async(db).descending().after(token).limit(20).stream().await?;
/// @async     let mut page = Vec::new();
/// @async     while let Some(note) = notes.next().await {
/// @async         page.push(note?.contents);
/// @async     }
/// @async     Ok((page, notes.token()))
/// @async }
/// @async ```
#[must_use]
#[twin(optional)]
pub struct AsyncStream<T> {
    items: Items<T>,
    /// `None` after the last page.
    #[only(async)]
    pending: Option<polling::PageFuture>,
    /// `None` after the last page.
    #[only(blocking)]
    pages: Option<Box<dyn Pages>>,
}

#[twin(optional)]
impl<T> AsyncStream<T> {
    /// Returns a stream of `items`, which continues with `pages` unless that is `None`.
    pub(crate) fn new(items: Items<T>, pages: Option<Box<dyn AsyncPages>>) -> Self {
        Self {
            items,
            #[only(async)]
            pending: pages.map(polling::read),
            #[only(blocking)]
            pages,
        }
    }

    /// Returns the page token of the last item consumed, for `after` of a list or a query. It is safe in a URL.
    /// It fits only the same collection or view, order and filter, but the bounds of ranges may change.
    ///
    /// Before the first item, it is the token that the stream started with, which may be empty. A token reveals a
    /// document id and a mapping's key. It grants no access beyond the list or query that it is passed to.
    pub fn token(&self) -> String {
        self.items.token()
    }

    /// Skips the items for which `filter` returns false, but never errors. Skipped items are still read, so prefer a
    /// view's keys where possible.
    pub const fn filter<F: FnMut(&T) -> bool>(self, filter: F) -> Filtered<Self, F> {
        Filtered::new(self, filter)
    }
}

impl<T> Iterator for Stream<T> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(item) = self.items.next() {
                return Some(item);
            }
            let mut pages = self.pages.take()?;
            match pages.next_flat_page() {
                Ok(Some(page)) => {
                    self.items.fill(page);
                    self.pages = Some(pages);
                }
                Ok(None) => return None,
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

#[twin(optional)]
impl<T> Debug for AsyncStream<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AsyncStream")
            .field("items", &self.items)
            .finish_non_exhaustive()
    }
}
