//! Client calls to the server's HTTP/JSON API, tunneled through the RPC connection as opaque bytes. The command line
//! uses them.

use bonsaidb_core::Result;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_wire::{Control, HttpResponse, decode, encode};
use serde::Serialize;

use super::AsyncClient;
use crate::connection::ResponseStream;

/// The streamed body of a response.
#[derive(Debug)]
pub struct GatewayBody {
    rest: ResponseStream,
    /// Keeps the session alive.
    _client: AsyncClient,
}

impl GatewayBody {
    /// Returns the next chunk of the body. It has no timeout.
    ///
    /// # Errors
    ///
    /// The error that ended the body on the server, or the loss of the connection.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>> {
        let part = self.rest.next().await.map_err(crate::Error::from)?;
        Ok(part.filter(|part| !part.is_empty()))
    }
}

impl AsyncClient {
    /// Sends a request to the JSON API.
    #[doc(hidden)]
    pub async fn send_gateway_request(&self, request: &impl Serialize) -> Result<HttpResponse> {
        let request = Bytes::from(encode(request)?);
        Ok(self.control(Control::Http(request)).await?)
    }

    /// Sends a `GET`, and streams the body of its response.
    #[doc(hidden)]
    pub async fn read_gateway(
        &self,
        request: &impl Serialize,
    ) -> Result<(HttpResponse, GatewayBody)> {
        let request = Bytes::from(encode(request)?);
        let control = Control::HttpStream(request);
        let call = self.prepare(None, &control, control.effect())?;
        let (head, rest) = self.link.read(&call).await?;
        let body = GatewayBody {
            rest,
            _client: self.clone(),
        };
        Ok((decode(&head.unwrap_or_default())?, body))
    }
}
