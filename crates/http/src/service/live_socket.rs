//! `/api/live`: many event streams on one WebSocket. A browser has only six HTTP/1.1 connections to a host, for all its tabs.
//!
//! The client sends `{"id": 1, "target": "/db/..", "last": ".."}` to open a stream, and `{"id": 1}` to close it. The server sends binary
//! messages: the id in 4 bytes, big-endian, and the next bytes of that stream's server-sent events. One without bytes ends the stream.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;

use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_local::AsyncStorage;
use bonsaidb_server::internal::{BearerSession, ConnectionPermit, Meter, Principal};
use futures_util::{SinkExt, StreamExt};
use hyper::upgrade::Upgraded;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{interval, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};

use super::Http;
use super::api::{self, RESPONSE_TIMEOUT};
use super::authentication::Authenticator;
use super::body::{HttpBody, RequestBody};
use super::client::HttpClient;
use super::origin::Origin;
use super::streaming_body::GuardedStream;
use crate::gateway::{self, Body, BodyStream, EVENT_STREAM, Method};
use crate::live::PATCHES;
use crate::problem::{Problem, Result};
use crate::server_sent::{COMMENT, HEARTBEAT_INTERVAL, event};

pub(super) const PATH: &str = "/api/live";

const STREAMS_MAX: usize = 256;
const MESSAGE_BYTES_MAX: usize = 64 << 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Command {
    id: u32,
    target: Option<String>,
    /// The id of the last event that the client has.
    last: Option<String>,
}

/// The client of one socket.
struct Subscriber {
    http: Http,
    storage: AsyncStorage,
    session: Option<BearerSession>,
    permit: ConnectionPermit,
}

impl Http {
    pub(super) async fn open_live_socket(
        &self,
        caller: &HttpClient,
        host: &str,
        mut request: Request<RequestBody>,
    ) -> Result<Response<HttpBody>> {
        caller.admit(&self.server).await?;
        let origin = Origin::of(request.headers(), host, &self.settings.origins);
        origin.refuse_foreign()?;
        let (_, ticket) = api::target(request.uri());
        let auth = Authenticator::find(
            self,
            caller,
            request.headers(),
            (host, &origin),
            ticket.as_deref(),
        )
        .await?;
        let principal = match auth.storage().session().and_then(Session::identity) {
            None if caller.client.has_anonymous_permissions() => Principal::Address(auth.address),
            None => return Err(Problem::new(401, "invalid-credentials", "log in first")),
            identity => Principal::of(identity),
        };
        let subscriber = Arc::new(Subscriber {
            http: self.clone(),
            storage: auth.storage().clone(),
            session: auth.session,
            permit: self.server.state.quotas.of(principal).admit_connection()?,
        });
        let response = create_response_with_body(&request, HttpBody::default);
        let response = response
            .map_err(|error| Problem::invalid(format!("this path needs a WebSocket: {error}")))?;
        let (upgrade, shutdown) = (
            hyper::upgrade::on(&mut request),
            Arc::clone(&self.server.state.shutdown),
        );
        tokio::spawn(async move {
            let meter = Meter::of(&subscriber.permit.0);
            let served = pin!(async { subscriber.serve(upgrade.await.ok()?).await });
            tokio::select! {
                _ = meter.run(served) => {}
                () = shutdown.begun() => {}
            }
        });
        Ok(response)
    }
}

impl Subscriber {
    /// Runs until the session ends, or the client leaves, stalls or breaks the protocol.
    async fn serve(self: Arc<Self>, connection: Upgraded) -> Option<()> {
        let limits = WebSocketConfig::default()
            .read_buffer_size(4 << 10)
            .max_message_size(Some(MESSAGE_BYTES_MAX))
            .max_frame_size(Some(MESSAGE_BYTES_MAX));
        let mut socket =
            WebSocketStream::from_raw_socket(TokioIo::new(connection), Role::Server, Some(limits))
                .await;
        let (sender, mut messages) = mpsc::channel(1);
        let (mut tasks, mut streams) = (JoinSet::new(), HashMap::<u32, AbortHandle>::new());
        let mut heartbeats = interval(HEARTBEAT_INTERVAL);
        loop {
            let message = tokio::select! {
                message = messages.recv() => message?,
                _ = heartbeats.tick() => self.is_valid().await.then(Vec::new)?,
                Some(_) = tasks.join_next() => {
                    streams.retain(|_, task| !task.is_finished());
                    self.is_valid().await.then_some(())?;
                    continue;
                }
                received = socket.next() => {
                    if let Message::Text(text) = received?.ok()? {
                        let command: Command = serde_json::from_str(&text).ok()?;
                        streams.remove(&command.id).inspect(AbortHandle::abort);
                        (streams.len() < STREAMS_MAX).then_some(())?;
                        let (id, this) = (command.id, Arc::clone(&self));
                        streams.insert(id, tasks.spawn(this.forward(command, sender.clone())));
                    } else {
                        timeout(RESPONSE_TIMEOUT, socket.flush()).await.ok()?.ok()?;
                    }
                    continue;
                }
            };
            timeout(2 * RESPONSE_TIMEOUT, socket.send(Message::binary(message)))
                .await
                .ok()?
                .ok()?;
        }
    }

    async fn is_valid(&self) -> bool {
        let Some(session) = &self.session else {
            return true;
        };
        self.http
            .server
            .state
            .sessions
            .is_valid(session)
            .await
            .unwrap_or(false)
    }

    async fn forward(
        self: Arc<Self>,
        Command { id, target, last }: Command,
        messages: mpsc::Sender<Vec<u8>>,
    ) -> Option<()> {
        let send = |bytes: &[u8]| messages.send([&id.to_be_bytes(), bytes].concat());
        let mut request = gateway::Request {
            target: target?,
            ..gateway::Request::new(Method::Get, [])
        }
        .with_header("accept", EVENT_STREAM)
        .with_header(PATCHES, "");
        request
            .headers
            .extend(last.map(|last| ("last-event-id".to_owned(), last)));
        self.is_valid().await.then_some(())?;
        let meter = Arc::new(Meter::of(&self.permit.0));
        match meter.run(pin!(self.open(request, &meter))).await {
            Ok(mut stream) => {
                send(COMMENT).await.ok()?; // It confirms a stream that has no new event.
                while let Ok(Some(chunk)) = stream.next().await {
                    if !chunk.is_empty() && chunk != COMMENT {
                        send(&chunk).await.ok()?;
                    }
                }
            }
            Err(problem) => send(&event(
                None,
                Some("problem"),
                &serde_json::to_vec(&problem).ok()?,
            ))
            .await
            .ok()?,
        }
        send(&[]).await.ok()
    }

    async fn open(&self, request: gateway::Request, meter: &Arc<Meter>) -> Result<GuardedStream> {
        let (state, quota) = (&self.http.server.state, &self.permit.0);
        let (permit, bytes) = (quota.admit_connection()?, request.target.len());
        meter.yield_if_throttled().await;
        let response = pin!(gateway::respond(
            &self.storage,
            self.http.state.access(state),
            request
        ));
        let response = timeout(
            RESPONSE_TIMEOUT,
            state.on_worker(|| quota.acquire_worker(), bytes, response),
        )
        .await;
        match response.map_err(|_| api::timed_out())?.body {
            Body::Stream(inner) => Ok(GuardedStream {
                inner,
                server: Arc::clone(state),
                session: self.session.clone(),
                meter: Arc::clone(meter),
                permit: Some(permit),
                unsent: None,
            }),
            Body::Whole(problem) => {
                Err(serde_json::from_slice(&problem).map_err(bonsaidb_core::Error::internal)?)
            }
        }
    }
}
