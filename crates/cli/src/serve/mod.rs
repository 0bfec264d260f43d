//! The `serve` command: the server's listeners, extended by the JSON API, the console, metrics and scheduled backups.

mod backups;
mod console;
#[cfg(feature = "smtp")]
mod mail;
#[cfg(feature = "oidc")]
mod providers;

use std::net::SocketAddr;
use std::sync::Arc;

use bonsaidb_core::async_trait::async_trait;
use bonsaidb_http::internal::parse_origin;
use bonsaidb_http::{Http, HttpExt, TrustedProxies};
use bonsaidb_server::cli::serve::Serve;
use bonsaidb_server::internal::{AnyTcpService, Extension, Task, TcpPort, parse_address};
#[cfg(feature = "cluster")]
use bonsaidb_server::internal::{Cluster, StartupEndpoint};
use bonsaidb_server::{Error, Server};
use clap::{ArgMatches, Args, FromArgMatches};

use self::backups::Backups;
use self::console::{Console, public_origin};

/// The server's `serve` command, with this crate's options as its extension.
#[derive(Debug)]
pub struct ServeCommand(pub Serve);

/// The parts that an application adds to `serve`.
#[async_trait]
pub(crate) trait Additions: Send + Sync {
    /// Runs before the options of `serve` are applied.
    async fn prepare(&self, server: &Server) -> Result<(), Error>;
    /// Adds them to the service of the HTTP and HTTPS listeners.
    fn extend(&self, server: &Server, http: Http) -> Result<Http, Error>;
    fn has_pages(&self) -> bool;
    fn tasks(&self, server: &Server) -> Task;
}

impl std::fmt::Debug for dyn Additions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("..")
    }
}

impl ServeCommand {
    pub(crate) fn parse(
        matches: &ArgMatches,
        additions: Option<Arc<dyn Additions>>,
    ) -> Result<Self, clap::Error> {
        let mut serve = Serve::from_arg_matches(matches)?;
        let options = Options::from_arg_matches(matches)?;
        serve.extension = Some(Arc::new(Options {
            additions,
            ..options
        }));
        Ok(Self(serve))
    }
}

impl Args for ServeCommand {
    fn augment_args(command: clap::Command) -> clap::Command {
        Options::augment_args(<Serve>::augment_args(command))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ServeCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Self::parse(matches, None)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|parsed| *self = parsed)
    }
}

#[derive(Args, Debug)]
struct Options {
    #[arg(skip)]
    additions: Option<Arc<dyn Additions>>,
    /// The admin console, at /admin/: `on`, `off`, or an address of its own; `on` unless there is a domain
    #[arg(long, env = "BONSAIDB_CONSOLE", value_name = "on|off|HOST:PORT")]
    console: Option<Console>,
    /// Another address for /metrics, /livez and /readyz, without authentication
    #[arg(long, env = "BONSAIDB_METRICS", value_name = "HOST:PORT", value_parser = parse_address)]
    metrics: Option<SocketAddr>,
    /// Trust reverse proxies that terminate TLS: those on this machine, or these addresses, such as 10.0.0.0/8,192.168.1.5
    #[arg(
        long,
        env = "BONSAIDB_BEHIND_PROXY",
        value_name = "ADDRESSES",
        num_args = 0..=1,
        default_missing_value = "loopback"
    )]
    behind_proxy: Option<TrustedProxies>,
    /// Allow cross-origin requests from this site, such as `https://notes.example.org`
    #[arg(
        long,
        env = "BONSAIDB_ALLOW_ORIGIN",
        value_name = "URL",
        value_delimiter = ',',
        value_parser = parse_origin
    )]
    allow_origin: Vec<String>,
    /// Allow `cluster init` and `cluster add` although the vault key is kept elsewhere. The owner of the folder can then copy all data
    #[cfg(feature = "cluster")]
    #[arg(long, env = "BONSAIDB_ALLOW_INVITATIONS")]
    allow_invitations: bool,
    #[cfg(feature = "smtp")]
    #[command(flatten)]
    mail: mail::MailOptions,
    #[cfg(feature = "oidc")]
    #[command(flatten)]
    providers: providers::ProviderOptions,
    /// The backup schedule.
    #[command(flatten)]
    backups: Backups,
}

#[async_trait]
impl Extension for Options {
    async fn start(
        &self,
        serve: &Serve,
        server: &Server,
    ) -> Result<(Arc<dyn AnyTcpService>, Task), Error> {
        #[cfg(feature = "cluster")]
        if self.allow_invitations {
            let allowed = &server.state().cluster.allows_invitations;
            allowed.store(true, std::sync::atomic::Ordering::Relaxed);
        }
        if let Some(additions) = &self.additions {
            additions.prepare(server).await?;
        }
        #[cfg(feature = "smtp")]
        self.mail.apply(serve, server)?;
        #[cfg(feature = "oidc")]
        self.providers.apply(server)?;
        server.http().check_mailer()?;
        let origins = self.allow_origin.iter();
        let mut http = origins.fold(server.http(), Http::allow_origin);
        if let Some(proxies) = &self.behind_proxy {
            tracing::info!(?proxies, "trusting proxies");
            http = http.trusted_proxies(proxies.clone());
        }
        let mut console = self.console.unwrap_or(Console::On);
        if serve.domain().is_some() {
            http = http.for_domain();
            console = self.console.unwrap_or(Console::Off);
        }
        let mut service = http.clone();
        let mut tasks: Task = Box::pin(async { Ok(()) });
        if let Some(additions) = &self.additions {
            (service, tasks) = (additions.extend(server, service)?, additions.tasks(server));
            if additions.has_pages() {
                eprintln!("The application is at {}/", public_origin(serve, server));
            }
        }
        let (service, console_port) = match &mut console {
            Console::On => (service.with_console(), None),
            Console::Off => (service, None),
            Console::At(address) => (service, Some(TcpPort::resolve(address)?)),
        };
        let announce = || console.announce(serve, server);
        server.state().retry_until_available(announce).await?;

        let metrics = self
            .metrics
            .map(|mut address| TcpPort::resolve(&mut address))
            .transpose()?;
        let (server, backups) = (server.clone(), self.backups.clone());
        let task = async move {
            tokio::try_join!(
                listen(&server, "the console", console_port, http.with_console()),
                listen(&server, "metrics", metrics, server.http().for_metrics()),
                backups.run(&server),
                tasks,
            )
            .map(drop)
        };
        Ok((Arc::new(service), Box::pin(task)))
    }

    #[cfg(feature = "cluster")]
    fn while_opening(
        &self,
        storage: &bonsaidb_local::AsyncStorage,
        cluster: &Arc<Cluster>,
    ) -> Option<(Arc<dyn AnyTcpService>, Vec<StartupEndpoint>)> {
        use bonsaidb_http::internal::StartupHttp;

        let metrics = self.metrics.map(|address| StartupEndpoint {
            address,
            with_tls: false,
            service: Arc::new(StartupHttp::new(cluster).with_metrics(storage)),
        });
        Some((Arc::new(StartupHttp::new(cluster)), Vec::from_iter(metrics)))
    }
}

/// Serves `http` at a separate address, if there is one.
async fn listen(
    server: &Server,
    name: &str,
    port: Option<TcpPort>,
    http: Http,
) -> Result<(), Error> {
    let Some(port) = port else {
        return Ok(());
    };
    let purpose = format!("serving {name} over HTTP");
    port.listen(&purpose, server, Arc::new(http), false).await
}
