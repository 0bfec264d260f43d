//! Flush pipelining: the connection's task executes short requests itself, and queues their responses until their commits are durable.
//!
//! A waiting transaction then holds no task and no future, a group commit wakes each connection once, and its responses leave in one
//! write. See Johnson et al., "Aether: A Scalable Approach to Logging" (VLDB 2010), section 4.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bonsaidb_core::Error;
use bonsaidb_core::internal::request::Request;
use bonsaidb_local::internal::{Commit, Databases, Inline};
use bonsaidb_wire::{Envelope, Fault, decode, encode};

use super::channel::Reply;
use super::requests::has_bookmark;
use super::{Connection, limits};
use crate::metrics::RequestTimer;

/// The executed requests of one connection, oldest first. All databases share one WAL, so they commit in this order.
pub(super) type Pipeline = VecDeque<(Commit, Executed)>;

/// A request whose response is not sent yet.
pub(super) struct Executed {
    pub id: u32,
    body: Vec<u8>,
    has_bookmark: bool,
    timer: RequestTimer,
    reply: Result<Reply, Fault>,
}

impl Connection {
    /// Starts a request: inline if nothing can make it wait before its commit, and otherwise as a future.
    pub(super) fn start(self: &Arc<Self>, id: u32, mut body: Vec<u8>, pipeline: &mut Pipeline) {
        // The task of an unprivileged connection may be paused.
        let may_run = body.len() <= limits::SMALL_BYTES
            && self.quota.is_privileged()
            && self.quota.current().is_available();
        let (meter, mut decoded) = (self.quota.meter(), None);
        let execute = || meter.measure(|| self.execute_inline(id, &mut body, &mut decoded));
        let Some(Some((executed, commit))) = may_run.then(execute) else {
            return self.begin(id, body, decoded);
        };
        meter.begin().end(executed.reply.is_ok());
        match commit {
            Some(commit) => pipeline.push_back((commit, executed)),
            None => self.complete(executed),
        }
    }

    /// Takes `body` if the request has run. Otherwise the general path runs it, or reports why it is invalid. It need not decode
    /// a request again that is left in `decoded`.
    fn execute_inline(
        &self,
        id: u32,
        body: &mut Vec<u8>,
        decoded: &mut Option<Request>,
    ) -> Option<(Executed, Option<Commit>)> {
        let envelope = decode::<Envelope<'_>>(body).ok()?;
        let name = envelope
            .database
            .filter(|name| limits::check_name(name).is_ok())?;
        *decoded = decode(envelope.operation).ok();
        let request = decoded.take_if(|request| Inline::is_possible(request))?;
        let context = self.context_of(&envelope, request.effect()).ok()?;
        let database = Databases(self.client.storage_for(envelope.session).as_blocking())
            .if_open(name)?
            .with_context(context)
            .with_caller(self.known_types(&envelope)?);
        let (operation, since) = (request.name(), std::time::Instant::now());
        let (reply, commit) = match catch_unwind(AssertUnwindSafe(|| database.try_inline(request)))
        {
            Ok(Inline::Declined(request)) => {
                *decoded = Some(request);
                return None;
            }
            Ok(Inline::Executed(result, commit)) => (
                result
                    .and_then(|response| encode(&response))
                    .map_err(Fault::from),
                commit,
            ),
            Err(_) => (Err(crate::detached::panicked()), None),
        };
        let timer = self
            .server
            .state
            .metrics
            .begin_at(since, self.protocol(), operation);
        let executed = Executed {
            id,
            has_bookmark: has_bookmark(&envelope),
            body: std::mem::take(body),
            timer,
            reply: reply.map(Reply::Whole),
        };
        Some((executed, commit))
    }

    /// Sends the responses whose commits have ended. The task is woken when the next one ends.
    pub(super) fn poll_pipeline(
        self: &Arc<Self>,
        pipeline: &mut Pipeline,
        context: &mut Context<'_>,
    ) {
        while let Some((commit, _)) = pipeline.front_mut()
            && let Poll::Ready(committed) = Pin::new(commit).poll(context)
            && let Some((_, mut executed)) = pipeline.pop_front()
        {
            if let Err(error) = committed {
                executed.reply = Err(Error::from(error).into());
            }
            self.complete(executed);
        }
    }

    fn complete(
        self: &Arc<Self>,
        Executed {
            id,
            body,
            has_bookmark,
            timer,
            reply,
        }: Executed,
    ) {
        let connection = Arc::clone(self);
        self.run(id, async move {
            let reply = connection
                .finish(&body, has_bookmark, timer, false, reply)
                .await;
            connection.channel.respond(id, reply).await;
        });
    }
}
