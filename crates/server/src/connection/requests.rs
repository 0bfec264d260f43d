//! The execution of a request: deduplication, metering, and its dispatch to a database.
//!
//! Every request runs through a handle of its session, so the storage authorizes it.

use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::SystemTime;

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::ArcBytes;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest};
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::internal::request::{
    AsyncService, PAGE_BYTES, Request, RequestContext, Response,
};
use bonsaidb_engine::sync::lock;
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use bonsaidb_wire::{Control, Envelope, Fault, decode, encode};
use futures_util::FutureExt;

use super::channel::{Reply, STALL_TIMEOUT};
use super::envelope::{Incoming, Operation, needs_worker};
use super::{Connection, limits};
use crate::metrics::{Protocol, RequestTimer, SlowRequest};
use crate::quota::Meter;

/// The state of a request after its first turn on a worker.
enum Begun {
    Done(Vec<u8>),
    Scan(Page, Box<dyn AsyncPages>),
    LongPoll(AsyncDatabase, Box<ChangeRequest>),
}

impl Connection {
    /// Executes a request and sends its response. A panic fails this request alone.
    pub(super) async fn serve(self: &Arc<Self>, id: u32, body: Vec<u8>, decoded: Option<Request>) {
        let reply = AssertUnwindSafe(self.reply(id, body, decoded))
            .catch_unwind()
            .await;
        let reply = reply.unwrap_or_else(|_| Err(crate::detached::panicked()));
        self.channel.respond(id, reply).await;
    }

    /// Decodes and executes a request, unless it is the retry of a write whose result the server has.
    async fn reply(
        self: &Arc<Self>,
        id: u32,
        body: Vec<u8>,
        decoded: Option<Request>,
    ) -> Result<Reply, Fault> {
        let body = ArcBytes::from(body);
        let memory = lock(&self.channel.buffers).large.remove(&id);
        let (state, meter) = (&self.server.state, self.quota.meter());
        let incoming = match meter
            .run(pin!(self.decode(&body, decoded, memory.is_some())))
            .await
        {
            Ok(Some(incoming)) => incoming,
            Ok(None) => return Err(Fault::unknown_types()),
            Err(error) => {
                let reply = Err(error.into());
                meter.begin().end(false);
                state.metrics.begin(self.protocol(), "unknown").end(&reply);
                return reply;
            }
        };
        let Some(write) = incoming.cached_write else {
            return self.execute(id, &body, incoming, &meter).await;
        };
        let is_logged_in = incoming
            .storage
            .session()
            .and_then(Session::identity)
            .is_some();
        // The write completes even if the client disconnects, since a retry may need its result.
        let connection = Arc::clone(self);
        let permits = (memory, self.quota.current().writes.admit(body.len()).await);
        let work = Box::pin(async move {
            let _permits = permits;
            match connection.execute(id, &body, incoming, &meter).await? {
                Reply::Whole(response) => Ok(response),
                Reply::Messages(_) => Err(Error::internal("a write has begun a stream").into()),
            }
        });
        let result = crate::detached::run_once(&state.idempotency, write, is_logged_in, work);
        result.await.map(Reply::Whole)
    }

    /// Executes a request, and records its processor time and its metrics.
    async fn execute(
        &self,
        id: u32,
        body: &ArcBytes<'static>,
        incoming: Incoming,
        meter: &Arc<Meter>,
    ) -> Result<Reply, Fault> {
        let (state, envelope) = (&self.server.state, decode::<Envelope<'_>>(body)?);
        let Incoming {
            operation,
            storage,
            context,
            types,
            ..
        } = incoming;
        let name = match &operation {
            Operation::Database(name, _) => *name,
            Operation::Control(control) => control.name(),
        };
        let gets_free_time = !matches!(
            operation,
            Operation::Control(Control::Login(_) | Control::EndSession)
        );
        // The duration of these requests does not reflect the server's speed.
        let may_wait = match &operation {
            Operation::Database(_, request) => request.as_ref().is_some_and(Request::is_long_poll),
            Operation::Control(control) => {
                matches!(control, Control::HttpStream(_) | Control::CallApi(..))
            }
        };
        let (timer, running) = (state.metrics.begin(self.protocol(), name), meter.begin());
        let reply = match operation {
            Operation::Database(_, request) => {
                let caller = (context, types);
                let served = self.serve_database(id, body, &envelope, &storage, caller, request);
                let served = meter.run(pin!(served)).await;
                served.map(Reply::Whole).or_else(|error| {
                    let name = envelope.database.unwrap_or_default();
                    limits::hide_database(&storage, name, envelope.operation)?;
                    Err(error.into())
                })
            }
            Operation::Control(control) => {
                let mut served = Box::pin(self.serve_control(id, &envelope, storage, control));
                meter.run(served.as_mut()).await
            }
        };
        running.end(reply.is_ok() && gets_free_time);
        self.finish(body, has_bookmark(&envelope), timer, may_wait, reply)
            .await
    }

    /// Records the metrics of a request, and adds the bookmark to the response of a write.
    pub(super) async fn finish(
        &self,
        body: &[u8],
        has_bookmark: bool,
        timer: RequestTimer,
        may_wait: bool,
        reply: Result<Reply, Fault>,
    ) -> Result<Reply, Fault> {
        let (state, operation) = (&self.server.state, timer.operation);
        state
            .write_alarm
            .observe(&state.storage, (&reply).into())
            .await;
        if let Some(time) = timer.end(&reply).filter(|_| !may_wait) {
            let envelope = decode::<Envelope<'_>>(body)?;
            state.metrics.slow.add(SlowRequest {
                ended_at: SystemTime::now(),
                protocol: self.protocol(),
                operation,
                database: envelope.database.map(str::to_owned),
                collection: envelope.database.and_then(|_| subject(envelope.operation)),
                time,
            });
        }
        match reply? {
            Reply::Whole(response) if has_bookmark => {
                let bookmark = self.bookmark(decode::<Envelope<'_>>(body)?.database);
                Ok(Reply::Whole(encode(&(bookmark, Bytes::from(response)))?))
            }
            reply => Ok(reply),
        }
    }

    async fn serve_database(
        &self,
        id: u32,
        body: &ArcBytes<'static>,
        envelope: &Envelope<'_>,
        storage: &AsyncStorage,
        (context, types): (RequestContext, Arc<CallerTypes>),
        request: Option<Request>,
    ) -> Result<Vec<u8>, Error> {
        let name = envelope.database.unwrap_or_default();
        limits::check_name(name)?;
        let database = storage.database_by_name(name).await?;
        let database = database.with_context(context).with_caller(types);
        let on_worker = |database, request| {
            Box::pin(self.serve_on_worker(id, body, envelope, database, request))
        };
        let Some(mut request) = request else {
            return on_worker(database, None).await;
        };
        let database = database.relaying(&mut request, || operation_of(body, envelope));
        let response = match request {
            _ if !needs_worker(&request) => database.call(request).await,
            Request::Publish(..) => database.call(request).await,
            Request::Change(poll) if poll.is_long_poll() => {
                Box::pin(self.long_poll(&database, poll)).await
            }
            // It mostly runs inline, but takes a thread when the disk is slow.
            Request::Get(..) => {
                let permits = async {
                    let permits = (
                        self.quota.permits.acquire().await,
                        self.quota.current().reads.acquire().await,
                    );
                    self.quota.current().await_capacity().await;
                    permits
                };
                database.read_with_permit(request, permits).await
            }
            _ => return on_worker(database, Some(request)).await,
        };
        encode(&response?)
    }

    /// Executes a request that needs a blocking thread. The pages of a selection are pushed as the client takes them, and the last
    /// is returned. Between two pages it holds no worker.
    async fn serve_on_worker(
        &self,
        id: u32,
        body: &ArcBytes<'static>,
        envelope: &Envelope<'_>,
        database: AsyncDatabase,
        request: Option<Request>,
    ) -> Result<Vec<u8>, Error> {
        let begun = pin!(async {
            let (database, request) = if let Some(request) = request {
                (database, request)
            } else {
                let mut request = decode(envelope.operation)?;
                (
                    database.relaying(&mut request, || operation_of(body, envelope)),
                    request,
                )
            };
            Ok(match request {
                Request::Select(selection) => {
                    let mut pages = database.scan(selection, PAGE_BYTES).await?;
                    Begun::Scan(pages.next_page().await?.unwrap_or_default(), pages)
                }
                Request::Change(poll) if poll.is_long_poll() => Begun::LongPoll(database, poll),
                request => Begun::Done(encode(&database.call(request).await?)?),
            })
        });
        let (mut page, mut pages) = match self.quota.on_worker_for(envelope, begun).await? {
            Begun::Done(response) => return Ok(response),
            Begun::LongPoll(database, poll) => {
                return encode(&self.long_poll(&database, poll).await?);
            }
            Begun::Scan(page, pages) => (page, pages),
        };
        while page.has_more {
            let encoded = encode(&Response::Page(page))?;
            self.channel.push(id, encoded).await?;
            self.channel.await_credit(id, STALL_TIMEOUT).await?;
            let _permit = self.quota.acquire_worker().await;
            page = pages.next_page().await?.unwrap_or_default();
        }
        encode(&Response::Page(page))
    }

    /// Serves a wait for a change, which holds no worker. It returns early at shutdown.
    async fn long_poll(
        &self,
        database: &AsyncDatabase,
        poll: Box<ChangeRequest>,
    ) -> Result<Response, Error> {
        let _permit = self.quota.admit_watch()?;
        self.quota.current().await_capacity().await;
        let seen = poll.after;
        tokio::select! {
            response = database.call(Request::Change(poll)) => response,
            Some(position) = self.server.state.shutdown.begun().map(|()| seen) => {
                Ok(Change::at(position).into())
            }
        }
    }

    pub(super) fn protocol(&self) -> Protocol {
        Protocol::of(*self.client.transport(), self.client.address())
    }
}

/// Whether the response to a request begins with a bookmark.
pub(super) const fn has_bookmark(envelope: &Envelope<'_>) -> bool {
    envelope.cluster.is_some() && envelope.write.is_some()
}

/// Returns the operation of an envelope that was decoded from `body`, without a copy.
fn operation_of(body: &ArcBytes<'static>, envelope: &Envelope<'_>) -> ArcBytes<'static> {
    let start = envelope.operation.as_ptr().addr() - body.as_ptr().addr();
    body.slice(start..start + envelope.operation.len())
}

/// Returns the collection or the view of an encoded request, for the slow-request log.
fn subject(request: &[u8]) -> Option<String> {
    if request.len() > limits::READ_BYTES_MAX {
        return None; // It is a write.
    }
    match decode(request).ok()? {
        Request::Get(collection, _)
        | Request::GetMultiple(collection, _)
        | Request::IdCounter(collection) => Some(collection.to_string()),
        Request::Select(Selection::Find { query, .. })
        | Request::Aggregate(query, _)
        | Request::PinSearch(query, _)
        | Request::Explain(query, _) => Some(query.collection.to_string()),
        Request::Select(Selection::Mappings { query, .. }) | Request::Reduce(query, _) => {
            Some(query.view.to_string())
        }
        Request::Migrate(step) => Some(step.collection.to_string()),
        Request::Write(write) => Some(write.view_deletion?.view.to_string()),
        _ => None,
    }
}
