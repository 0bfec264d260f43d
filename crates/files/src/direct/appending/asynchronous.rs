//! The buffered file writer for Tokio's `AsyncWrite`.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use bonsaidb_core::Result;
use bonsaidb_core::connection::AsyncConnection;
use tokio::io::AsyncWrite;
use tokio::runtime::Handle;

use super::{WriteBuffer, default_buffer_size};
use crate::direct::{Async, File};
use crate::layout::FileLayout;

/// An append in flight. It returns its buffer, so that a refused append can be retried.
type Appending = Pin<Box<dyn Future<Output = (Result<()>, Vec<u8>)> + Send>>;

/// The async counterpart of [`BufferedAppend`](super::BufferedAppend).
///
/// It implements Tokio's `AsyncWrite`. Dropping it spawns a task that appends the rest and ignores errors. Outside a
/// runtime the rest is lost, so call `flush` first.
pub struct AsyncBufferedAppend<'a, Config, D>
where
    Config: FileLayout,
    D: AsyncConnection + Clone + 'static,
{
    file: &'a mut File<Async<D>, Config>,
    buffer: WriteBuffer,
    /// It is never locked: the lock makes it `Sync`.
    appending: Mutex<Option<Appending>>,
}

impl<'a, Config, D> AsyncBufferedAppend<'a, Config, D>
where
    Config: FileLayout,
    D: AsyncConnection + Clone + 'static,
{
    pub(crate) fn new(file: &'a mut File<Async<D>, Config>) -> Self {
        Self {
            file,
            buffer: WriteBuffer::new(default_buffer_size::<Config>()),
            appending: Mutex::new(None),
        }
    }

    /// Flushes, then sets the buffer size.
    ///
    /// # Errors
    ///
    /// Those of the flush, which leave the size unchanged.
    pub async fn set_buffer_size(&mut self, size_in_bytes: usize) -> io::Result<()> {
        poll_fn(|context| self.poll_append(context)).await?;
        self.buffer = WriteBuffer::new(size_in_bytes);
        Ok(())
    }

    fn appending(&mut self) -> &mut Option<Appending> {
        self.appending
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Appends the buffer. No write is accepted until that completes.
    fn poll_append(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.buffer.check()?;
        if self.appending().is_none() && !self.buffer.bytes.is_empty() {
            let bytes = std::mem::take(&mut self.buffer.bytes);
            *self.appending() = Some(append::<Config, D>(self.file, bytes));
        }
        let Some(appending) = self.appending() else {
            return Poll::Ready(Ok(()));
        };
        let (appended, bytes) = ready!(appending.as_mut().poll(context));
        *self.appending() = None;
        self.buffer.bytes = bytes;
        Poll::Ready(self.buffer.record(appended))
    }
}

fn append<Config, D>(file: &File<Async<D>, Config>, bytes: Vec<u8>) -> Appending
where
    Config: FileLayout,
    D: AsyncConnection + Clone + 'static,
{
    let file = file.clone();
    Box::pin(async move { (file.append(&bytes).await, bytes) })
}

impl<Config, D> AsyncWrite for AsyncBufferedAppend<'_, Config, D>
where
    Config: FileLayout,
    D: AsyncConnection + Clone + 'static,
{
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        let writer = self.get_mut();
        writer.buffer.check()?;
        if writer.buffer.is_full() || writer.appending().is_some() {
            ready!(writer.poll_append(context))?;
        }
        Poll::Ready(Ok(writer.buffer.fill(data)))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().poll_append(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_flush(context)
    }
}

impl<Config, D> Drop for AsyncBufferedAppend<'_, Config, D>
where
    Config: FileLayout,
    D: AsyncConnection + Clone + 'static,
{
    fn drop(&mut self) {
        let bytes = std::mem::take(&mut self.buffer.bytes);
        let in_flight = self.appending().take();
        let in_flight = in_flight.or_else(|| {
            let has_rest = !bytes.is_empty();
            has_rest.then(|| append::<Config, D>(self.file, bytes))
        });
        if let (Some(in_flight), Ok(runtime)) = (in_flight, Handle::try_current()) {
            runtime.spawn(in_flight);
        }
    }
}

bonsaidb_core::internal::debug_fields!(
    [Config: FileLayout, D: AsyncConnection + Clone]
    self => AsyncBufferedAppend<'_, Config, D> {
        file: self.file,
        buffered: self.buffer.bytes.len(),
    }
);
