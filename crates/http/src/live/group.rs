//! The background task of a live query. It reruns the query after each relevant change, and shares the result among all
//! clients that subscribe to it.
//!
//! 1. Each query has at most one group that new listeners can join.
//! 2. A change after the start of an evaluation causes another evaluation. So does a transient failure.
//! 3. The task ends when no listener is left, the group is evicted, or the storage closes. That ends the listeners' streams.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bonsaidb_core::Error;
use bonsaidb_core::document::Revision;
use bonsaidb_local::AsyncStorage;
use bonsaidb_server::internal::lock;
use data_encoding::HEXLOWER;
use futures_util::FutureExt;
use tokio::sync::watch;
use tokio::time::sleep;

use super::budget::{Reservation, too_many};
use super::source::Source;
use super::subscriptions::{POLL_INTERVAL, Subscriptions};
use super::{DEPENDENCIES, INTERVAL, Live, QueryKey, patch};
use crate::message::{Body, LIVE, Method, Request};
use crate::problem::{Problem, Result};
use crate::server_sent::event;

/// The number of hash bytes in an event id.
const ID_BYTES: usize = 16;

/// The result of an evaluation, shared by all listeners.
#[derive(Debug)]
pub struct Evaluation {
    /// A hash of the result, which is stable across restarts.
    pub id: String,
    /// The event that clients get.
    pub event: Vec<u8>,
    pub problem: Option<Problem>,
    /// The id of the former result, and a shorter event for the clients that have that.
    pub patch: Option<(String, Vec<u8>)>,
    /// The hashes of its items, if it is a list.
    items: Vec<u128>,
}

impl Evaluation {
    fn new(result: Result<(Vec<u8>, Option<String>)>, former: Option<&Self>) -> Self {
        let (body, token, problem) = match result {
            Ok((body, token)) => (body, token, None),
            Err(problem) => (
                serde_json::to_vec(&problem).unwrap_or_default(),
                None,
                Some(problem),
            ),
        };
        // A page token differs after each transaction, which makes no new result.
        let stable = token.map(|token| String::from_utf8_lossy(&body).replace(&token, ""));
        let hash = Revision::new(stable.as_ref().map_or(&body[..], String::as_bytes)).sha256;
        let id = HEXLOWER.encode(&hash[..ID_BYTES]);
        let name = problem.as_ref().map(|_| "problem");
        let (items, patch) =
            patch::compare(former.map_or(&[], |former| &former.items), &body).unzip();
        let patch = former.zip(patch.filter(|patch| patch.len() < body.len() / 2));
        Self {
            event: event(Some(&id), name, &body),
            patch: patch.map(|(former, patch)| {
                (
                    former.id.clone(),
                    event(Some(&id), Some("patch"), patch.as_bytes()),
                )
            }),
            items: items.unwrap_or_default(),
            id,
            problem,
        }
    }

    /// Whether it may succeed without a change of the data, as after an election or on a disk that has room again.
    fn is_transient_failure(&self) -> bool {
        self.problem
            .as_ref()
            .is_some_and(|problem| problem.status > 500)
    }

    fn bytes(&self) -> usize {
        self.event.len()
            + size_of_val(&self.items[..])
            + self.patch.as_ref().map_or(0, |(_, event)| event.len())
    }
}

/// The latest result, or `None` before the first.
pub type Latest = Option<Arc<Evaluation>>;

/// The state of a group's task.
pub struct Group {
    pub live: Live,
    pub key: QueryKey,
    pub source: Source,
    /// The handle that evaluates the query.
    pub client: AsyncStorage,
    pub reservation: Reservation,
    pub latest: Arc<watch::Sender<Latest>>,
}

impl Group {
    pub async fn run(self) {
        let live = &self.live.0;
        let mut source = self.source.clone();
        // Subscribe before evaluating, so that no change is missed.
        while let Ok(subscriptions) = source.subscribe(&live.storage, &self.client).await {
            let mut changed = pin!(self.follow(&mut source, subscriptions));
            loop {
                tokio::select! {
                    () = &mut changed => break,
                    () = self.reservation.evicted.notified() =>
                        return self.publish(Evaluation::new(Err(too_many()), None)),
                    () = self.latest.closed() => if self.live.remove_unused(&self) {
                        return;
                    },
                }
            }
        }
    }

    /// Evaluates the query, and waits until that is due again.
    async fn follow(&self, source: &mut Source, subscriptions: Subscriptions) {
        let covered = async {
            let new = self.refresh().await;
            if (self.latest.borrow().as_deref()).is_some_and(Evaluation::is_transient_failure) {
                sleep(POLL_INTERVAL).await;
                return Err(());
            }
            let Source::Documents(documents) = source else {
                return Ok(());
            };
            // The subscriptions would miss a change of a document that is newly included.
            match std::mem::replace(&mut documents.dependencies, new) {
                old @ Some(_) if old != documents.dependencies => Err(()),
                _ => Ok(()),
            }
        };
        let _ = tokio::try_join!(covered, subscriptions.changed().map(Ok));
    }

    /// Evaluates the query, and waits out the minimum interval. Returns the dependencies of the result.
    async fn refresh(&self) -> Option<String> {
        let (begun, mut dependencies) = (Instant::now(), None);
        let (result, former) = (
            self.evaluate(&mut dependencies).await,
            self.latest.borrow().clone(),
        );
        self.publish(Evaluation::new(result, former.as_deref()));
        drop(former);
        // Limit a slow query to a duty cycle of 50 %.
        let elapsed = begun.elapsed();
        sleep(elapsed.max(INTERVAL.saturating_sub(elapsed))).await;
        dependencies
    }

    /// Runs the query with the group's permissions. Returns the body, and its page token.
    async fn evaluate(
        &self,
        dependencies: &mut Option<String>,
    ) -> Result<(Vec<u8>, Option<String>)> {
        let live = &self.live.0;
        let _permits = (
            self.reservation.permits.acquire().await,
            live.permits.acquire().await,
        );
        live.evaluations.fetch_add(1, Ordering::Relaxed);
        let mut request = Request::new(Method::Get, []).with_header(LIVE, "");
        request.target = self.key.target.to_string();
        let response = (live.respond)(self.client.clone(), request).await;
        let Body::Whole(body) = response.body else {
            return Err(Problem::invalid("a stream cannot be a live query"));
        };
        if response.status < 400 {
            let header = |wanted| {
                response
                    .headers
                    .iter()
                    .find(|(name, _)| name == wanted)
                    .map(|(_, value)| value.clone())
            };
            *dependencies = header(DEPENDENCIES);
            return Ok((body, header(LIVE)));
        }
        let problem = serde_json::from_slice(&body);
        Err(problem.map_err(Error::internal)?)
    }

    fn publish(&self, mut result: Evaluation) {
        let resized = lock(&self.live.0.budget).resize(&self.reservation, result.bytes());
        if let Err(problem) = resized {
            result = Evaluation::new(Err(problem), None);
        }
        self.latest.send_if_modified(|latest| {
            let is_new = latest.as_ref().is_none_or(|latest| latest.id != result.id);
            if is_new {
                *latest = Some(Arc::new(result));
            }
            is_new
        });
    }
}

impl Drop for Group {
    /// Also runs after a panic, so that no listener waits forever.
    fn drop(&mut self) {
        self.live.remove(self);
        lock(&self.live.0.budget).release(&self.reservation);
    }
}
