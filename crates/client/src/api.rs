//! The client side of custom APIs (application-defined RPCs): the encoding of calls, and the callbacks for responses
//! that the server pushes.

use std::collections::HashMap;
use std::fmt::{self, Debug};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use bonsaidb_core::api::{Api, ApiName};

use bonsaidb_core::serialization;
use bonsaidb_wire::{ApiMessage, Control};

use crate::Result;

/// Encodes a call of a custom API.
pub(crate) fn call<A: Api>(request: &A) -> Result<Control> {
    let request = serialization::to_vec(request)?;
    Ok(Control::CallApi(A::name(), request.into()))
}

type CallbackFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A callback for the responses that a custom API pushes without a request. They are handled one at a time, in order.
pub struct ApiCallback<A: Api>(Arc<dyn Fn(A::Response) -> CallbackFuture + Send + Sync>);

impl<A: Api> ApiCallback<A> {
    /// Calls `callback` with each response.
    pub fn new<F, Fut>(callback: F) -> Self
    where
        F: Fn(A::Response) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = ()> + Send + 'static,
    {
        Self(Arc::new(move |response| Box::pin(callback(response))))
    }

    /// Calls `callback` with each response and a clone of `context`.
    pub fn new_with_context<Context, F, Fut>(context: Context, callback: F) -> Self
    where
        Context: Clone + Send + Sync + 'static,
        F: Fn(A::Response, Context) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = ()> + Send + 'static,
    {
        Self::new(move |response| callback(response, context.clone()))
    }
}

impl<A: Api> Clone for ApiCallback<A> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<A: Api> Debug for ApiCallback<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ApiCallback").field(&A::name()).finish()
    }
}

type AnyCallback = Box<dyn Fn(&[u8]) -> Result<CallbackFuture, serialization::Error> + Send + Sync>;

/// The callbacks of a client, by the name of their API.
#[derive(Default)]
pub(crate) struct Callbacks(HashMap<ApiName, AnyCallback>);

impl Callbacks {
    pub fn insert<A: Api>(&mut self, callback: ApiCallback<A>) {
        let call = move |response: &[u8]| Ok((callback.0)(serialization::from_slice(response)?));
        self.0.insert(A::name(), Box::new(call));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Passes a message to the callback of its API.
    pub async fn dispatch(&self, ApiMessage { name, response }: ApiMessage) {
        let Some(callback) = self.0.get(&name) else {
            tracing::debug!(%name, "no callback is registered for this API's pushed responses");
            return;
        };
        match callback(&response) {
            Ok(done) => done.await,
            Err(error) => {
                tracing::warn!(%name, %error, "failed to decode a response pushed by the server");
            }
        }
    }
}

impl Debug for Callbacks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
