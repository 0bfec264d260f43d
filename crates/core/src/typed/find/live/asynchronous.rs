//! Live queries as async streams.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;

use super::State;
use crate::Result;
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::document::CollectionDocument;
use crate::typed::find::AsyncFind;
use crate::typed::find::connection_ref::Targets;
use crate::typed::schema::SerializedCollection;

impl<'a, Cn: AsyncLowLevelConnection, C: SerializedCollection + 'static> AsyncFind<'a, Cn, C> {
    /// Yields the [documents](Self::documents) now, and after each change that may affect them.
    pub fn watch<'b>(self) -> AsyncLiveQuery<'b, Vec<CollectionDocument<C>>>
    where
        Cn: 'b,
    {
        self.watch_with(AsyncFind::documents)
    }

    /// Like [`watch`](Self::watch), for any result of the query: `watch_with(|q| q.count())`. It watches the documents that
    /// match the filter, and all of a collection that the query [includes](Self::include). It does not watch what else `run` reads.
    pub fn watch_with<'b, T, Running>(
        self,
        run: impl FnMut(AsyncFind<'b, Cn, C>) -> Running + Send + 'b,
    ) -> AsyncLiveQuery<'b, T>
    where
        Cn: 'b,
        Running: Future<Output = Result<T>> + Send,
    {
        let targets = Targets::default();
        let find: AsyncFind<'b, Cn, C> = match self.into_owned(&targets) {
            Ok(find) => find,
            Err(error) => {
                let only = async move { (Err(error), AsyncLiveQuery(None)) };
                return AsyncLiveQuery(Some(Box::pin(only)));
            }
        };
        let state = State::new(find.query.clone(), targets);
        find.results(state, run)
    }

    fn results<T, Running>(
        self,
        mut state: State,
        mut run: impl FnMut(Self) -> Running + Send + 'a,
    ) -> AsyncLiveQuery<'a, T>
    where
        Running: Future<Output = Result<T>> + Send,
    {
        if state.has_ended {
            return AsyncLiveQuery(None);
        }
        AsyncLiveQuery(Some(Box::pin(async move {
            let result = match state.wait_async(&*self.connection, Duration::MAX).await {
                Ok(_) => state.record(run(self.clone()).await),
                Err(error) => Err(error),
            };
            (result, self.results(state, run))
        })))
    }
}

/// The results of a query as a [`Stream`], from [`AsyncFind::watch`]. It behaves like [`LiveQuery`](super::LiveQuery), and holds
/// no thread while it waits. It borrows no handle, so a task can own it, and a handler of a web server can return it.
#[must_use]
pub struct AsyncLiveQuery<'a, T>(Option<Pin<Box<Step<'a, T>>>>);

/// The future of the next result, and of the rest of the stream.
type Step<'a, T> = dyn Future<Output = (Result<T>, AsyncLiveQuery<'a, T>)> + Send + 'a;

impl<T> AsyncLiveQuery<'_, T> {
    /// Waits for the next result. This method is cancel safe, so it can be given a timeout.
    pub async fn next(&mut self) -> Option<Result<T>> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }
}

impl<T> Stream for AsyncLiveQuery<'_, T> {
    type Item = Result<T>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(step) = &mut self.0 else {
            return Poll::Ready(None);
        };
        let (result, rest) = ready!(step.as_mut().poll(context));
        *self = rest;
        Poll::Ready(Some(result))
    }
}

impl<T> std::fmt::Debug for AsyncLiveQuery<'_, T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AsyncLiveQuery").finish_non_exhaustive()
    }
}
