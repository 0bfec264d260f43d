//! The execution of a request: deduplication, metering, and its dispatch to a database.
//!
//! Every request runs through a handle of its session, so the storage authorizes it.

use std::pin::pin;
use std::sync::Arc;
use std::time::SystemTime;

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{HasSession, Selection, Session};
use bonsaidb_core::request::{AsyncService, PAGE_BYTES, Request, RequestContext, Response};
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use bonsaidb_wire::{Control, Envelope, Fault, decode, encode};

use super::channel::{Reply, STALL_TIMEOUT};
use super::envelope::{Incoming, Operation};
use super::{Connection, limits};
use crate::metrics::{Protocol, SlowRequest};
use crate::quota::Meter;
use crate::sync::lock;

impl Connection {
    /// Decodes and executes a request, unless it is the retry of a write whose result the server has.
    pub(super) async fn reply(self: &Arc<Self>, id: u32, body: Vec<u8>) -> Result<Reply, Fault> {
        let memory = lock(&self.channel.buffers).long.remove(&id);
        let (state, meter) = (&self.server.state, self.quota.meter());
        let incoming = match meter.run(pin!(self.decode(&body))).await {
            Ok(incoming) => incoming,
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
        let client = self.identity.get().copied().unwrap_or_default();
        let result = state.idempotency.once(client, is_logged_in, write, work);
        result.await.map(Reply::Whole)
    }

    /// Executes a request, and records its processor time and its metrics.
    async fn execute(
        &self,
        id: u32,
        body: &[u8],
        incoming: Incoming,
        meter: &Arc<Meter>,
    ) -> Result<Reply, Fault> {
        let (state, envelope) = (&self.server.state, decode::<Envelope<'_>>(body)?);
        let Incoming {
            operation,
            storage,
            context,
            ..
        } = incoming;
        let name = match &operation {
            Operation::Database(request) => request.name(),
            Operation::Control(control) => control.name(),
        };
        let is_ordinary = !matches!(
            operation,
            Operation::Control(Control::Login(_) | Control::EndSession)
        );
        // The duration of these says nothing about the server.
        let may_wait = matches!(
            operation,
            Operation::Database(Request::FollowTransactions { .. })
                | Operation::Control(Control::HttpStream(_) | Control::CallApi(..))
        );
        let (timer, running) = (state.metrics.begin(self.protocol(), name), meter.begin());
        let reply = match operation {
            Operation::Database(request) => {
                let served = self.serve_database(id, &envelope, &storage, context, request);
                let served = meter.run(pin!(served)).await;
                served.map(Reply::Whole).or_else(|error| {
                    let request = || decode::<Request>(envelope.operation);
                    let name = envelope.database.unwrap_or_default();
                    limits::hide_database(&storage, name, || {
                        request()?.needs().check(storage.session(), name)
                    })?;
                    Err(error.into())
                })
            }
            Operation::Control(control) => {
                let mut served = Box::pin(self.serve_control(id, &envelope, storage, control));
                meter.run(served.as_mut()).await
            }
        };
        running.end(reply.is_ok() && is_ordinary);
        state
            .write_alarm
            .observe(&state.storage, (&reply).into())
            .await;
        if let Some(time) = timer.end(&reply).filter(|_| !may_wait) {
            state.metrics.slow.add(SlowRequest {
                ended_at: SystemTime::now(),
                protocol: self.protocol(),
                operation: name,
                database: envelope.database.map(str::to_owned),
                collection: envelope.database.and_then(|_| subject(envelope.operation)),
                time,
            });
        }
        match reply? {
            Reply::Whole(response) if envelope.cluster.and(envelope.write).is_some() => {
                let bookmark = self.bookmark(envelope.database);
                Ok(Reply::Whole(encode(&(bookmark, Bytes::from(response)))?))
            }
            reply => Ok(reply),
        }
    }

    async fn serve_database(
        &self,
        id: u32,
        envelope: &Envelope<'_>,
        storage: &AsyncStorage,
        context: RequestContext,
        mut request: Request,
    ) -> Result<Vec<u8>, Error> {
        let name = envelope.database.unwrap_or_default();
        limits::check_name(name)?;
        let database = storage.database_by_name(name).await?.with_context(context);
        let response = match request {
            Request::Select(selection) => {
                return Box::pin(self.send_pages(id, &database, selection)).await;
            }
            // These hold no thread.
            Request::Transaction(_) | Request::KeyOperation(_) | Request::Publish(..) => {
                database.call(request).await
            }
            // A long poll returns early at shutdown.
            Request::FollowTransactions { .. } => tokio::select! {
                response = database.call(request.clone()) => response,
                () = self.server.state.shutdown.begun() => {
                    if let Request::FollowTransactions { wait, .. } = &mut request {
                        *wait = false;
                    }
                    database.call(request).await
                }
            },
            // It mostly runs inline, but takes a thread when the disk is slow.
            Request::Get(..) => {
                let _permits = (
                    self.quota.permits.acquire().await,
                    self.quota.current().reads.acquire().await,
                );
                self.quota.current().await_capacity().await;
                database.call(request).await
            }
            _ => {
                let _permit = self.quota.acquire_worker_for(envelope).await?;
                database.call(request).await
            }
        };
        encode(&response?)
    }

    /// Pushes the pages of a selection as the client takes them, and returns the last. Between two pages it holds no worker.
    async fn send_pages(
        &self,
        id: u32,
        database: &AsyncDatabase,
        selection: Selection,
    ) -> Result<Vec<u8>, Error> {
        let mut permit = self.quota.acquire_worker().await;
        let mut pages = database.scan(selection, PAGE_BYTES).await?;
        loop {
            let page = pages.next_page().await?.unwrap_or_default();
            drop(permit);
            let (has_more, page) = (page.has_more, encode(&Response::Page(page))?);
            if !has_more {
                return Ok(page);
            }
            self.channel.push(id, page).await?;
            self.channel.await_credit(id, STALL_TIMEOUT).await?;
            permit = self.quota.acquire_worker().await;
        }
    }

    fn protocol(&self) -> Protocol {
        Protocol::of(*self.client.transport(), self.client.address())
    }
}

/// Returns the collection or the view of an encoded request, for the slow-request log.
fn subject(request: &[u8]) -> Option<String> {
    if request.len() > limits::READ_BYTES_MAX {
        return None; // It is a write.
    }
    match decode(request).ok()? {
        Request::Get(collection, _)
        | Request::GetMultiple(collection, _)
        | Request::Count(collection, _)
        | Request::Select(Selection::Documents { collection, .. }) => Some(collection.to_string()),
        Request::Select(Selection::Mappings { query, .. })
        | Request::Reduce(query)
        | Request::ReduceGrouped(query)
        | Request::DeleteSelected(query) => Some(query.view.to_string()),
        _ => None,
    }
}
