//! The serving of HTTP/JSON API requests that arrive tunneled in the binary RPC protocol, as the command line sends
//! them.

use std::time::Duration;

use bonsaidb_core::{Error, Result};
use bonsaidb_wire::{HttpResponse, encode};
use tokio::time::sleep;

use super::Connection;
use crate::gateway::{Admission, Body, BodyStream, Caller};

/// The chunk size for a buffered body.
const CHUNK_BYTES: usize = 64 << 10;
/// The time that a stream gets for its next chunk during shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

impl Connection {
    /// Serves a tunneled HTTP request whose response is not streamed.
    pub(super) async fn serve_http(&self, session: u64, request: &[u8]) -> Result<Vec<u8>> {
        let (mut response, Body::Whole(body)) = self.respond(session, request, false).await? else {
            return Err(Error::protocol("this request reads"));
        };
        response.body = body.into();
        encode(&response)
    }

    /// Serves a tunneled `GET`: pushes its head and its body, and returns an empty response.
    pub(super) async fn stream_http(
        &self,
        id: u32,
        session: u64,
        request: &[u8],
    ) -> Result<Vec<u8>> {
        let (head, body) = self.respond(session, request, true).await?;
        self.channel.push(id, encode(&head)?).await?;
        match body {
            Body::Whole(body) => {
                let _unsent = self.quota.current().charge_unsent(body.len());
                for chunk in body.chunks(CHUNK_BYTES) {
                    self.channel.push(id, chunk.to_vec()).await?;
                }
            }
            Body::Stream(mut stream) => {
                while let Some(chunk) = self.next_chunk(id, &mut *stream).await? {
                    if !chunk.is_empty() {
                        self.channel.push(id, chunk).await?;
                    }
                }
            }
        }
        Ok(Vec::new())
    }

    async fn respond(
        &self,
        session: u64,
        request: &[u8],
        is_read: bool,
    ) -> Result<(HttpResponse, Body)> {
        let text = "this server has no JSON API: its program must call `server.enable_json_api()`";
        let gateway = self
            .server
            .gateway
            .get()
            .ok_or_else(|| Error::unsupported(text))?;
        let caller = Caller {
            server: &self.server,
            client: &self.client,
            storage: &self.client.storage_for(session),
        };
        let admission = gateway.admit(caller.storage, request, is_read)?;
        match admission {
            Admission::Refused(response) => return Ok(response),
            Admission::WithPassword => self.require_confidential()?,
            Admission::Request | Admission::ApiCall => {}
        }
        let is_api_call = matches!(admission, Admission::ApiCall);
        let mut response = gateway.respond(caller, request);
        let (head, body) = self
            .quota
            .on_worker(request.len(), response.as_mut())
            .await?;
        if is_api_call && head.status < 400 {
            self.quota.promote_anonymous()?;
        }
        Ok((head, body))
    }

    /// Returns the next chunk of a body. An endless stream does not delay a shutdown.
    async fn next_chunk(&self, id: u32, body: &mut dyn BodyStream) -> Result<Option<Vec<u8>>> {
        self.channel
            .await_credit(id, super::channel::STALL_TIMEOUT)
            .await?;
        let _permit = if body.is_endless() {
            None
        } else {
            Some(self.quota.acquire_worker().await)
        };
        let shutdown = async {
            self.server.state.shutdown.begun().await;
            sleep(SHUTDOWN_TIMEOUT).await;
        };
        tokio::select! {
            chunk = async {
                self.quota.current().with_capacity(body.next().as_mut()).await
            } => chunk,
            () = shutdown => Err(Error::unavailable("the server is shutting down")),
        }
    }
}
