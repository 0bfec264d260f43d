//! `ServerState`: the state that all connections of a server share, such as databases, sessions, quotas, certificates
//! and metrics, and its initialization at startup.

use std::sync::{Arc, OnceLock};

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_local::internal::Databases;
use bonsaidb_local::internal::Role;
use bonsaidb_local::{AsyncStorage, Storage};
use bonsaidb_wire::Identity;

#[cfg(feature = "acme")]
use crate::acme::{Acme, AcmeConfiguration};
use crate::certificates::Certificates;
#[cfg(feature = "cluster")]
use crate::cluster::{Cluster, Selector};
use crate::detached::VolatileResults;
use crate::hosted::{HOSTED, Hosted};
use crate::metrics::Metrics;
use crate::quota::Quotas;
use crate::registry::{Clients, UnprivilegedConnections};
use crate::sessions::SessionStore;
use crate::shutdown::Shutdown;
use crate::write_alarm::WriteAlarm;
use crate::{Error, Result};

/// The part of a `ServerConfiguration` that does not depend on the backend.
pub(crate) struct Options {
    pub storage: StorageConfiguration,
    pub server_name: String,
    pub default_permissions: Permissions,
    pub requests_per_client: usize,
    pub request_workers: usize,
    #[cfg(feature = "acme")]
    pub acme: AcmeConfiguration,
    #[cfg(feature = "cluster")]
    pub selector: Selector,
}

/// The components that all handles of a server share. Each owns its state and its locks.
#[derive(Debug)]
pub struct ServerState {
    /// The unrestricted storage handle.
    pub storage: AsyncStorage,
    pub(crate) default_permissions: Permissions,
    /// A random id, by which clients detect a restart or another server.
    pub(crate) identity: Identity,
    pub(crate) requests_per_client: usize,
    /// Whether the vault key is outside the folder, so that access to the folder must not give access to the data.
    pub has_external_vault_key: bool,
    pub certificates: Arc<Certificates>,
    #[cfg(feature = "acme")]
    pub(crate) acme: Acme,
    #[cfg(feature = "cluster")]
    pub cluster: Arc<Cluster>,
    #[cfg(feature = "cli")]
    pub(crate) control: crate::control::ControlSocket,
    #[cfg(all(feature = "cli", feature = "cluster"))]
    pub(crate) startup: crate::startup::StartupListeners,
    #[cfg(feature = "cluster")]
    pub(crate) hosted: bonsaidb_local::AsyncDatabase,
    pub(crate) clients: Clients,
    pub unprivileged: UnprivilegedConnections,
    pub sessions: SessionStore,
    pub(crate) idempotency: VolatileResults,
    pub quotas: Quotas,
    pub metrics: Arc<Metrics>,
    pub write_alarm: WriteAlarm,
    pub shutdown: Arc<Shutdown>,
    /// Set when the databases were opened in the background.
    opened: Arc<OnceLock<()>>,
}

impl ServerState {
    pub(crate) async fn open(mut options: Options) -> Result<Arc<Self>> {
        options.storage.register_schema::<Hosted>()?;
        let mut identity = Identity::default();
        let filled = getrandom::fill(&mut identity);
        filled.map_err(bonsaidb_core::Error::no_entropy)?;
        #[cfg(feature = "encryption")]
        let has_external_vault_key = options.storage.vault_key_storage.is_some();
        #[cfg(not(feature = "encryption"))]
        let has_external_vault_key = false;
        #[cfg(feature = "cluster")]
        let folder = options.storage.path.clone();

        // A command shares a folder only to reach its owner.
        #[cfg(feature = "cli")]
        if options.storage.role == Role::Tool {
            options.storage.shared = false;
        }
        options.storage.role = Role::Owner;
        let storage = AsyncStorage::open(options.storage).await;
        #[cfg(feature = "cluster")]
        let storage =
            storage.map_err(|error| crate::cluster::add_recovery_advice(folder.as_deref(), error));
        let storage = storage?;
        #[cfg(feature = "cli")]
        // It removes a stale socket.
        bonsaidb_local::internal::control::serve_commands(storage.as_blocking(), None)?;
        #[cfg(feature = "cluster")]
        let cluster = Cluster::open(&storage, options.selector, has_external_vault_key).await?;
        #[cfg(feature = "cli")]
        let control = crate::control::ControlSocket::default();
        #[cfg(all(feature = "cli", feature = "cluster"))]
        let startup =
            crate::startup::StartupListeners::bind(&storage, &cluster, &options.server_name)?;
        #[cfg(feature = "cluster")]
        if cluster.node().is_some() {
            #[cfg(feature = "cli")]
            control.listen(&storage, &cluster);
            cluster.wait_until_readable(&storage).await?;
        }
        #[cfg(feature = "cluster")]
        let node = cluster.node().map(crate::cluster::Node::id);
        #[cfg(not(feature = "cluster"))]
        let node = None;
        let name = &options.server_name;
        let read_hosted = || async {
            let hosted = storage.create_database::<Hosted>(HOSTED, true).await?;
            let sessions = SessionStore::open(&storage, &hosted, node).await?;
            let certificates = Certificates::open(hosted.clone(), &storage, name).await?;
            Ok::<_, Error>((hosted, sessions, Arc::new(certificates)))
        };
        #[cfg(feature = "cluster")]
        let read_hosted = || cluster.retry_until_available(read_hosted);
        #[cfg_attr(
            not(any(feature = "acme", feature = "cluster")),
            allow(unused_variables)
        )]
        let (hosted, sessions, certificates) = read_hosted().await?;

        #[cfg(feature = "acme")]
        let acme = Acme::new(options.acme, Arc::clone(&certificates), hosted.clone())?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let state = Arc::new(Self {
            default_permissions: options.default_permissions,
            identity,
            requests_per_client: options.requests_per_client.max(1),
            has_external_vault_key,
            certificates,
            #[cfg(feature = "acme")]
            acme,
            #[cfg(feature = "cluster")]
            cluster,
            #[cfg(feature = "cli")]
            control,
            #[cfg(all(feature = "cli", feature = "cluster"))]
            startup,
            #[cfg(feature = "cluster")]
            hosted,
            clients: Clients::default(),
            unprivileged: UnprivilegedConnections::default(),
            sessions,
            idempotency: VolatileResults::default(),
            opened: Arc::default(),
            quotas: Quotas::new(options.request_workers.max(1), cores),
            metrics: Arc::default(),
            write_alarm: WriteAlarm::default(),
            shutdown: Arc::default(),
            storage,
        });
        #[cfg(feature = "encryption")]
        if node.is_some() {
            // A standalone storage does this while it opens. A node needs a leader for it.
            let storage = state.storage.to_blocking();
            tokio::task::spawn_blocking(move || Databases(&storage).encrypt_all());
        }
        Ok(state)
    }

    /// The id of this server's node, if it is one of a cluster.
    #[cfg_attr(not(feature = "cluster"), allow(clippy::unused_self))]
    pub fn node_id(&self) -> Option<u64> {
        #[cfg(feature = "cluster")]
        return self.cluster.node().map(crate::cluster::Node::id);
        #[cfg(not(feature = "cluster"))]
        None
    }

    /// Refuses a write to an overloaded database of a cluster.
    ///
    /// # Errors
    ///
    /// [`Overloaded`](bonsaidb_core::Error::Overloaded).
    #[cfg_attr(not(feature = "cluster"), allow(unused_variables))]
    pub fn check_load(&self, database: &str) -> bonsaidb_core::Result<()> {
        #[cfg(feature = "cluster")]
        if let Some(node) = self.cluster.node() {
            node.check_load(database)?;
        }
        Ok(())
    }

    /// Runs a request of `bytes` on a worker from `acquire`. A cluster node releases it while the request waits for other nodes.
    #[cfg_attr(not(feature = "cluster"), allow(unused_variables))]
    pub async fn on_worker<W: Future, F: Future + ?Sized>(
        &self,
        acquire: impl Fn() -> W,
        bytes: usize,
        request: std::pin::Pin<&mut F>,
    ) -> F::Output {
        let worker = acquire().await;
        #[cfg(feature = "cluster")]
        if self.cluster.node().is_some() {
            let park = || self.quotas.try_park(bytes);
            return Box::pin(bonsaidb_cluster::internal::with_worker(
                worker, acquire, park, request,
            ))
            .await;
        }
        request.await
    }

    /// Like [`check_load`](Self::check_load), for a write of `bytes` that needs a worker. It counts towards the load
    /// until the result is dropped.
    ///
    /// # Errors
    ///
    /// [`Overloaded`](bonsaidb_core::Error::Overloaded).
    #[cfg_attr(not(feature = "cluster"), allow(unused_variables))]
    pub fn enqueue_write(
        &self,
        database: &str,
        bytes: usize,
    ) -> bonsaidb_core::Result<impl Send + use<>> {
        self.check_load(database)?;
        #[cfg(feature = "cluster")]
        return Ok(self
            .cluster
            .node()
            .map(|node| node.track_queued_write(database, bytes)));
        #[cfg(not(feature = "cluster"))]
        Ok(())
    }

    /// Opens the databases of a single server in the background, which starts the builds of their indexes.
    pub(crate) fn open_databases(&self) {
        self.open_databases_then(|_, _| {});
    }

    /// Does the same, and calls `then` when they are open. Only the first call opens them.
    pub(crate) fn open_databases_then(&self, then: fn(&Storage, &Shutdown)) {
        let (storage, is_node) = (self.storage.to_blocking(), self.node_id().is_some());
        let (opened, shutdown) = (Arc::clone(&self.opened), Arc::clone(&self.shutdown));
        tokio::task::spawn_blocking(move || {
            if !is_node {
                opened.get_or_init(|| Databases(&storage).open_all(|| shutdown.has_begun()));
            }
            then(&storage, &shutdown);
        });
    }

    /// Runs a startup step. A cluster node retries it until it reaches a leader.
    pub async fn retry_until_available<T, F>(&self, step: impl Fn() -> F) -> Result<T>
    where
        F: Future<Output = Result<T>>,
    {
        let step = || async {
            self.check_serving()?;
            step().await
        };
        #[cfg(feature = "cluster")]
        let step = || self.cluster.retry_until_available(step);
        step().await
    }

    /// Fails if the server was shut down.
    pub(crate) fn check_serving(&self) -> Result<()> {
        if self.shutdown.has_begun() {
            return Err(Error::ShutDown);
        }
        Ok(())
    }
}
