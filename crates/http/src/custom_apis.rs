//! The adapter that lets HTTP clients call custom APIs (application-defined RPCs) by name, with JSON requests and
//! responses.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::api::ApiName;
use bonsaidb_core::schema::Qualified;
use bonsaidb_server::internal::{ApiCall, Caller, Format, ServerHandle};

use crate::gateway::{Apis, Problem};
use crate::problem::Result;

/// Finds an API by its name, which includes the authority unless that is `private`.
pub(crate) fn find_api(server: &ServerHandle, text: &str) -> Result<ApiName, Error> {
    let private = ApiName::private(text.to_owned());
    let mut names = server.api_names().iter();
    let found = names.find(|name| **name == private || name.to_string() == text);
    found.cloned().ok_or(Error::ApiNotFound(private))
}

#[async_trait]
impl Apis for Caller<'_> {
    #[cfg(feature = "schemars")]
    fn server(&self) -> &ServerHandle {
        self.server
    }

    async fn call(&self, name: &str, request: Vec<u8>) -> Result<Vec<u8>> {
        let call = ApiCall {
            client: Arc::clone(self.client),
            storage: self.storage.clone(),
            name: find_api(self.server, name)?,
            request: request.into(),
            format: Format::Json,
        };
        let fault = match self.server.call_api(call).await {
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
