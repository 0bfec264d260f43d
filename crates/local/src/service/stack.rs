//! [`Stack`]: the middleware chain of one async request: authorization, sharding, cluster routing and the local engine.

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::connection::{HasSession, ReadLevel};
use bonsaidb_core::internal::request::page::{AsyncPages, Selection};
use bonsaidb_core::internal::request::{AsyncService, Request, Response, Scope};

use super::LocalService;
use super::authorize::AsyncAuthorize;
use crate::DatabaseNonBlocking;

/// The entry to the layers. A request passes them once: a [long poll](super::long_poll) waits above them.
pub(crate) struct Stack<'a>(pub &'a LocalService);

impl Stack<'_> {
    /// Waits until this node has the current permissions.
    async fn await_lease(&self, scope: Scope) -> Result<()> {
        let level = match scope {
            Scope::Leader => Some(ReadLevel::Current),
            Scope::Replica => self.0.context().level,
            Scope::Node => return Ok(()),
        };
        match self.0.cluster_for(scope) {
            Some(cluster) if !cluster.has_lease() => {
                cluster.wake(self.0.name());
                cluster.await_lease_async(level).await
            }
            _ => Ok(()),
        }
    }

    fn as_operator(&self) -> Option<Box<LocalService>> {
        Some(Box::new(self.0.with(self.0.as_operator()?)))
    }

    /// Returns the layers between authorization and the engine, if there are any.
    fn distribution(&self) -> Option<Box<dyn AsyncService + '_>> {
        #[cfg(feature = "shards")]
        if self.0.shards() > 1 {
            #[cfg(feature = "access")]
            if let Some(actor) = self.0.access().policy.actor() {
                return Some(Box::new(super::scoped_shards::ScopedShards(self.0, actor)));
            }
            return Some(Box::new(bonsaidb_shard::Sharded(self.0)));
        }
        let cluster = self.0.cluster_for(Scope::Leader)?;
        Some(cluster.route(self.0.clone()))
    }

    /// Calls the layers within the span of the operation.
    pub(crate) async fn execute(&self, request: Request) -> Result<Response> {
        crate::span::instrument(request.name(), &self.0.state.name, self.call(request)).await
    }
}

#[async_trait]
impl AsyncService for Stack<'_> {
    async fn call(&self, request: Request) -> Result<Response> {
        self.await_lease(request.scope()).await?;
        let operator = self.as_operator();
        let stack = Stack(operator.as_deref().unwrap_or(self.0));
        let distribution = stack.distribution();
        let inner = distribution.as_deref().unwrap_or(stack.0);
        match self.0.session() {
            None => inner.call(request).await,
            Some(_) => AsyncAuthorize(stack.0, inner).call(request).await,
        }
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        self.await_lease(Scope::Replica).await?;
        let operator = self.as_operator();
        let stack = Stack(operator.as_deref().unwrap_or(self.0));
        let distribution = stack.distribution();
        let inner = distribution.as_deref().unwrap_or(stack.0);
        match self.0.session() {
            None => inner.scan(selection, page_bytes).await,
            Some(_) => {
                AsyncAuthorize(stack.0, inner)
                    .scan(selection, page_bytes)
                    .await
            }
        }
    }
}

#[cfg(feature = "shards")]
#[async_trait]
impl bonsaidb_shard::Shards for LocalService {
    fn name(&self) -> &str {
        &self.state.name
    }

    fn count(&self) -> u16 {
        self.shards()
    }

    fn concurrency(&self) -> u16 {
        /// Each local shard takes a thread. In a cluster, most of the time is a round trip.
        const THREADS_MAX: u16 = 8;
        self.cluster_for(Scope::Leader)
            .map_or(THREADS_MAX, |_| self.shards())
    }

    /// An async caller has the blocking pool. Outside of a cluster, a thread takes longer to start than most requests.
    /// Other threads would escape the deadlock check of user code.
    #[cfg(feature = "replication")]
    fn uses_threads(&self) -> bool {
        self.runtime.is_none()
            && !bonsaidb_engine::user_code::is_inside()
            && self.cluster_for(Scope::Leader).is_some()
            && bonsaidb_store::environment::simulator().is_none()
    }

    fn schematic(&self) -> &std::sync::Arc<bonsaidb_core::schema::Schematic> {
        &self.state.schematic
    }

    fn token(&self) -> Option<bonsaidb_core::internal::request::write::WriteToken> {
        self.context().token
    }

    async fn open(&self, number: u16) -> Result<Box<dyn AsyncService>> {
        let part = self.with(match self.shard_if_open(number) {
            Some(part) => part,
            None => self.run(move |database| database.shard(number)).await?,
        });
        Ok(match part.cluster_for(Scope::Leader) {
            Some(cluster) => cluster.route(part),
            None => Box::new(part),
        })
    }

    async fn offload(&self, work: Box<dyn FnOnce() + Send>) -> Result<()> {
        self.run(|_| {
            work();
            Ok(())
        })
        .await
    }
}
