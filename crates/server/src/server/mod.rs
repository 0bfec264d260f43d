//! The server: a storage that others can reach.

mod certificates;
mod signals;
mod storage;

use std::collections::{HashMap, VecDeque};
use std::fmt::{self, Debug};
use std::net::IpAddr;
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;

use bonsaidb_core::api::Api;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSession, Session};
use bonsaidb_core::opaque::Opaque;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::serialization;
#[cfg(feature = "gateway")]
use bonsaidb_gateway::{Live, Tasks};
use bonsaidb_local::{AsyncStorage, Storage};
use bonsaidb_wire::Identity;
use bonsaidb_wire::encode;
use bonsaidb_wire::handles::ApiMessage;
use signals::{Signal, Signals};
use tokio::sync::Notify;

#[cfg(feature = "acme")]
use crate::acme::Acme;
use crate::api::Handlers;
use crate::certificates::{Certificates, HOSTED, Hosted};
#[cfg(feature = "cluster")]
use crate::cluster::Cluster;
#[cfg(feature = "http")]
use crate::http::WebSessions;
#[cfg(feature = "gateway")]
use crate::live;
use crate::login_limiter::LoginLimiter;
use crate::metrics::Metrics;
use crate::outcomes::Outcomes;
use crate::quota::{Quotas, REQUEST_BYTES};
use crate::resuming::Resuming;
use crate::shutdown::Shutdown;
use crate::sync::lock;
use crate::write_alarm::WriteAlarm;
use crate::{
    Backend, BackendError, ConnectedClient, Error, NoBackend, ServerConfiguration, ServerDatabase,
};

/// How many connections there may be whose clients have not said hello, or may do nothing before they log in.
const UNPROVEN_MAX: usize = 1_024;
/// For how long clients may finish after an interrupt.
const GRACE_PERIOD: Duration = Duration::from_secs(30);
/// What a client may send at least before the server takes something.
const CREDIT_MIN: usize = 64 << 10;
const CREDIT_MAX: usize = 1 << 20;

/// A storage that clients reach over a network. Clones are handles to the same server.
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// use bonsaidb_core::permissions::Permissions;
/// use bonsaidb_local::config::Builder;
/// use bonsaidb_server::{Server, ServerConfiguration};
///
/// let configuration = ServerConfiguration::new("server-data.bonsaidb")
///     .default_permissions(Permissions::allow_all());
/// let server = Server::open(configuration).await?;
/// if server.certificate_chain().await.is_err() {
///     server.install_self_signed_certificate(false).await?;
/// }
/// server.listen_on(5645).await?;
/// # Ok(())
/// # }
/// ```
#[must_use]
pub struct CustomServer<B: Backend = NoBackend> {
    pub(crate) shared: Opaque<Arc<Shared<B>>>,
    /// What this handle may do.
    storage: AsyncStorage,
    /// Those of the program and of listeners have it. Handles of connections do not keep the server open.
    owner: Option<Arc<Owner>>,
}

/// Ends the connections when the program and its listeners have dropped the server.
struct Owner(Arc<Shutdown>);

impl Drop for Owner {
    fn drop(&mut self) {
        self.0.force();
    }
}

/// A server without a backend of the program.
pub type Server = CustomServer<NoBackend>;

/// What all handles of a server share.
pub(crate) struct Shared<B: Backend> {
    backend: B,
    /// The storage, which may do everything.
    pub storage: AsyncStorage,
    default_permissions: Permissions,
    /// Who this server is to clients, until it ends.
    pub identity: Identity,
    pub handlers: Handlers<B>,
    pub certificates: Arc<Certificates>,
    #[cfg(feature = "acme")]
    pub acme: Acme,
    /// Whether the folder alone does not open encrypted data.
    #[cfg_attr(not(feature = "cli"), allow(dead_code))]
    pub keeps_vault_key_elsewhere: bool,
    #[cfg(feature = "cluster")]
    pub cluster: Cluster,
    /// The database of the servers.
    #[cfg(feature = "cluster")]
    pub hosted: bonsaidb_local::AsyncDatabase,
    clients: Mutex<HashMap<u64, ConnectedClient<B>>>,
    /// The addresses of these connections, and what ends them, the oldest first.
    unproven: Mutex<VecDeque<(Option<IpAddr>, Arc<Notify>)>>,
    /// What ends the connection of a client when it has another one.
    by_identity: Mutex<HashMap<Identity, Arc<Notify>>>,
    pub resuming: Resuming,
    pub login_limiter: LoginLimiter,
    #[cfg(feature = "http")]
    pub web: WebSessions,
    #[cfg(feature = "gateway")]
    pub live: Live,
    pub outcomes: Outcomes,
    pub metrics: Arc<Metrics>,
    pub write_alarm: WriteAlarm,
    #[cfg(feature = "gateway")]
    pub tasks: Tasks,
    pub shutdown: Arc<Shutdown>,
    pub requests_per_client: usize,
    pub quotas: Quotas,
}

impl<B: Backend> Shared<B> {
    pub fn clients(&self) -> MutexGuard<'_, HashMap<u64, ConnectedClient<B>>> {
        lock(&self.clients)
    }

    pub fn send_to_all(&self, message: &[u8]) {
        let clients = self.clients().values().cloned().collect::<Vec<_>>();
        for client in clients {
            let _ = client.send_message(message.to_vec()); // It may have left.
        }
    }

    /// The id of this server's node, if it is one of a cluster.
    #[cfg_attr(not(feature = "cluster"), allow(clippy::unused_self))]
    pub fn node_id(&self) -> Option<u64> {
        #[cfg(feature = "cluster")]
        return self.cluster.node().map(crate::cluster::Node::id);
        #[cfg(not(feature = "cluster"))]
        None
    }

    pub fn by_identity(&self) -> MutexGuard<'_, HashMap<Identity, Arc<Notify>>> {
        lock(&self.by_identity)
    }

    /// Adds a connection that has no rights yet. When there are too many, the oldest one of the address with the most ends.
    pub fn add_unproven(&self, address: Option<IpAddr>, connection: &Arc<Notify>) {
        let mut unproven = lock(&self.unproven);
        if unproven.len() >= UNPROVEN_MAX {
            let mut counts = HashMap::<_, usize>::new();
            for (address, _) in &*unproven {
                *counts.entry(*address).or_default() += 1;
            }
            let oldest = (0..unproven.len())
                .rev()
                .max_by_key(|place| counts[&unproven[*place].0]);
            if let Some((_, oldest)) = oldest.and_then(|place| unproven.remove(place)) {
                oldest.notify_one();
            }
        }
        unproven.push_back((address, Arc::clone(connection)));
    }

    /// Runs a part of a request without rights, which counts as such a connection. Returns `None` if it had to make room.
    #[cfg(feature = "http")]
    pub async fn as_unproven<T>(
        &self,
        address: Option<IpAddr>,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        struct Place<'a, B: Backend>(&'a Shared<B>, Arc<Notify>);

        impl<B: Backend> Drop for Place<'_, B> {
            fn drop(&mut self) {
                self.0.remove_unproven(&self.1);
            }
        }

        let place = Place(self, Arc::default());
        self.add_unproven(address, &place.1);
        tokio::select! {
            done = work => Some(done),
            () = place.1.notified() => None,
        }
    }

    pub fn remove_unproven(&self, connection: &Arc<Notify>) {
        let mut unproven = lock(&self.unproven);
        if let Some(place) = unproven
            .iter()
            .rposition(|(_, one)| Arc::ptr_eq(one, connection))
        {
            unproven.remove(place);
        }
    }

    /// How much a new client may send before the server takes something: less when there are many.
    pub fn request_credit(&self) -> u32 {
        let share = REQUEST_BYTES / (self.clients().len() + 1);
        u32::try_from(share.clamp(CREDIT_MIN, CREDIT_MAX)).unwrap_or(u32::MAX)
    }
}

impl<B: Backend> CustomServer<B> {
    /// Opens the storage of a server. Clients reach it when it listens. With the feature `cluster`, and a storage that is part of one, it
    /// waits until this node can answer reads: in quorum mode, until it reaches a leader.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::open`] and of the backend.
    ///
    /// # Panics
    ///
    /// Panics outside of a Tokio runtime.
    pub async fn open(
        configuration: ServerConfiguration<B>,
    ) -> Result<Self, BackendError<B::Error>> {
        let mut configuration = B::configure(configuration)?;
        configuration.storage.register_schema::<Hosted>()?;
        let mut identity = Identity::default();
        let filled = getrandom::fill(&mut identity);
        filled.map_err(bonsaidb_core::Error::no_entropy)?;
        #[cfg(feature = "encryption")]
        let keeps_vault_key_elsewhere = configuration.storage.vault_key_storage.is_some();
        #[cfg(not(feature = "encryption"))]
        let keeps_vault_key_elsewhere = false;
        #[cfg(feature = "cluster")]
        let folder = configuration.storage.path.clone();

        let storage = AsyncStorage::open(configuration.storage).await;
        #[cfg(feature = "cluster")]
        let storage = storage.map_err(|error| crate::cluster::advise(folder.as_deref(), error));
        let storage = storage?;
        #[cfg(feature = "cluster")]
        let cluster =
            Cluster::open(&storage, configuration.selector, keeps_vault_key_elsewhere).await?;
        #[cfg(feature = "cluster")]
        let node = cluster.node().map(crate::cluster::Node::id);
        #[cfg(not(feature = "cluster"))]
        let node = None;
        let name = &configuration.server_name;
        let read_hosted = || async {
            let hosted = storage.create_database::<Hosted>(HOSTED, true).await?;
            let resuming = Resuming::open(hosted.clone(), node).await?;
            let certificates = Certificates::open(hosted.clone(), &storage, name).await?;
            Ok::<_, Error>((hosted, resuming, Arc::new(certificates)))
        };
        #[cfg(feature = "cluster")]
        let read_hosted = || cluster.when_available(read_hosted);
        #[cfg_attr(
            not(any(feature = "acme", feature = "cluster", feature = "http")),
            allow(unused_variables)
        )]
        let (hosted, resuming, certificates) = read_hosted().await?;
        #[cfg(feature = "http")]
        let web = WebSessions::new(storage.clone(), hosted.clone()).await;
        let shutdown = Arc::new(Shutdown::default());
        #[cfg(feature = "acme")]
        let acme = Acme::new(
            configuration.acme,
            Arc::clone(&certificates),
            hosted.clone(),
        )?;
        #[cfg_attr(not(feature = "gateway"), allow(unused_variables))]
        let make = |shared: &Weak<Shared<B>>| Shared {
            backend: configuration.backend,
            storage: storage.clone(),
            default_permissions: configuration.default_permissions.into(),
            identity,
            handlers: configuration.handlers,
            #[cfg(feature = "acme")]
            acme,
            certificates,
            keeps_vault_key_elsewhere,
            #[cfg(feature = "cluster")]
            cluster,
            #[cfg(feature = "cluster")]
            hosted,
            clients: Mutex::default(),
            by_identity: Mutex::default(),
            unproven: Mutex::default(),
            resuming,
            login_limiter: LoginLimiter::default(),
            #[cfg(feature = "http")]
            web,
            #[cfg(feature = "gateway")]
            live: live::answers(storage.clone(), shared.clone()),
            outcomes: Outcomes::default(),
            metrics: Arc::default(),
            write_alarm: WriteAlarm::default(),
            #[cfg(feature = "gateway")]
            tasks: Tasks::default(),
            shutdown: Arc::clone(&shutdown),
            requests_per_client: configuration.client_simultaneous_request_limit.max(1),
            quotas: Quotas::new(
                configuration.request_workers.max(1),
                std::thread::available_parallelism().map_or(1, usize::from),
            ),
        };
        let server = Self {
            shared: Opaque::new(Arc::new_cyclic(make)),
            storage,
            owner: Some(Arc::new(Owner(shutdown))),
        };
        #[cfg(feature = "cluster")]
        server.follow_cluster()?;
        if node.is_some() {
            server.upgrade_storage();
        }
        server.backend().initialize(&server).await?;

        Ok(server)
    }

    /// Does in the background what a single storage does while it opens, and a node cannot: it needs a leader to write.
    fn upgrade_storage(&self) {
        let storage = self.shared.storage.to_blocking();
        tokio::task::spawn_blocking(move || {
            if let Err(error) = storage.convert_tokens() {
                tracing::warn!(%error, "tokens of an earlier version may still be stored with their secrets");
            }
            #[cfg(feature = "encryption")]
            storage.encrypt_databases();
        });
    }

    /// Opens the databases of a single server in the background, which starts the builds of their indexes.
    pub(crate) fn open_databases(&self) {
        #[cfg(feature = "cluster")]
        if self.shared.cluster.node().is_some() {
            return;
        }
        let storage = self.shared.storage.to_blocking();
        let shutdown = Arc::clone(&self.shared.shutdown);
        tokio::task::spawn_blocking(move || storage.open_databases(|| shutdown.has_begun()));
    }

    /// Takes a step towards serving. A node of a cluster repeats it until it reaches a leader.
    pub(crate) async fn when_available<T, F>(&self, step: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let step = || async {
            self.check_serving()?;
            step().await
        };
        #[cfg(feature = "cluster")]
        let step = || self.shared.cluster.when_available(step);
        step().await
    }

    /// Closes the server and its storage, so that both can be opened again.
    ///
    /// # Errors
    ///
    /// Those of closing the storage.
    #[doc(hidden)]
    pub async fn close(self) -> Result<(), Error> {
        self.shared.shutdown.end(None).await;
        #[cfg(feature = "cluster")]
        self.shared.cluster.stop().await;
        let storage = self.shared.storage.clone();
        drop(self);
        Ok(storage.close().await?)
    }

    /// Returns the backend.
    pub fn backend(&self) -> &B {
        &self.shared.backend
    }

    /// Returns the database of users, roles and databases.
    pub async fn admin(&self) -> ServerDatabase<B> {
        ServerDatabase::new(self.clone(), self.storage.admin().await)
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts for a session. Clients that
    /// reach the server through it may do as much without a login.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        let storage = self
            .storage
            .with_effective_permissions(effective_permissions)?;
        Some(self.acting_as(storage))
    }

    /// The same server, with other rights.
    pub(crate) fn acting_as(&self, storage: AsyncStorage) -> Self {
        Self {
            shared: self.shared.clone(),
            storage,
            owner: self.owner.clone(),
        }
    }

    /// A handle for what the server does by itself, which does not keep it open.
    #[cfg(feature = "gateway")]
    pub(crate) fn of(shared: Arc<Shared<B>>) -> Self {
        Self {
            storage: shared.storage.clone(),
            shared: Opaque::new(shared),
            owner: None,
        }
    }

    /// The same handle for a connection, which ends with the server and does not keep it.
    pub(crate) fn for_connection(&self) -> Self {
        Self {
            shared: self.shared.clone(),
            storage: self.storage.clone(),
            owner: None,
        }
    }

    pub(crate) fn unrestricted(&self) -> Self {
        self.acting_as(self.shared.storage.clone())
    }

    /// What clients may do that have not logged in.
    pub(crate) fn for_anonymous(&self) -> AsyncStorage {
        let permissions = self.shared.default_permissions.clone();
        let limited = self.storage.with_effective_permissions(permissions);
        limited.unwrap_or_else(|| self.storage.clone())
    }

    /// Returns the clients that are connected.
    #[must_use]
    pub fn connected_clients(&self) -> Vec<ConnectedClient<B>> {
        self.shared.clients().values().cloned().collect()
    }

    /// Sends a response of an API to all clients, in a cluster to those of all nodes. They have not asked for it. Those get it that have a callback.
    pub fn broadcast<A: Api>(&self, response: &A::Response) {
        let message = serialization::to_vec(response).map(|response| ApiMessage {
            name: A::name(),
            response: response.into(),
        });
        let message = message.ok().and_then(|message| encode(&message).ok());
        let Some(message) = message else {
            tracing::error!(api = %A::name(), "a response cannot be serialized");
            return;
        };
        self.shared.send_to_all(&message);
        #[cfg(feature = "cluster")]
        self.broadcast_elsewhere(&message);
    }

    /// Ends the server. With a time, no client can connect any more, what clients have asked for is answered, and this
    /// returns when all are gone, or after that time, when the rest is cut off. Without one, all are cut off at once.
    ///
    /// # Errors
    ///
    /// None at present.
    pub async fn shutdown(&self, timeout: Option<Duration>) -> Result<(), Error> {
        self.shared.shutdown.end(timeout).await;
        Ok(())
    }

    /// Waits until the process is told to end, or [`shutdown`](Self::shutdown) is called. An interrupt (Ctrl+C) lets
    /// clients finish within 30 seconds; a second one, or a signal to terminate, cuts them off.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] if signals cannot be received.
    pub async fn listen_for_shutdown(&self) -> Result<(), Error> {
        let shutdown = &self.shared.shutdown;
        let mut signals = Signals::new()?;
        let signal = tokio::select! {
            signal = signals.next() => signal,
            () = shutdown.over() => return Ok(()),
        };
        if signal == Signal::Interrupt {
            tracing::info!("clients have 30 seconds to finish; another signal cuts them off");
            tokio::select! {
                () = shutdown.end(Some(GRACE_PERIOD)) => return Ok(()),
                _ = signals.next() => {}
            }
        }
        shutdown.end(None).await;
        Ok(())
    }
}

impl<B: Backend> Clone for CustomServer<B> {
    fn clone(&self) -> Self {
        self.acting_as(self.storage.clone())
    }
}

impl<B: Backend> Deref for CustomServer<B> {
    type Target = AsyncStorage;

    fn deref(&self) -> &Self::Target {
        &self.storage
    }
}

impl<B: Backend> HasSession for CustomServer<B> {
    fn session(&self) -> Option<&Session> {
        self.storage.session()
    }
}

impl<B: Backend> From<CustomServer<B>> for Storage {
    fn from(server: CustomServer<B>) -> Self {
        server.storage.into_blocking()
    }
}

impl<B: Backend> From<&CustomServer<B>> for Storage {
    fn from(server: &CustomServer<B>) -> Self {
        server.storage.to_blocking()
    }
}

impl<B: Backend> Debug for CustomServer<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CustomServer")
            .field("name", &self.primary_domain())
            .field("storage", &self.storage)
            .finish_non_exhaustive()
    }
}
