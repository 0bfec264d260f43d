//! Streams: the documents of a list or the mappings of a query one by one, with one page of them in memory.
//!
//! A [`Selection`] says what is read, as data; a connection answers with [`AsyncPages`]; [`items`] makes documents and
//! mappings of a page, and [`token`] says where a program goes on. What is here joins them.

mod filtered;
mod flat;
mod items;
mod pages;
#[cfg(feature = "async")]
mod polling;
mod token;

use std::fmt::{self, Debug};

use bonsaidb_macros::twin;

pub use self::filtered::Filtered;
pub use self::flat::FlatDocuments;
use self::items::Items;
pub(crate) use self::items::{
    Take, collection_document, document, mapping, mapping_with_collection_document,
    mapping_with_document,
};
#[cfg(feature = "async")]
pub use self::pages::AsyncPages;
pub use self::pages::{DamagedDocument, Page, Pages, Selection};
pub(crate) use self::pages::{first_page, read_at_once};
#[cfg(feature = "async")]
pub(crate) use self::pages::{first_page_async, read_at_once_async};
pub use self::token::Position;
pub(crate) use self::token::{Source, ids_after, position};
use crate::Error;
#[cfg(feature = "async")]
use crate::connection::AsyncLowLevelConnection;
use crate::connection::LowLevelConnection;

/// The items of a list or a query, one after the other, from the state of the moment when it began.
///
/// @blocking It is an iterator. `stream` of [`SerializedCollection::all`](crate::schema::SerializedCollection::all) and
/// @blocking `list`, and of [`Connection::view`](crate::connection::Connection::view), returns one.
/// @async It implements `Stream` of the crate `futures-core`, and has [`next`](Self::next) for programs that need no other
/// @async method. `stream` of [`SerializedCollection::all_async`](crate::schema::SerializedCollection::all_async) and
/// @async `list_async`, and of [`AsyncConnection::view`](crate::connection::AsyncConnection::view), returns one.
///
/// Some 64 KiB of documents are in memory at a time, or one that is longer, and over a network some 256 KiB beside them.
/// The stream borrows nothing: it can be returned, stored, or handed to another task.
///
/// - **What is written meanwhile does not show**, however long it takes. The space of what is overwritten or deleted meanwhile cannot be used
///   again before the stream has ended or is dropped, on a server neither.
/// - **A document that cannot be read is one error**, which names it. The stream goes on behind it if it is asked to.
/// - **After any other error it has ended**, such as that of a lost connection: another connection cannot go on in the state of that moment.
///   The program can go on in a newer one, behind the last item, by its [`token`](Self::token).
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
/// @async /// Returns 20 notes behind a token, which is empty at first, and the token of the next ones.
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
    /// Nothing after the last page.
    #[only(async)]
    reading: Option<polling::Reading>,
    /// Nothing after the last page.
    #[only(blocking)]
    pages: Option<Box<dyn Pages>>,
}

#[twin(optional)]
impl<T> AsyncStream<T> {
    /// Begins, and waits for the first page. `token` is where the selection begins.
    pub(crate) async fn begin<C: AsyncLowLevelConnection>(
        connection: &C,
        selection: Selection,
        token: String,
        take: Take<T>,
    ) -> Result<Self, Error> {
        let source = selection.source();
        let after = match &selection {
            Selection::Mappings { query, .. } => query.after.clone(),
            Selection::Documents { .. } => None,
        };
        let (first, pages) = first_page_async(connection, selection, &token).await?;
        let epoch = first.as_ref().map_or(0, |page| page.epoch);
        let mut items = Items::new(take, token, after, (source, epoch));
        let has_more = first.is_some();
        items.fill(first.unwrap_or_default());
        Ok(Self {
            items,
            #[only(async)]
            reading: has_more.then(|| polling::read(pages)),
            #[only(blocking)]
            pages: has_more.then_some(pages),
        })
    }

    /// Returns the text by which `after` of a list or a query goes on behind the last item that was taken. It has letters,
    /// digits and dots alone, so that it fits into an address.
    ///
    /// If nothing was taken, it is the one that the stream has begun with, or an empty one, which is the beginning. It tells the id of a document, and the key
    /// of a mapping, to those who can read it, and shows them no more than the list or query that it is given to.
    #[must_use]
    pub fn token(&self) -> String {
        self.items.token()
    }

    /// Leaves out items for which `filter` returns false. They are read all the same: where a view can select them, its
    /// keys are the better way. Errors are not left out.
    pub const fn filter<F: FnMut(&T) -> bool>(self, filter: F) -> Filtered<Self, F> {
        Filtered::new(self, filter)
    }
}

impl<T> Iterator for Stream<T> {
    type Item = Result<T, Error>;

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
