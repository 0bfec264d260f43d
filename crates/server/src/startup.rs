//! The listeners of a cluster node that is still opening. Opening needs a leader, but health checks and metrics must not.
//!
//! Invariants:
//! 1. Their services get no server handle, so no request reaches data, sessions or the backend.
//! 2. The listener of the open server takes over the socket, so the port never closes in between.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::connection::{AsyncStorageConnection, ReadLevel};
use bonsaidb_engine::sync::lock;
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::socket::bind_tcp;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::Result;
use crate::certificates::{CertificateSlot, tls_configuration};
use crate::cluster::Cluster;
use crate::half_open::HalfOpen;
use crate::hosted::{HOSTED, Hosted};
use crate::service::{AnyTcpService, BoxedStream};

/// The lifetime of a connection, which serves one request.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// An address that a node serves while it opens.
pub struct StartupEndpoint {
    /// The TCP address.
    pub address: SocketAddr,
    /// Whether it uses the certificate of the server.
    pub with_tls: bool,
    /// The handler of its connections.
    pub service: Arc<dyn AnyTcpService>,
}

bonsaidb_core::internal::debug_fields!(self => StartupEndpoint { address: self.address, });

/// The choice of the endpoints, which `serve` makes.
pub(crate) trait StartupPlan: Send + Sync {
    /// The host of the certificate, unless it is the server's name.
    fn host(&self) -> Option<&str>;

    fn endpoints(&self, storage: &AsyncStorage, cluster: &Arc<Cluster>) -> Vec<StartupEndpoint>;
}

tokio::task_local! {
    /// The application's own code makes the configuration and opens the server, so the plan passes it by.
    pub(crate) static PLAN: Arc<dyn StartupPlan>;
}

/// A socket, and the tasks that serve it until they are dropped.
type Listener = (Arc<TcpListener>, JoinSet<()>);

/// The sockets that the server has not taken over yet.
#[derive(Debug, Default)]
pub(crate) struct StartupListeners(Mutex<BTreeMap<SocketAddr, Listener>>);

impl StartupListeners {
    /// Serves the endpoints of the current [`PLAN`], if the storage is a node.
    pub fn bind(storage: &AsyncStorage, cluster: &Arc<Cluster>, server_name: &str) -> Result<Self> {
        let (Ok(plan), Some(_)) = (PLAN.try_with(Arc::clone), cluster.node()) else {
            return Ok(Self::default());
        };
        let mut listeners = BTreeMap::new();
        for StartupEndpoint {
            address,
            with_tls,
            service,
        } in plan.endpoints(storage, cluster)
        {
            let socket = Arc::new(
                bind_tcp([address])
                    .map_err(|error| crate::error::with_address(error.into(), address))?,
            );
            let (mut tasks, mut tls) = (JoinSet::new(), None);
            if with_tls {
                let (slot, host) = (
                    Arc::default(),
                    plan.host().unwrap_or(server_name).to_owned(),
                );
                tls = Some(tls_configuration(Arc::clone(&slot), &[])?.into());
                tasks.spawn(load_certificate(storage.clone(), host, slot));
            }
            tasks.spawn(accept(Arc::clone(&socket), tls, service));
            listeners.insert(address, (socket, tasks));
        }
        Ok(Self(Mutex::new(listeners)))
    }

    pub fn is_bound(&self, address: SocketAddr) -> bool {
        lock(&self.0).contains_key(&address)
    }

    /// Stops serving an address, and returns its socket.
    pub async fn take(&self, address: SocketAddr) -> Option<TcpListener> {
        let (socket, mut tasks) = lock(&self.0).remove(&address)?;
        tasks.shutdown().await;
        Arc::into_inner(socket)
    }
}

/// Loads the certificate from this node's replica, however stale that is.
async fn load_certificate(storage: AsyncStorage, host: String, slot: Arc<CertificateSlot>) {
    let load = || async {
        let hosted = storage.database::<Hosted>(HOSTED).await?;
        slot.load(
            &hosted.with_read_level(ReadLevel::Within(Duration::MAX)),
            &host,
        )
        .await
    };
    while load().await.is_err() {
        sleep(RETRY_DELAY).await;
    }
}

async fn accept(
    socket: Arc<TcpListener>,
    tls: Option<TlsAcceptor>,
    service: Arc<dyn AnyTcpService>,
) {
    let connections = HalfOpen::default();
    loop {
        let Ok((stream, peer)) = socket.accept().await else {
            sleep(RETRY_DELAY).await;
            continue;
        };
        let (tls, service) = (tls.clone(), Arc::clone(&service));
        let serve = async move {
            let stream: BoxedStream = match &tls {
                Some(tls) => Box::pin(tls.accept(stream).await.ok()?),
                None => Box::pin(stream),
            };
            service.offer(stream, peer, tls.is_some(), 0).await.ok()
        };
        connections.begin(|_| async { _ = timeout(CONNECTION_TIMEOUT, serve).await });
    }
}
