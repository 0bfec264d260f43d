//! [`Extension`]: the hooks by which other crates add to `serve`.

use std::sync::Arc;

use async_trait::async_trait;

use super::serve::Serve;
use crate::service::AnyTcpService;
use crate::{Result, Server};
#[cfg(feature = "cluster")]
use crate::{cluster::Cluster, startup::StartupEndpoint};

/// The part of `serve` that crates above the server provide: the JSON API, the console, metrics and scheduled backups.
#[async_trait]
pub trait Extension: std::fmt::Debug + Send + Sync {
    /// Runs before the listeners start. Returns the service for connections that the application declines, and a task that
    /// runs beside the listeners.
    async fn start(&self, serve: &Serve, server: &Server)
    -> Result<(Arc<dyn AnyTcpService>, Task)>;

    /// Returns the service for HTTP and HTTPS while a cluster node opens, and the extension's own endpoints.
    #[cfg(feature = "cluster")]
    fn while_opening(
        &self,
        storage: &bonsaidb_local::AsyncStorage,
        cluster: &Arc<Cluster>,
    ) -> Option<(Arc<dyn AnyTcpService>, Vec<StartupEndpoint>)> {
        let _ = (storage, cluster);
        None
    }
}

/// A task that ends at shutdown. Its error stops the server.
pub type Task = std::pin::Pin<Box<dyn Future<Output = Result<()>> + Send>>;
