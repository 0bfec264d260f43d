//! `AsyncRead`, `AsyncSeek` and `Stream` for the file reader.

use std::io::{self, Seek, SeekFrom};
use std::ops::Range;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use bonsaidb_core::Result;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::document::OwnedDocument;
use futures_core::Stream;
use tokio::io::{AsyncRead, AsyncSeek, ReadBuf};

use super::{Contents, ids};
use crate::direct::Async;
use crate::layout::FileLayout;

type Fetched = (Range<u32>, Result<Vec<OwnedDocument>>);

/// The fetch in flight. The mutex is never locked; it only provides `Sync`.
#[derive(Default)]
pub(super) struct Fetching(Mutex<Option<Pin<Box<dyn Future<Output = Fetched> + Send>>>>);

impl Fetching {
    fn get(&mut self) -> &mut Option<Pin<Box<dyn Future<Output = Fetched> + Send>>> {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn stop(&mut self) {
        *self.get() = None;
    }
}

impl<D, Config> Contents<Async<D>, Config>
where
    D: AsyncConnection + Clone + Unpin + 'static,
    Config: FileLayout,
{
    /// Like [`load`](Self::load).
    fn poll_load(&mut self, context: &mut Context<'_>) -> Poll<io::Result<bool>> {
        while let Some(to_fetch) = self.cursor.to_fetch().map_err(io::Error::other)? {
            let fetching = self.fetching.get().get_or_insert_with(|| {
                let database = self.database.0.clone();
                let ids = ids(self.cursor.file(), to_fetch.clone());
                Box::pin(async move {
                    let name = Config::blocks_name();
                    let fetched = database.get_multiple_from_collection(&ids, &name).await;
                    (to_fetch, fetched)
                })
            });
            let (to_fetch, fetched) = ready!(fetching.as_mut().poll(context));
            self.fetching.stop();
            let accepted = fetched.and_then(|fetched| self.cursor.accept(to_fetch, fetched));
            accepted.map_err(io::Error::other)?;
        }
        Poll::Ready(Ok(self.cursor.remaining() > 0))
    }
}

impl<D, Config> AsyncRead for Contents<Async<D>, Config>
where
    D: AsyncConnection + Clone + Unpin + 'static,
    Config: FileLayout,
{
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let contents = self.get_mut();
        if buffer.remaining() > 0 && ready!(contents.poll_load(context))? {
            let read = contents.cursor.read(buffer.initialize_unfilled());
            buffer.advance(read);
        }
        Poll::Ready(Ok(()))
    }
}

impl<D, Config> AsyncSeek for Contents<Async<D>, Config>
where
    D: AsyncConnection + Clone + Unpin + 'static,
    Config: FileLayout,
{
    fn start_seek(self: Pin<&mut Self>, position: SeekFrom) -> io::Result<()> {
        self.get_mut().seek(position).map(drop)
    }

    fn poll_complete(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<u64>> {
        Poll::Ready(self.get_mut().stream_position())
    }
}

/// Yields the remaining blocks. The first item starts at the current position, and an error ends the stream.
impl<D, Config> Stream for Contents<Async<D>, Config>
where
    D: AsyncConnection + Clone + Unpin + 'static,
    Config: FileLayout,
{
    type Item = io::Result<Vec<u8>>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let contents = self.get_mut();
        if contents.has_failed {
            return Poll::Ready(None);
        }
        let loaded = ready!(contents.poll_load(context));
        Poll::Ready(contents.next_block(loaded))
    }
}
