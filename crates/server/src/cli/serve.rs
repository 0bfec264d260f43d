//! The `serve` command: certificate setup, the QUIC, HTTP and HTTPS listeners, and the control socket.

use std::marker::PhantomData;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::internal::boxed;
use bonsaidb_core::permissions::{Statement, bonsai::SCAN_BUDGET};
use bonsaidb_local::internal::release::log_problems;
use bonsaidb_wire::socket::bind_tcp;
use clap::Args;
use tokio::time::sleep;

use super::address::{default_port, parse_address};
use super::extension::{Extension, Task};
use super::log::Log;
use super::redirect::Redirect;
use super::tcp_port::TcpPort;
use crate::backend::BackendResult;
use crate::certificates::Origin;
use crate::error::with_address;
use crate::service::{AnyTcpService, BoxedStream};
use crate::{Backend, BonsaiListenConfig, CustomServer, NoBackend, Result, Server, TcpService};

/// Serves clients until the process is stopped.
#[derive(Args, Debug)]
pub struct Serve<B: Backend = NoBackend> {
    /// The domain of this machine, such as db.example.com. Enables HTTPS on port 443 with an ACME certificate, and a
    /// redirect on port 80
    #[cfg(feature = "acme")]
    #[arg(value_parser = parse_domain)]
    pub domain: Option<String>,
    /// The QUIC address; defaults to port 5645 on all interfaces
    #[arg(
        short,
        long,
        env = "BONSAIDB_LISTEN_ON",
        value_name = "HOST:PORT",
        value_parser = parse_address
    )]
    pub listen_on: Option<SocketAddr>,
    /// Let other processes bind the same address [default: false]
    #[arg(long, value_name = "BOOL")]
    pub reuse_address: Option<bool>,
    /// The HTTP and WebSocket address; defaults to localhost:5645. With a domain, port 80, which redirects to HTTPS
    #[arg(
        long = "http",
        env = "BONSAIDB_HTTP",
        value_name = "HOST:PORT",
        value_parser = parse_address
    )]
    pub http_port: Option<SocketAddr>,
    /// The HTTPS and secure WebSocket address; with a domain, defaults to port 443
    #[arg(
        long = "https",
        env = "BONSAIDB_HTTPS",
        value_name = "HOST:PORT",
        value_parser = parse_address
    )]
    pub https_port: Option<SocketAddr>,
    /// Log format
    #[arg(
        long,
        env = "BONSAIDB_LOG",
        value_name = "text|json",
        default_value = "text"
    )]
    pub log: Log,
    #[arg(skip)]
    #[doc(hidden)]
    pub extension: Option<Arc<dyn Extension>>,
    #[arg(skip)]
    backend: PhantomData<B>,
}

/// The application's service, followed by the one for the connections that it declines.
struct Chain(Arc<dyn AnyTcpService>, Arc<dyn AnyTcpService>);

#[async_trait]
impl AnyTcpService for Chain {
    fn alpn_names(&self) -> Vec<&'static [u8]> {
        self.0.alpn_names()
    }

    async fn offer(
        &self,
        stream: BoxedStream,
        address: SocketAddr,
        secure: bool,
        protocol: usize,
    ) -> Result<(), BoxedStream> {
        match self.0.offer(stream, address, secure, protocol).await {
            Ok(()) => Ok(()),
            Err(stream) => self.1.offer(stream, address, secure, 0).await,
        }
    }
}

#[cfg(feature = "acme")]
fn parse_domain(text: &str) -> Result<String, String> {
    if text.contains('/') || text.parse::<std::net::IpAddr>().is_ok() {
        return Err(
            "invalid domain. The addresses of --behind-proxy are separated by commas".to_owned(),
        );
    }
    Ok(text.to_owned())
}

impl<B: Backend> Serve<B> {
    /// Serves clients until a signal or a shutdown.
    ///
    /// # Errors
    ///
    /// Fails if any listener does, or if this node is removed from its cluster.
    pub async fn execute(&self, server: &CustomServer<B>) -> BackendResult<B> {
        self.execute_with(server, ()).await
    }

    /// Like [`execute`](Self::execute), but `service` gets each HTTP and HTTPS connection first. With a domain, HTTP
    /// only redirects.
    ///
    /// # Errors
    ///
    /// Those of [`execute`](Self::execute).
    pub async fn execute_with<S: TcpService>(
        &self,
        server: &CustomServer<B>,
        service: S,
    ) -> BackendResult<B> {
        let (command, server) = (self.for_backend::<NoBackend>(), server.erased());
        server.state().check_serving()?;
        match command.run(&server, Arc::new(service)).await {
            // The shutdown began before all listeners had started.
            Err(crate::Error::ShutDown) => Ok(close_control_socket(&server).await?),
            ended => Ok(ended?),
        }
    }

    /// Returns the same options for another backend type.
    #[doc(hidden)]
    pub fn for_backend<Other: Backend>(&self) -> Serve<Other> {
        Serve {
            #[cfg(feature = "acme")]
            domain: self.domain.clone(),
            listen_on: self.listen_on,
            reuse_address: self.reuse_address,
            http_port: self.http_port,
            https_port: self.https_port,
            log: self.log,
            extension: self.extension.clone(),
            backend: PhantomData,
        }
    }
}

impl Serve {
    /// Installs the logger, and raises the limit of open files, since each connection takes one.
    fn prepare_process(&self) {
        self.log.install();
        if let Err(error) =
            bonsaidb_local::internal::vfs::platform::machine::raise_open_file_limit()
        {
            tracing::warn!(%error, "failed to raise the open-file limit");
        }
    }

    /// Awaits the opening of a server. Meanwhile, a cluster node serves health checks and metrics at the addresses of this command.
    #[doc(hidden)]
    pub async fn open<T>(&self, opening: impl Future<Output = T>) -> T {
        self.prepare_process(); // A cluster node logs and runs its replicas while it opens.
        #[cfg(feature = "cluster")]
        let opening =
            crate::startup::PLAN.scope(Arc::new(self.for_backend::<NoBackend>()), opening);
        opening.await
    }

    #[boxed]
    async fn run(&self, server: &Server, mut service: Arc<dyn AnyTcpService>) -> Result<()> {
        self.prepare_process();
        server
            .state()
            .retry_until_available(|| self.prepare_certificate(server))
            .await?;
        let mut quic =
            BonsaiListenConfig::default().reuse_address(self.reuse_address.unwrap_or_default());
        quic.address.set_port(default_port(server));
        quic.address = self.listen_on.unwrap_or(quic.address);
        open_control_socket(server);
        let mut address = self.http_address(default_port(server));
        let is_unbound = self.domain().is_none();
        #[cfg(feature = "cluster")]
        let is_unbound = is_unbound && !server.state().startup.is_bound(address);
        if is_unbound {
            // Check the port before announcing it, since another server may have it.
            bind_tcp([address]).map_err(|error| with_address(error.into(), address))?;
        }
        let mut resolved = self.for_backend::<NoBackend>();
        let http = match (self.domain().is_some(), &mut resolved.http_port) {
            (_, Some(address)) => TcpPort::resolve(address)?,
            (true, None) => TcpPort::resolve(&mut (Ipv6Addr::UNSPECIFIED, 80).into())?,
            (false, None) => TcpPort::resolve(&mut address)?,
        };
        resolved.https_port = self.https();
        let secure = resolved
            .https_port
            .as_mut()
            .map(TcpPort::resolve)
            .transpose()?;
        let mut extension: Task = Box::pin(async { Ok(()) });
        if let Some(options) = &self.extension {
            let (fallback, task) = options.start(&resolved, server).await?;
            // An application's service gets only the protocols that it has named.
            service = if service.is_absent() {
                fallback
            } else {
                Arc::new(Chain(service, fallback))
            };
            extension = task;
        }
        server.state().open_databases_then(|storage, shutdown| {
            log_problems(storage, || shutdown.has_begun());
        });
        let serving = async {
            tokio::try_join!(
                self.listen_quic(server, quic),
                resolved.listen_http(server, http, service.clone()),
                listen_https(server, secure, service),
                extension,
                close_control_socket(server),
                async { Ok(crate::signals::listen(&server.state().shutdown, true).await?) }
            )
        };
        let serving = Box::pin(serving);
        #[cfg(feature = "cluster")]
        let serving = async {
            let cluster = &server.state().cluster;
            let ended = tokio::select! {
                ended = serving => ended,
                removed = cluster.removed() => Err(removed),
            };
            cluster.stop().await;
            ended
        };
        serving.await.map(drop)
    }

    /// Selects the certificate. Creates a self-signed one if there is none and ACME is not used.
    async fn prepare_certificate(&self, server: &Server) -> Result<()> {
        let certificates = &server.state().certificates;
        if let Some(domain) = self.domain() {
            certificates.set_host(domain).await?;
        }
        if !self.orders_certificate(server) && certificates.stored().await?.is_none() {
            certificates
                .install_self_signed(false, Origin::Provisional)
                .await?;
            let path = server.pinned_certificate_path();
            tracing::info!(
                path = %path.display(),
                "generated a certificate, which QUIC and HTTPS clients must trust"
            );
        }
        // An earlier attempt may have stored one despite reporting a failure.
        certificates.load_and_export().await
    }

    #[cfg_attr(not(feature = "acme"), allow(clippy::unused_self))]
    #[doc(hidden)]
    pub fn domain(&self) -> Option<&str> {
        #[cfg(feature = "acme")]
        return self.domain.as_deref();
        #[cfg(not(feature = "acme"))]
        None
    }

    /// Returns the HTTP address of a server without a domain. The default is IPv4, like `localhost` in [`parse_address`].
    pub(super) fn http_address(&self, default_port: u16) -> SocketAddr {
        self.http_port
            .unwrap_or_else(|| (Ipv4Addr::LOCALHOST, default_port).into())
    }

    /// Returns the HTTPS address, if there is one.
    #[doc(hidden)]
    pub fn https(&self) -> Option<SocketAddr> {
        let of_domain = || self.domain().map(|_| (Ipv6Addr::UNSPECIFIED, 443).into());
        self.https_port.or_else(of_domain)
    }

    /// Whether the HTTPS listener orders an ACME certificate: for an explicit domain, or a server name with a dot.
    fn orders_certificate(&self, server: &Server) -> bool {
        let is_known = self.domain().is_some() || server.primary_domain().contains('.');
        cfg!(feature = "acme") && self.https().is_some() && is_known
    }

    /// Listens by QUIC as soon as there is a certificate.
    async fn listen_quic(&self, server: &Server, address: BonsaiListenConfig) -> Result<()> {
        while self.orders_certificate(server) && server.certificate_chain().await.is_err() {
            tokio::select! {
                () = sleep(Duration::from_secs(1)) => {}
                () = server.state().shutdown.begun() => return Ok(()),
            }
        }
        server.listen_on(address).await
    }

    async fn listen_http(
        &self,
        server: &Server,
        port: TcpPort,
        service: Arc<dyn AnyTcpService>,
    ) -> Result<()> {
        if let (Some(domain), Some(https)) = (self.domain(), self.https()) {
            let redirect = Arc::new(Redirect::new(domain, https.port()));
            return port
                .listen("redirecting from HTTP to HTTPS", server, redirect, false)
                .await;
        }
        port.listen("serving over HTTP", server, service, false)
            .await
    }
}

async fn listen_https(
    server: &Server,
    port: Option<TcpPort>,
    service: Arc<dyn AnyTcpService>,
) -> Result<()> {
    match port {
        Some(port) => {
            port.listen("serving over HTTPS", server, service, true)
                .await
        }
        None => Ok(()),
    }
}

/// Opens the control socket. With an external vault key, the folder alone must not give access to data, so no clients are admitted.
fn open_control_socket(server: &Server) {
    let state = server.state();
    if server.as_blocking().is_memory_only() {
        return;
    }
    state.control.report_shutdown(&state.shutdown);
    let unlimited = Statement::allow_all_for_any_resource().with(SCAN_BUDGET, u64::MAX);
    if !state.has_external_vault_key
        && let Some(owner) = server.with_effective_permissions(unlimited.into())
    {
        let mut clients = state.control.admit_clients();
        tokio::spawn(async move {
            let accept = async {
                while let Some(stream) = clients.recv().await {
                    crate::listen::unix::spawn_connection(owner.handle(), stream);
                }
            };
            tokio::select! {
                () = accept => {}
                () = owner.state().shutdown.closed() => {}
            }
        });
    }
    state.control.listen(
        &state.storage,
        #[cfg(feature = "cluster")]
        &state.cluster,
    );
}

/// Removes the file of the control socket at shutdown.
async fn close_control_socket(server: &Server) -> Result<()> {
    server.state().shutdown.closed().await;
    Ok(bonsaidb_local::internal::control::serve_commands(
        server.as_blocking(),
        None,
    )?)
}
