//! The request middleware between a database handle and its engine: authorization, sharding, cluster routing and local
//! execution. Each layer is a [`Service`] that wraps the next.
//!
//! ```text
//! blocking, one local database:            Authorize -> Direct -> engine
//! async, sharded or replicated:   Stack -> Authorize -> [Sharded] -> [route] -> LocalService -> engine
//! ```
//!
//! The first path is a chain of direct calls, which short async requests take too. The second is async;
//! a blocking caller polls it on its own thread.

mod authorize;
mod direct;
#[cfg(feature = "async")]
mod inline;
#[cfg(feature = "async")]
mod kv;
#[cfg(feature = "async")]
mod local;
pub(crate) mod long_poll;
#[cfg(feature = "async")]
mod quick;
mod read_ahead;
#[cfg(all(feature = "access", feature = "shards"))]
mod scoped_shards;
#[cfg(feature = "async")]
mod stack;
mod successor;
mod validate;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use bonsaidb_core::Result;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_core::internal::typed::handle::DatabaseHandle;

use self::authorize::Authorize;
use self::direct::Direct;
#[cfg(feature = "async")]
pub(crate) use self::stack::Stack;
#[cfg(feature = "async")]
pub use self::{
    inline::{Commit, Inline},
    local::LocalService,
};
#[cfg(feature = "shared")]
use crate::database::Target;
use crate::span::enter_operation;
use crate::{Database, DatabaseNonBlocking, Storage};

impl Database {
    /// Passes a request to `inner`, through the authorization layer if the handle has a session.
    #[inline]
    fn call_authorized(&self, inner: &impl Service, request: Request) -> Result<Response> {
        match self.session() {
            None => inner.call(request),
            Some(_) => Authorize(self, inner).call(request),
        }
    }

    /// Executes a request that may wait, or that may have to follow a restore.
    #[cold]
    fn call_latest(&self, request: Request) -> Result<Response> {
        match request {
            Request::Change(poll) if poll.is_long_poll() => long_poll::long_poll(self, *poll),
            request => self.latest()?.execute(request),
        }
    }

    #[inline]
    fn execute(&self, request: Request) -> Result<Response> {
        enter_operation!(request.name(), self);
        #[cfg(feature = "shards")]
        if self.is_distributed() {
            return bonsaidb_core::internal::request::Blocking(&Stack(&self.into())).call(request);
        }
        let operator = self.as_operator();
        let database = operator.as_ref().unwrap_or(self);
        database.call_authorized(&Direct(database), request)
    }

    fn open_pages(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        enter_operation!("scan", self);
        #[cfg(feature = "shards")]
        if self.is_distributed() {
            return bonsaidb_core::internal::request::Blocking(&Stack(&self.into()))
                .scan(selection, page_bytes);
        }
        let operator = self.as_operator();
        let database = operator.as_ref().unwrap_or(self);
        match self.session() {
            None => Direct(self).scan(selection, page_bytes),
            Some(_) => Authorize(database, &Direct(database)).scan(selection, page_bytes),
        }
    }
}

impl Service for Database {
    fn call(&self, request: Request) -> Result<Response> {
        #[cfg(feature = "shared")]
        if let Target::Remote(remote) = &self.state {
            return remote.clone().call(self, request);
        }
        if self.caller.is_none()
            && let Some(types) = request.other_types(self.schematic())?
        {
            return self.clone().with_caller(types).call(request);
        }
        let result = if self.state.is_superseded() || request.is_long_poll() {
            self.call_latest(request)
        } else {
            self.execute(request)
        };
        result.map_err(|error| self.explain(error))
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        #[cfg(feature = "shared")]
        if let Target::Remote(remote) = &self.state {
            return remote.clone().scan(self, selection, page_bytes);
        }
        if self.caller.is_none()
            && let Some(types) = selection.other_types(self.schematic())?
        {
            return self.clone().with_caller(types).scan(selection, page_bytes);
        }
        let pages = self
            .latest()
            .and_then(|latest| latest.open_pages(selection, page_bytes));
        pages.map_err(|error| self.explain(error))
    }

    fn identity(&self) -> Option<u64> {
        let storage = std::sync::Arc::as_ptr(&self.storage.state).addr();
        Some(BuildHasherDefault::<DefaultHasher>::new().hash_one((storage, self.name())))
    }

    fn clone_handle(&self) -> Option<Self> {
        Some(self.clone())
    }
}

impl DatabaseHandle for Database {
    type Parent = Storage;

    fn parent(&self) -> Storage {
        self.storage.clone()
    }
}
