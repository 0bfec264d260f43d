//! The inline execution of short async requests: the blocking layers run in the calling task, and a transaction returns its pending
//! commit instead of waiting for it.

use std::sync::OnceLock;

use bonsaidb_core::Result;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_engine::sync::WaitPolicy;
use bonsaidb_engine::write::PendingWrite;
use bonsaidb_store::Error::WouldBlock;

use super::direct::Direct;
use super::quick::{is_quick_to_plan, is_quick_to_read};
use crate::Database;

/// A commit in flight, as a future. Dropping it does not cancel the write.
pub type Commit = PendingWrite<()>;

/// The outcome of [`Database::try_inline`].
#[allow(clippy::large_enum_variant)] // a box would cost each request an allocation
pub enum Inline {
    /// The request has run. Its result, even an error, is valid only once the commit has succeeded, and must be withheld until then.
    Executed(Result<Response>, Option<Commit>),
    /// The request could block, and has not run.
    Declined(Request),
}

impl Inline {
    /// Whether requests of this kind can run inline: they only read, or their commit records their idempotency token.
    pub const fn is_possible(request: &Request) -> bool {
        match request {
            Request::Get(..) | Request::ClosureRead(_) => true,
            Request::Write(write) => write.is_of_documents(),
            _ => false,
        }
    }
}

impl Database {
    /// Authorizes and executes a point read or a small transaction on the calling thread, unless such work has recently been slow.
    #[doc(hidden)] // for servers
    pub fn try_inline(&self, request: Request) -> Inline {
        // The routing layer repeats a read of `_admin` whose replica was replaced.
        let reads_replica = || {
            self.is_internal()
                && self.state.name != ADMIN_DATABASE_NAME
                && self.shards() == 1
                && matches!(request, Request::Get(..))
        };
        let is_short = Inline::is_possible(&request)
            && !self.state.is_superseded()
            && self.state.writer.are_rules_ready()
            && (!self.is_distributed() || reads_replica())
            && match &request {
                Request::Write(write) => is_quick_to_plan(self, write),
                Request::ClosureRead(read) => is_quick_to_read(self, read),
                _ => true,
            };
        let Some(Some(_timer)) = is_short.then(|| self.state.scheduler.try_inline()) else {
            return Inline::Declined(request);
        };
        crate::span::enter_operation!(request.name(), self);
        let operator = self.as_operator();
        let deferred = Deferred(operator.as_ref().unwrap_or(self), OnceLock::new());
        let result = deferred.0.call_authorized(&deferred, request);
        match deferred.1.into_inner().transpose() {
            Ok(commit) => Inline::Executed(result.map_err(|error| self.explain(error)), commit),
            Err(request) => Inline::Declined(*request),
        }
    }
}

/// The bottom layer for one request. It keeps the commit of a transaction for its owner to await, or the request if it needs a lease.
struct Deferred<'a>(&'a Database, OnceLock<Result<Commit, Box<Request>>>);

impl Service for Deferred<'_> {
    fn call(&self, request: Request) -> Result<Response> {
        let access = || self.0.access().waiting(WaitPolicy::Inline);
        let pending = match &request {
            Request::Write(write) => access().submit(write),
            Request::ClosureRead(read) => match access().submit_read(read) {
                Err(error @ crate::Error::Store(WouldBlock)) => Err(error),
                read => return Ok(read?.wait()?.into()),
            },
            _ => return Direct(self.0).call(request),
        };
        if let Err(error @ crate::Error::Store(WouldBlock)) = pending {
            let _ = self.1.set(Err(Box::new(request)));
            return Err(error.into());
        }
        if self.0.is_distributed() {
            // The storage has become a cluster node during this call, so the write may have to be routed.
            return Direct(self.0).wait(pending, request);
        }
        let (result, commit) = pending?.split();
        let _ = self.1.set(Ok(commit));
        Ok(result?.into())
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        Direct(self.0).scan(selection, page_bytes)
    }
}
