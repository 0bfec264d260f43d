//! The `futures` `Stream` implementation for query results ([`AsyncStream`]), which fetches the next batch in a
//! cancel-safe way.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use super::{AsyncPages, AsyncStream, Page};
use crate::Result;

/// The future of the next page. The stream owns it, which makes `next` cancel safe.
pub(super) type PageFuture =
    Pin<Box<dyn Future<Output = Result<Option<(Page, Box<dyn AsyncPages>)>>> + Send>>;

pub(super) fn read(mut pages: Box<dyn AsyncPages>) -> PageFuture {
    Box::pin(async move {
        let page = pages.next_page().await?;
        Ok(page.map(|page| (page, pages)))
    })
}

impl<T> AsyncStream<T> {
    /// Returns the next item, or `None` after the last one. This method is cancel safe.
    pub async fn next(&mut self) -> Option<Result<T>> {
        poll_fn(|context| self.poll_item(context)).await
    }

    pub(super) fn poll_item(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<T>>> {
        loop {
            if let Some(item) = self.items.next() {
                return Poll::Ready(Some(item));
            }
            let Some(pending) = &mut self.pending else {
                return Poll::Ready(None);
            };
            let page = ready!(pending.as_mut().poll(context));
            self.pending = None;
            match page {
                Ok(Some((page, pages))) => {
                    self.items.fill(page);
                    self.pending = Some(read(pages));
                }
                Ok(None) => return Poll::Ready(None),
                Err(error) => return Poll::Ready(Some(Err(error))),
            }
        }
    }
}

impl<T> futures_core::Stream for AsyncStream<T> {
    type Item = Result<T>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_item(context)
    }
}
