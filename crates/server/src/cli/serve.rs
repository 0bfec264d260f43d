//! The command that serves clients.

use std::io;
use std::marker::PhantomData;
use std::net::{Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::time::Duration;

#[cfg(unix)]
use bonsaidb_core::permissions::Permissions;
#[cfg(unix)]
use bonsaidb_local::StorageNonBlocking;
use clap::Args;
use tokio::net::TcpListener;
use tokio::time::sleep;

use super::Backups;
#[cfg(unix)]
use super::CONTROL_SOCKET;
use super::console::{Before, Console};
use super::log::Log;
use super::redirect::Redirect;
use crate::Error;
use crate::certificates::Origin;
use crate::http::parse_origin;
use crate::{Backend, BackendError, BonsaiListenConfig, CustomServer, NoBackend, TcpService};

/// Where to listen to clients unless told.
pub(super) const PORT: u16 = 5645;

/// Serves clients until the process is told to end.
#[derive(Args, Debug)]
pub struct Serve<B: Backend = NoBackend> {
    /// The domain of this machine, such as db.example.com. Then there is HTTPS on port 443, with a certificate by ACME, and port 80 redirects to it
    #[cfg(feature = "acme")]
    #[arg(value_parser = parse_domain)]
    pub domain: Option<String>,
    /// Where to listen by QUIC; port 5645 of every address unless set
    #[arg(short, long, env = "BONSAIDB_LISTEN_ON", value_name = "HOST:PORT", value_parser = parse_address)]
    pub listen_on: Option<SocketAddr>,
    /// Whether other processes may listen there as well [default: false]
    #[arg(long, value_name = "BOOL")]
    pub reuse_address: Option<bool>,
    /// Where to listen by HTTP, for the JSON API, the console and WebSockets; port 5645 of this machine alone unless set. With a domain, port 80, which redirects to HTTPS
    #[arg(long = "http", env = "BONSAIDB_HTTP", value_name = "HOST:PORT", value_parser = parse_address)]
    pub http_port: Option<SocketAddr>,
    /// Where to listen by HTTPS, for the JSON API, the console and WebSockets; with a domain, port 443 unless set
    #[arg(long = "https", env = "BONSAIDB_HTTPS", value_name = "HOST:PORT", value_parser = parse_address)]
    pub https_port: Option<SocketAddr>,
    /// The console for people, at /admin/: `on`, `off`, or an address of its own; `on` unless there is a domain
    #[arg(long, env = "BONSAIDB_CONSOLE", value_name = "on|off|HOST:PORT")]
    pub console: Option<Console>,
    /// Another address for /metrics, /livez and /readyz, without authentication
    #[arg(long, env = "BONSAIDB_METRICS", value_name = "HOST:PORT", value_parser = parse_address)]
    pub metrics: Option<SocketAddr>,
    /// Log format
    #[arg(
        long,
        env = "BONSAIDB_LOG",
        value_name = "text|json",
        default_value = "text"
    )]
    pub log: Log,
    /// Trust reverse proxies that terminate TLS: those on this machine, or these addresses, such as 10.0.0.0/8,192.168.1.5
    #[arg(long, env = "BONSAIDB_BEHIND_PROXY", value_name = "ADDRESSES", num_args = 0..=1, default_missing_value = "loopback")]
    pub behind_proxy: Option<crate::TrustedProxies>,
    /// Pages of this site may use the API, such as `https://notes.example.org`
    #[arg(
        long,
        env = "BONSAIDB_ALLOW_ORIGIN",
        value_name = "URL",
        value_delimiter = ',',
        value_parser = parse_origin
    )]
    pub allow_origin: Vec<String>,
    /// Allow `cluster init` and `cluster add` although the vault key is kept elsewhere. The owner of the folder can then copy all data
    #[cfg(all(feature = "cluster", unix))]
    #[arg(long, env = "BONSAIDB_ALLOW_INVITATIONS")]
    pub allow_invitations: bool,
    /// Which backups are made meanwhile.
    #[command(flatten)]
    pub backups: Backups,
    #[arg(skip)]
    backend: PhantomData<B>,
}

#[cfg(feature = "acme")]
fn parse_domain(text: &str) -> Result<String, String> {
    if text.contains('/') || text.parse::<std::net::IpAddr>().is_ok() {
        return Err(
            "this is no domain. The addresses of --behind-proxy are separated by commas".to_owned(),
        );
    }
    Ok(text.to_owned())
}

/// Reads an address whose host may have a name.
pub(super) fn parse_address(text: &str) -> Result<SocketAddr, String> {
    let has_port = text
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if !has_port {
        return Err("write a host and its port, as in localhost:5645".to_owned());
    }
    let found = text.to_socket_addrs().map_err(|error| error.to_string())?;
    // A name may have several. Clients try both kinds, and older ones this one alone.
    let found = found.collect::<Vec<_>>();
    let address = found.iter().find(|address| address.is_ipv4());
    let address = address.or(found.first()).copied();
    address.ok_or_else(|| "this host has no address".to_owned())
}

impl<B: Backend> Serve<B> {
    /// Serves clients until the process is told to end.
    ///
    /// # Errors
    ///
    /// Those of the listeners: a port that is taken ends all. So does the removal of this server from its cluster.
    pub async fn execute(&self, server: &CustomServer<B>) -> Result<(), BackendError<B::Error>> {
        self.execute_with(server, ()).await
    }

    /// The same, with a service of the program's own that takes connections by HTTP first, or by HTTPS if there is a domain.
    ///
    /// # Errors
    ///
    /// Those of [`execute`](Self::execute).
    pub async fn execute_with<S: TcpService>(
        &self,
        server: &CustomServer<B>,
        service: S,
    ) -> Result<(), BackendError<B::Error>> {
        self.log.begin();
        server
            .state()
            .when_available(|| self.prepare_certificate(server))
            .await?;
        let mut quic =
            BonsaiListenConfig::default().reuse_address(self.reuse_address.unwrap_or_default());
        quic.address.set_port(usual_port(server));
        quic.address = self.listen_on.unwrap_or(quic.address);
        tracing::info!(address = %quic.address, "serving by QUIC");
        allow_many_connections();
        listen_to_commands(server);
        #[cfg(all(feature = "cluster", unix))]
        if self.allow_invitations {
            server.state().cluster.allow_invitations();
        }
        #[cfg(feature = "cluster")]
        server.state().cluster.listen(&server.state().storage);
        let http = self.http(server);
        if self.domain().is_none() {
            // Before anything is said of this address, which may be that of another server.
            let address = self.http_address(server);
            let bound = TcpListener::bind(&*address).await;
            bound.map_err(|error| named(error.into(), &address))?;
        }
        server
            .state()
            .when_available(|| self.invite(server))
            .await?;
        let service = Before {
            service,
            http: http.clone(),
        };
        let serving = async {
            tokio::try_join!(
                self.listen_by_quic(server, quic),
                self.listen_by_http(server, service.clone()),
                self.listen_by_https(server, service),
                self.listen_for_console(server, http),
                self.listen_for_metrics(server),
                self.backups.make(server),
                server.listen_for_shutdown()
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
        Ok(serving.await.map(drop)?)
    }

    /// Chooses the certificate, and makes one if there is none and none is ordered.
    async fn prepare_certificate(&self, server: &CustomServer<B>) -> Result<(), Error> {
        let certificates = &server.state().certificates;
        if let Some(domain) = self.domain() {
            certificates.name_host(domain).await?;
        }
        if !self.orders_certificate(server) && certificates.stored().await?.is_none() {
            certificates
                .install_self_signed(false, Origin::Provisional)
                .await?;
            let path = server.pinned_certificate_path();
            tracing::info!(path = %path.display(), "made a certificate, which clients by QUIC and HTTPS have to know");
        }
        // An earlier attempt may have stored one without learning of it.
        certificates.load_and_pin().await
    }

    #[cfg(feature = "acme")]
    pub(super) fn domain(&self) -> Option<&str> {
        self.domain.as_deref()
    }

    #[cfg(not(feature = "acme"))]
    #[allow(clippy::unused_self)]
    pub(super) const fn domain(&self) -> Option<&str> {
        None
    }

    /// Where to listen by HTTP without a domain.
    fn http_address(&self, server: &CustomServer<B>) -> String {
        let usual = || format!("localhost:{}", usual_port(server));
        self.http_port
            .map_or_else(usual, |address| address.to_string())
    }

    /// Where to listen by HTTPS, if at all.
    pub(super) fn https(&self) -> Option<SocketAddr> {
        let of_domain = || self.domain().map(|_| (Ipv6Addr::UNSPECIFIED, 443).into());
        self.https_port.or_else(of_domain)
    }

    /// Whether listening by HTTPS has an authority make the certificate: for a domain that was named, or a name that others can look up.
    fn orders_certificate(&self, server: &CustomServer<B>) -> bool {
        let is_known = self.domain().is_some() || server.primary_domain().contains('.');
        cfg!(feature = "acme") && self.https().is_some() && is_known
    }

    /// Listens by QUIC as soon as there is a certificate.
    async fn listen_by_quic(
        &self,
        server: &CustomServer<B>,
        address: BonsaiListenConfig,
    ) -> Result<(), Error> {
        while self.orders_certificate(server) && server.certificate_chain().await.is_err() {
            tokio::select! {
                () = sleep(Duration::from_secs(1)) => {}
                () = server.state().shutdown.begun() => return Ok(()),
            }
        }
        server.listen_on(address).await
    }

    async fn listen_by_http<S: TcpService>(
        &self,
        server: &CustomServer<B>,
        service: S,
    ) -> Result<(), Error> {
        if let (Some(domain), Some(https)) = (self.domain(), self.https()) {
            let every = || (Ipv6Addr::UNSPECIFIED, 80).into();
            let address = self.http_port.unwrap_or_else(every);
            tracing::info!(%address, "redirecting from HTTP to HTTPS");
            let redirect = Redirect::new(domain, https.port());
            let listened = server.listen_for_tcp_on(address, redirect).await;
            return listened.map_err(|error| named(error, &address.to_string()));
        }
        let address = self.http_address(server);
        tracing::info!(address, "serving by HTTP");
        let listened = server.listen_for_tcp_on(&*address, service).await;
        listened.map_err(|error| named(error, &address))
    }

    async fn listen_for_metrics(&self, server: &CustomServer<B>) -> Result<(), Error> {
        let Some(address) = self.metrics else {
            return Ok(());
        };
        tracing::info!(%address, "serving metrics by HTTP");
        let listened = server.listen_for_tcp_on(address, server.http().for_metrics());
        let listened = listened.await;
        listened.map_err(|error| named(error, &address.to_string()))
    }

    async fn listen_by_https<S: TcpService>(
        &self,
        server: &CustomServer<B>,
        service: S,
    ) -> Result<(), Error> {
        let Some(address) = self.https() else {
            return Ok(());
        };
        tracing::info!(%address, "serving by HTTPS");
        let listened = server.listen_for_secure_tcp_on(address, service).await;
        listened.map_err(|error| named(error, &address.to_string()))
    }
}

/// Where to listen to clients unless told. Nodes on one machine have a port each.
#[cfg_attr(not(all(feature = "cluster", unix)), allow(unused_variables))]
pub(super) fn usual_port<B: Backend>(server: &CustomServer<B>) -> u16 {
    #[cfg(all(feature = "cluster", unix))]
    if let Some(node) = server.state().cluster.node() {
        return super::cluster::client_port(&node.address());
    }
    PORT
}

/// Raises the number of files that the process may have open, as far as the system lets it: each connection takes one.
fn allow_many_connections() {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{Resource, getrlimit, setrlimit};

        let limit = getrlimit(Resource::Nofile);
        let raised = rustix::process::Rlimit {
            current: limit.maximum,
            ..limit
        };
        if let Err(error) = setrlimit(Resource::Nofile, raised) {
            tracing::warn!(%error, limit = ?limit.current, "few connections at once");
        }
    }
}

/// Serves commands for the folder of the storage, which cannot open it now. Where the vault key is elsewhere, the folder alone must open
/// nothing.
fn listen_to_commands<B: Backend>(server: &CustomServer<B>) {
    #[cfg(unix)]
    if !server.state().keeps_vault_key_elsewhere
        && !server.as_blocking().is_memory_only()
        && let Some(owner) = server.with_effective_permissions(Permissions::allow_all())
    {
        let socket = server.path().join(CONTROL_SOCKET);
        tokio::spawn(async move {
            if let Err(error) = owner.listen_on_socket(socket, 0o600).await {
                tracing::warn!(%error, "commands cannot reach this server by its folder");
            }
        });
    }
}

/// Says of a port that cannot be had which one it is.
pub(super) fn named(error: Error, address: &str) -> Error {
    match error {
        Error::Io(error) => {
            let help = match error.kind() {
                io::ErrorKind::PermissionDenied => {
                    ": ports below 1024 are for programs that may bind them, which `setcap cap_net_bind_service=ep PROGRAM` allows"
                }
                _ => "",
            };
            let text = format!("cannot listen on {address}: {error}{help}");
            Error::Io(io::Error::new(error.kind(), text))
        }
        error => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_may_have_names() {
        let address = parse_address("localhost:5645").unwrap();
        assert!(address.ip().is_loopback() && address.port() == 5645);
        assert!(parse_address("[::1]:80").unwrap().is_ipv6());
        assert!(parse_address("localhost").unwrap_err().contains("port"));
    }
}
