//! Live queries: the result of a query now, and again after each change that may affect it.

#[cfg(feature = "async")]
mod asynchronous;

use std::time::Duration;

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
pub use self::asynchronous::AsyncLiveQuery;
use super::Find;
use super::connection_ref::Targets;
use super::filter_watch::FilterWatch;
use crate::expr::syntax::Joined;
use crate::request::query::Query;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::document::CollectionDocument;
use crate::typed::schema::SerializedCollection;
use crate::{Error, Result};

impl<Cn, C> Find<'_, Cn, C>
where
    Cn: LowLevelConnection + Send + Sync,
    C: SerializedCollection + 'static,
{
    /// Yields the [documents](Self::documents) now, and after each change that may affect them.
    pub fn watch<'b>(self) -> LiveQuery<'b, Vec<CollectionDocument<C>>>
    where
        Cn: 'b,
    {
        self.watch_with(Find::documents)
    }

    /// Like [`watch`](Self::watch), for any result of the query: `watch_with(|q| q.count())`. It watches the documents that
    /// match the filter, and all of a collection that the query joins or [includes](Self::include). It does not watch what else `run` reads.
    pub fn watch_with<'b, T>(
        self,
        mut run: impl FnMut(Find<'b, Cn, C>) -> Result<T> + Send + 'b,
    ) -> LiveQuery<'b, T>
    where
        Cn: 'b,
    {
        let targets = Targets::default();
        let find: Find<'b, Cn, C> = match self.into_owned(&targets) {
            Ok(find) => find,
            Err(error) => return LiveQuery::failed(error),
        };
        let connection = find.connection.clone();
        LiveQuery {
            state: State::new(find.query.clone(), targets),
            wait: Box::new(move |state, timeout| state.wait(&*connection, timeout)),
            run: Box::new(move || run(find.clone())),
        }
    }
}

/// The results of a query, from [`Find::watch`]. The iterator yields the current one at once, and then blocks until a
/// document changes that matches the filter, or that matched it.
///
/// The query runs when a result is requested, so several changes give one result. It may equal the previous one.
///
/// The iterator continues after an error of the query, or of the network. It ends after an error that prevents watching:
/// an invalid filter, a missing permission, an exceeded limit, or a deleted or closed database.
///
/// It owns a clone of the database handle, so it can move to another thread, and keeps an embedded storage open. The lifetime is
/// `'static`, unless the closure of `watch_with` borrows something.
#[must_use]
pub struct LiveQuery<'a, T> {
    state: State,
    wait: Box<Wait<'a>>,
    run: Box<dyn FnMut() -> Result<T> + Send + 'a>,
}

/// [`State::wait`] on the connection.
type Wait<'a> = dyn Fn(&mut State, Duration) -> Result<bool> + Send + 'a;

impl<T> LiveQuery<'_, T> {
    /// Returns a live query that yields this error, and ends.
    fn failed(error: Error) -> Self {
        Self {
            state: State {
                watch: Err(error.clone()),
                has_ended: false,
                targets: Targets::default(),
            },
            wait: Box::new(|state, _| {
                state.has_ended = true;
                Ok(true)
            }),
            run: Box::new(move || Err(error.clone())),
        }
    }

    /// Returns the next result, or `None` if nothing has changed within `timeout`. Zero only checks for a change.
    ///
    /// # Errors
    ///
    /// The errors of the query, too many subscriptions, or a closed database. One that ends the iterator is returned at each call.
    pub fn next_timeout(&mut self, timeout: Duration) -> Result<Option<T>> {
        if !(self.wait)(&mut self.state, timeout)? {
            return Ok(None);
        }
        self.state.record((self.run)()).map(Some)
    }
}

impl<T> Iterator for LiveQuery<'_, T> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.state.has_ended {
            return None;
        }
        self.next_timeout(Duration::MAX).transpose()
    }
}

impl<T> std::fmt::Debug for LiveQuery<'_, T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("LiveQuery").field(&self.state.watch).finish()
    }
}

/// The subscription of a live query.
struct State {
    /// The watch, or the error that ends it.
    watch: Result<FilterWatch>,
    /// Whether that error was returned.
    has_ended: bool,
    targets: Targets,
}

#[twin(methods, optional)]
impl State {
    fn new(query: Query, targets: Targets) -> Self {
        targets.lock().extend(query.relations());
        Self {
            watch: Ok(FilterWatch::new(query.collection, query.filter)),
            has_ended: false,
            targets,
        }
    }

    /// Returns true when the query must run.
    async fn wait_async<Cn: AsyncLowLevelConnection>(
        &mut self,
        connection: &Cn,
        timeout: Duration,
    ) -> Result<bool> {
        let changed = match &mut self.watch {
            Ok(watch) => {
                watch.include(&self.targets.lock());
                watch.changed_async(connection, timeout).await
            }
            Err(error) => Err(error.clone()),
        };
        if let Err(error) = &changed
            && !is_transient(error)
        {
            (self.watch, self.has_ended) = (Err(error.clone()), true);
        }
        self.record(changed)
    }

    /// Makes a query that did not reach the data run again, without a further change.
    fn record<T>(&mut self, result: Result<T>) -> Result<T> {
        if let (Ok(watch), Err(error)) = (&mut self.watch, &result)
            && is_transient(error)
        {
            watch.forget_version();
        }
        result
    }
}

fn is_transient(error: &Error) -> bool {
    error.is_of_client() || matches!(error, Error::Networking(_) | Error::Unavailable(_))
}
