//! Requests as HTTP has them, for tools: what they say is known to the gateway of the server, and to nothing here.

use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_wire::{Control, HttpResponse, decode, encode};
use serde::Serialize;

use super::AsyncClient;
use crate::connection::Reading;

/// The rest of a response that comes in parts.
#[doc(hidden)]
#[derive(Debug)]
pub struct GatewayBody {
    rest: Reading,
    /// Its session has to last as long.
    _client: AsyncClient,
}

impl GatewayBody {
    /// Returns the next part of the body. It may be long until there is one.
    ///
    /// # Errors
    ///
    /// What the server was kept from the rest by, and the loss of the connection.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let part = self.rest.next().await.map_err(crate::Error::from)?;
        Ok(part.filter(|part| !part.is_empty()))
    }
}

impl AsyncClient {
    /// Has the gateway of the server answer a request.
    #[doc(hidden)]
    pub async fn ask_gateway(&self, request: &impl Serialize) -> Result<HttpResponse, Error> {
        let request = Bytes::from(encode(request)?);
        Ok(self.control(Control::Http(request)).await?)
    }

    /// The same for a request that reads. The body follows.
    #[doc(hidden)]
    pub async fn read_gateway(
        &self,
        request: &impl Serialize,
    ) -> Result<(HttpResponse, GatewayBody), Error> {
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
