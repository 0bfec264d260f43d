//! Custom APIs: from a request to the handler of the program.

#[cfg(feature = "gateway")]
use std::fmt::{self, Debug};
use std::sync::Arc;

#[cfg(feature = "gateway")]
use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::api::ApiName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::HasSession;
#[cfg(feature = "gateway")]
use bonsaidb_core::schema::Qualified;
#[cfg(feature = "gateway")]
use bonsaidb_gateway::{Apis, Problem};
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::Fault;

use crate::api::{AnyHandler, Format, HandlerSession};
use crate::login_limiter::counted_address;
use crate::quota::{Meter, Principal};
use crate::{Backend, ConnectedClient, CustomServer};

impl<B: Backend> CustomServer<B> {
    /// Has a handler answer a request, with the rights of `storage`. It is not interrupted when the client does not wait any more.
    pub(crate) async fn handle(
        &self,
        client: &ConnectedClient<B>,
        name: &ApiName,
        handler: Arc<dyn AnyHandler<B>>,
        storage: AsyncStorage,
        request: Bytes,
        format: Format,
    ) -> Result<Bytes, Fault> {
        let (server, client) = (self.clone(), client.clone());
        // The handler runs in a task of its own, which the meter of the request does not see.
        let principal = match storage.session().and_then(|session| session.identity()) {
            None => Principal::Address(counted_address(*client.address())),
            identity => Principal::of(identity),
        };
        let quota = self.shared.quotas.of(principal);
        let (meter, room) = (Meter::of(&quota), quota.handlers.admit(request.len()).await);
        let answer = tokio::spawn(async move {
            let _room = room;
            let session = HandlerSession {
                server: &server.unrestricted(),
                as_client: server.acting_as(storage),
                client: &client,
            };
            meter
                .run(std::pin::pin!(handler.answer(session, &request, format)))
                .await
        });
        let panicked = |_| Error::internal(format!("the handler of `{name}` has panicked"));
        let answer = answer.await.map_err(panicked);
        answer.map_err(|error| Fault::from(&error))?
    }
}

/// The custom APIs of the server, for a client without their types.
#[cfg(feature = "gateway")]
pub(crate) struct Calls<'a, B: Backend> {
    pub server: &'a CustomServer<B>,
    pub client: &'a ConnectedClient<B>,
    pub storage: &'a AsyncStorage,
}

#[cfg(feature = "gateway")]
impl<B: Backend> Debug for Calls<'_, B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Calls").finish_non_exhaustive()
    }
}

#[cfg(feature = "gateway")]
#[async_trait]
impl<B: Backend> Apis for Calls<'_, B> {
    async fn call(&self, name: &str, request: Vec<u8>) -> Result<Vec<u8>, Problem> {
        let found = self.server.shared.handlers.find(name);
        let missing = || Error::ApiNotFound(ApiName::private(name.to_owned()));
        let (name, handler) = found.ok_or_else(missing)?;
        let (storage, request) = (self.storage.clone(), request.into());
        let client = self.client;
        let answered = self
            .server
            .handle(client, &name, handler, storage, request, Format::Json);
        let fault = match answered.await {
            Ok(response) => return Ok(response.into_vec()),
            Err(fault) => fault,
        };
        let text = fault.text.clone();
        Err(match fault.into_api_error() {
            Ok((_, error)) => Problem::of_api(text, &error),
            Err(fault) => Error::from(fault).into(),
        })
    }
}
