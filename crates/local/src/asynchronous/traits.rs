//! The implementations of the connection traits for `AsyncDatabase`, the embedded async handle.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::arc_bytes::ArcBytes;
use bonsaidb_core::internal::request::page::{AsyncPages, Selection};
use bonsaidb_core::internal::request::{AsyncService, Request, Response};
use bonsaidb_core::internal::typed::handle::{
    AsyncDatabaseHandle, AsyncPubSubHandle, PubSubHandle,
};

use super::{AsyncDatabase, AsyncStorage};
use crate::Subscriber;
use crate::database::{Routing, Target};
use crate::service::long_poll::long_poll_async;
use crate::service::{Inline, LocalService, Stack};

impl AsyncDatabase {
    fn service(&self) -> LocalService {
        LocalService {
            database: self.database.clone(),
            runtime: Some(self.runtime.clone()),
        }
    }

    async fn execute(&self, request: Request) -> Result<Response> {
        Stack(&self.service().into_latest().await?)
            .execute(request)
            .await
    }

    /// Returns a handle that must execute only `request`, which a cluster node then forwards as the client's `encoded` bytes.
    /// The request is only read.
    #[doc(hidden)] // for servers
    #[must_use]
    pub fn relaying(
        mut self,
        request: &mut Request,
        encoded: impl FnOnce() -> ArcBytes<'static>,
    ) -> Self {
        let database = &mut self.database;
        // Shards get parts of a request, and authorization sets the scan budget of each query.
        if database.is_distributed()
            && database.shards() == 1
            && is_single_step(request)
            && request.queries_mut().is_empty()
        {
            database.routing = Routing::Context(Arc::new((database.context(), Some(encoded()))));
        }
        self
    }

    /// Executes a point read while it holds the output of `permit`. A cluster node first waits for the read level, so that a limit on
    /// concurrent reads does not limit those that share a round trip.
    ///
    /// # Errors
    ///
    /// Those of the request.
    #[doc(hidden)] // for servers
    pub async fn read_with_permit(
        &self,
        request: Request,
        permit: impl Future,
    ) -> Result<Response> {
        let replica = match self
            .database
            .cluster_for(bonsaidb_core::internal::request::Scope::Replica)
        {
            Some(cluster) if self.database.shards() == 1 => {
                let replica = cluster.await_replica(&self.service()).await;
                replica.map_err(|error| self.database.explain(error))?
            }
            _ => None,
        };
        let _permit = permit.await;
        if let Some(replica) = replica {
            let result = match replica.try_inline(request.clone()) {
                Inline::Executed(result, _) => result,
                Inline::Declined(request) => Stack(&replica).execute(request).await,
            };
            // The router recovers from missing tables and from a replaced file.
            if !result
                .as_ref()
                .is_err_and(|error| error.is_unavailable() || replica.state.is_outdated())
            {
                return result;
            }
        }
        self.call(request).await
    }
}

/// Whether a request reaches a replica as it is. Long polls and deletions by query become other requests.
const fn is_single_step(request: &Request) -> bool {
    if let Request::Write(write) = request {
        return write.view_deletion.is_none();
    }
    matches!(
        request,
        Request::GetKey(..)
            | Request::Get(..)
            | Request::GetMultiple(..)
            | Request::Select(..)
            | Request::Aggregate(..)
            | Request::IdCounter(..)
            | Request::Reduce(..)
            | Request::ListKeys(..)
            | Request::KeyExpiration(..)
    )
}

#[async_trait]
impl AsyncService for AsyncDatabase {
    async fn call(&self, request: Request) -> Result<Response> {
        #[cfg(feature = "shared")]
        if let Target::Remote(remote) = &self.database.state {
            return Arc::clone(remote)
                .call_async(&self.database, &self.runtime, request)
                .await;
        }
        if self.database.caller.is_none()
            && let Some(types) = request.other_types(self.database.schematic())?
        {
            let database = Box::new(self.clone().with_caller(types));
            return database.call(request).await;
        }
        match self.database.try_inline(request) {
            Inline::Executed(result, None) => result,
            Inline::Executed(result, Some(commit)) => commit.await.map(|()| result)?,
            Inline::Declined(Request::Change(poll)) if poll.is_long_poll() => {
                Box::pin(long_poll_async(&self.service(), *poll)).await
            }
            Inline::Declined(request) => self
                .execute(request)
                .await
                .map_err(|error| self.database.explain(error)),
        }
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        #[cfg(feature = "shared")]
        if let Target::Remote(remote) = &self.database.state {
            return Arc::clone(remote)
                .scan_async(&self.database, &self.runtime, selection, page_bytes)
                .await;
        }
        if self.database.caller.is_none()
            && let Some(types) = selection.other_types(self.database.schematic())?
        {
            let database = Box::new(self.clone().with_caller(types));
            return database.scan(selection, page_bytes).await;
        }
        let pages = async {
            Stack(&self.service().into_latest().await?)
                .scan(selection, page_bytes)
                .await
        };
        let pages = crate::span::instrument("scan", &self.database.state.name, pages).await;
        pages.map_err(|error| self.database.explain(error))
    }

    fn identity(&self) -> Option<u64> {
        bonsaidb_core::internal::request::Service::identity(&self.database)
    }

    fn clone_handle(&self) -> Option<Self> {
        Some(self.clone())
    }
}

impl AsyncDatabaseHandle for AsyncDatabase {
    type Parent = AsyncStorage;

    fn parent(&self) -> Self::Parent {
        let storage = &self.database.storage;
        storage.to_async_with_runtime(self.runtime.clone())
    }

    async fn sleep(&self, time: std::time::Duration) {
        // The program's runtime may have no time driver.
        let (wake, woken) = tokio::sync::oneshot::channel::<()>();
        let timers = match &self.database.state {
            Target::Open(open) => &open.options.timers,
            #[cfg(feature = "shared")]
            Target::Remote(remote) => remote.timers(),
        };
        timers.spawn_at(std::time::Instant::now() + time, || drop(wake));
        let _ = woken.await;
    }
}

#[async_trait]
impl AsyncPubSubHandle for AsyncDatabase {
    type Subscription = Subscriber;

    async fn subscription(&self) -> Result<Subscriber> {
        #[cfg(feature = "shared")]
        if let Target::Remote(_) = &self.database.state {
            return self.service().run(PubSubHandle::subscription).await;
        }
        self.database.subscription()
    }
}
