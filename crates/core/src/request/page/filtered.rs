//! A client-side predicate filter on a stream of query results. Unlike `Iterator::filter`, it keeps the pagination
//! token accessible.

use std::fmt::Debug;
#[cfg(feature = "async")]
use std::{pin::Pin, task::Context, task::Poll};

#[cfg(feature = "async")]
use super::AsyncStream;
use super::Stream;
use crate::Result;

/// A filtered stream, from [`Stream::filter`] or [`AsyncStream::filter`].
#[must_use]
pub struct Filtered<S, F> {
    stream: S,
    filter: F,
}

impl<S, F> Filtered<S, F> {
    pub(super) const fn new(stream: S, filter: F) -> Self {
        Self { stream, filter }
    }
}

/// Returns whether `item` passes the filter. Errors always do.
fn passes<T>(item: &Result<T>, filter: &mut impl FnMut(&T) -> bool) -> bool {
    item.as_ref().map_or(true, filter)
}

impl<T, F: FnMut(&T) -> bool> Iterator for Filtered<Stream<T>, F> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        self.stream.find(|item| passes(item, &mut self.filter))
    }
}

#[bonsaidb_macros::twin(optional)]
impl<T, F> Filtered<AsyncStream<T>, F> {
    /// Returns the page token of the last item examined. See [`AsyncStream::token`].
    pub fn token(&self) -> String {
        self.stream.token()
    }
}

#[cfg(feature = "async")]
impl<T, F: FnMut(&T) -> bool> Filtered<AsyncStream<T>, F> {
    /// Returns the next item that passes the filter. This method is cancel safe.
    pub async fn next(&mut self) -> Option<Result<T>> {
        std::future::poll_fn(|context| futures_core::Stream::poll_next(Pin::new(self), context))
            .await
    }
}

/// The filter is never pinned.
impl<S, F> Unpin for Filtered<S, F> {}

#[cfg(feature = "async")]
impl<T, F: FnMut(&T) -> bool> futures_core::Stream for Filtered<AsyncStream<T>, F> {
    type Item = Result<T>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            match this.stream.poll_item(context) {
                Poll::Ready(Some(item)) if !passes(&item, &mut this.filter) => {}
                polled => return polled,
            }
        }
    }
}

crate::support::debug_fields!([S: Debug, F] self => Filtered<S, F> { stream: self.stream });
