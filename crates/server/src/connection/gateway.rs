//! Requests of tools, as HTTP has them.

use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_gateway::{Access, Body, Method, Parts, Response, answer};
use bonsaidb_gateway::{Problem, authorize};
use bonsaidb_wire::decode_prefix;
use bonsaidb_wire::handles::{AskGateway, Exchanged, ReadGateway};
use bonsaidb_wire::{Operation, Request, decode, encode};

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
    /// Serves the operations for the gateway. Of a body in parts all is sent, and an empty answer returned.
    pub(super) async fn serve_gateway(
        &self,
        id: u32,
        request: &Request<'_>,
    ) -> Result<Option<Vec<u8>>, Error> {
        match request.tag {
            AskGateway::TAG => {
                let AskGateway { request: asked } = decode(request.arguments)?;
                let response = self.respond(request.session, &asked).await?;
                let Body::Whole(body) = response.body else {
                    return Err(Error::protocol("this request reads"));
                };
                let body = Bytes::from(body);
                encode(&exchanged(response.status, response.headers, body)).map(Some)
            }
            ReadGateway::TAG => {
                let ReadGateway { request: asked } = decode(request.arguments)?;
                let is_reading = decode_prefix::<Method>(&asked)? == Method::Get;
                if !is_reading {
                    return Err(Error::protocol("this request does not read"));
                }
                let response = self.respond(request.session, &asked).await?;
                self.send_response(id, response).await?;
                Ok(Some(Vec::new()))
            }
            _ => Ok(None),
        }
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

const fn exchanged(status: u16, headers: Vec<(String, String)>, body: Bytes) -> Exchanged {
    Exchanged {
        status,
        headers,
        body,
    }
}
