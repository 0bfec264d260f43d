//! Requests of tools, as HTTP has them.

use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_gateway::{Access, Body, Method, Parts, Response, answer};
use bonsaidb_gateway::{Problem, authorize};
use bonsaidb_wire::{HttpResponse, decode, decode_prefix, encode};

use tokio::time::sleep;

use super::Connection;
use crate::Transport;
use crate::calls::Calls;
use crate::hosted::HOSTED;

/// How long a part of a body is that there is at once.
const PART_BYTES: usize = 64 << 10;
const HEADERS_MAX: usize = 1_024;
/// How long the next part may take of a server that is to end.
const LAST_PART: Duration = Duration::from_secs(1);

impl Connection {
    /// Serves a tunneled HTTP request whose response is not streamed.
    pub(super) async fn serve_http(&self, session: u64, request: &[u8]) -> Result<Vec<u8>, Error> {
        let response = self.respond(session, request).await?;
        let Body::Whole(body) = response.body else {
            return Err(Error::protocol("this request reads"));
        };
        encode(&exchanged(response.status, response.headers, body.into()))
    }

    /// Serves a tunneled `GET`: pushes its head and its body, and returns an empty response.
    pub(super) async fn stream_http(
        &self,
        id: u32,
        session: u64,
        request: &[u8],
    ) -> Result<Vec<u8>, Error> {
        if decode_prefix::<Method>(request)? != Method::Get {
            return Err(Error::protocol("this request does not read"));
        }
        let response = self.respond(session, request).await?;
        self.send_response(id, response).await.map(|()| Vec::new())
    }

    async fn respond(&self, session: u64, request: &[u8]) -> Result<Response, Error> {
        let storage = self.storage_for(session);
        let apis = Calls {
            server: &self.server,
            client: &self.client,
            storage: &storage,
        };
        let access = Access {
            hidden: &[HOSTED],
            names_folders: self.is_on_this_machine(),
            apis: Some(&apis),
            tasks: Some(&self.server.state.tasks),
            live: Some(&self.server.state.live),
            watched: Some(&**self.server.state),
            ..Access::default()
        };
        let (method, target, headers) = decode_prefix::<(Method, &str, usize)>(request)?;
        if let Err(problem) = authorize(&storage, access, method, target) {
            return Ok(problem.into());
        }
        if headers > HEADERS_MAX {
            return Ok(Problem::new(
                431,
                "headers-too-long",
                format!("a request has up to {HEADERS_MAX} headers"),
            )
            .into());
        }
        let is_call = target.starts_with("/call/");
        if target.starts_with("/users")
            && request.windows(8).any(|part| part == b"password")
            && method != Method::Get
        {
            self.check_privacy()?;
        }
        let _permit = self.acquire_worker().await;
        let response = answer(&storage, access, decode(request)?).await;
        if is_call && response.status < 400 {
            self.prove_anonymous()?;
        }
        Ok(response)
    }

    /// Whether the client has come by a socket that is a file, which has no port. Programs say themselves where WebSockets come from.
    fn is_on_this_machine(&self) -> bool {
        matches!(self.client.transport(), Transport::Bonsai) && self.client.address().port() == 0
    }

    async fn send_response(&self, id: u32, response: Response) -> Result<(), Error> {
        let head = exchanged(response.status, response.headers, Bytes::default());
        self.send_part(id, encode(&head)?).await?;
        match response.body {
            Body::Whole(body) => {
                let _unsent = self.quota().hold(body.len());
                for part in body.chunks(PART_BYTES) {
                    self.send_part(id, part.to_vec()).await?;
                }
            }
            Body::Parts(mut parts) => {
                while let Some(part) = self.next_part(id, &mut *parts).await? {
                    self.send_part(id, part).await?;
                }
            }
        }
        Ok(())
    }

    /// Returns the next part of a body. One that has no end keeps no server that is to end.
    async fn next_part(&self, id: u32, parts: &mut dyn Parts) -> Result<Option<Vec<u8>>, Error> {
        self.await_credit(id, super::replies::STALL_TIMEOUT).await?;
        let _permit = if parts.is_endless() {
            None
        } else {
            Some(self.acquire_worker().await)
        };
        let over = async {
            self.server.state.shutdown.begun().await;
            sleep(LAST_PART).await;
        };
        tokio::select! {
            part = async { self.quota().with_capacity(parts.next().as_mut()).await } => part,
            () = over => Err(Error::unavailable( "the server shuts down")),
        }
    }

    async fn send_part(&self, id: u32, part: Vec<u8>) -> Result<(), Error> {
        if part.is_empty() {
            return Ok(());
        }
        Ok(self.push(id, part).await?)
    }
}

const fn exchanged(status: u16, headers: Vec<(String, String)>, body: Bytes) -> HttpResponse {
    HttpResponse {
        status,
        headers,
        body,
    }
}
