//! The native host of the browser conformance tests. It serves the test page, starts a database server for each test,
//! and collects the results.

use std::collections::{BTreeSet, HashMap};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{self, ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{Html, IntoResponse, Response};
use axum::routing::{any, get, post};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::Schema;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder as _};
use bonsaidb_server::{Server, ServerConfiguration};
use bonsaidb_testkit::suite::{Registry, Schemas};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{sleep, timeout};

/// The HTML page that loads the WebAssembly program.
const PAGE: &str = r#"<!doctype html>
<title>Conformance suites</title>
<link rel="icon" href="data:,">
<script type="module">import start from "./bonsaidb-browser.js"; start();</script>
"#;

/// Serves the page of the suites.
pub struct Host {
    address: SocketAddr,
    events: mpsc::UnboundedReceiver<PageEvent>,
}

/// A progress report from the page.
enum PageEvent {
    Run(String),
    Passed,
    Failed(String),
    Over,
}

impl Host {
    /// Serves the page that was compiled to `folder`. It runs the behaviours whose names contain `filter`.
    ///
    /// # Errors
    ///
    /// If the page is not there.
    pub async fn start(folder: &Path, filter: &str) -> anyhow::Result<Self> {
        let file = |name: &str| {
            let path = folder.join(name);
            std::fs::read(&path).with_context(|| format!("{} cannot be read", path.display()))
        };
        let script = file("bonsaidb-browser.js")?;
        let module = file("bonsaidb-browser_bg.wasm")?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let (sender, events) = mpsc::unbounded_channel();
        let state = HostState {
            address,
            filter: filter.to_owned(),
            sender,
            begun: BTreeSet::new(),
            folder: tempfile::tempdir()?,
            present: None,
            reached: HashMap::new(),
            opened: 0,
        };
        let router = Router::new()
            .route("/", get(Html(PAGE)))
            .route(
                "/bonsaidb-browser.js",
                get(([(CONTENT_TYPE, "text/javascript")], script)),
            )
            .route(
                "/bonsaidb-browser_bg.wasm",
                get(([(CONTENT_TYPE, "application/wasm")], module)),
            )
            .route("/{what}", post(handle_request))
            .route("/servers/{number}", any(connect))
            .with_state(Arc::new(Mutex::new(state)));
        let router = router.into_make_service_with_connect_info::<SocketAddr>();
        tokio::spawn(async move { axum::serve(listener, router).await });
        Ok(Self { address, events })
    }

    /// Returns the page's URL.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}/", self.address)
    }

    /// Prints the result of each behaviour, and returns the names of the failed ones.
    ///
    /// # Errors
    ///
    /// If the page sends no event within `time_limit`.
    pub async fn results(&mut self, time_limit: Duration) -> anyhow::Result<Vec<String>> {
        let (mut passed, mut failed) = (0, Vec::new());
        let (mut name, mut begun) = ("the page".to_owned(), Instant::now());
        loop {
            let event = timeout(time_limit, self.events.recv()).await;
            match event.with_context(|| format!("{name} takes more than {time_limit:?}"))? {
                Some(PageEvent::Run(next)) => (name, begun) = (next, Instant::now()),
                Some(PageEvent::Passed) => {
                    println!("{name} ... ok, {} ms", begun.elapsed().as_millis());
                    passed += 1;
                }
                Some(PageEvent::Failed(why)) => {
                    println!("{name} ... FAILED: {why}");
                    failed.push(name.clone());
                }
                Some(PageEvent::Over) | None => break,
            }
        }
        println!("{passed} passed, {} failed", failed.len());
        Ok(failed)
    }
}

/// The progress of the run, and the servers of the current behaviour.
struct HostState {
    address: SocketAddr,
    filter: String,
    sender: mpsc::UnboundedSender<PageEvent>,
    /// The behaviours that have started.
    begun: BTreeSet<String>,
    folder: TempDir,
    /// The server of the current behaviour, and whether its clients use TLS.
    present: Option<(Server, bool)>,
    /// That server and its restricted handles, for clients without TLS, by the number in their URL.
    reached: HashMap<u64, Server>,
    opened: u64,
}

impl HostState {
    /// Returns those of `names` that have yet to run.
    fn left(&self, names: &str) -> String {
        let left = names
            .lines()
            .filter(|name| name.contains(&self.filter) && !self.begun.contains(*name));
        left.collect::<Vec<_>>().join("\n")
    }

    async fn respond(&mut self, what: &str, content: &[u8]) -> anyhow::Result<String> {
        let text = || String::from_utf8_lossy(content).into_owned();
        let event = match what {
            "begin" => return Ok(self.left(&text())),
            "open" => return self.open(false).await,
            "open-secure" => return self.open(true).await,
            "restrict" => {
                return self
                    .restrict(bonsaidb_core::serialization::from_slice(content)?)
                    .await;
            }
            "run" => {
                self.present = None;
                self.reached.clear();
                self.begun.insert(text());
                PageEvent::Run(text())
            }
            "passed" => PageEvent::Passed,
            "failed" => PageEvent::Failed(text()),
            "over" => PageEvent::Over,
            _ => bail!("unknown request `{what}`"),
        };
        self.sender.send(event)?;
        Ok(String::new())
    }

    /// Opens a server, and returns its address.
    async fn open(&mut self, with_tls: bool) -> anyhow::Result<String> {
        let path = self.folder.path().join(self.opened.to_string());
        let mut configuration = ServerConfiguration::new(path)
            .memory_only()
            .default_permissions(Permissions::allow_all());
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1); // Quick, and safe enough for tests.
        configuration.storage.argon.params = ArgonParams::Params(params);
        let Configuration(configuration) = Schemas::Current.register(Configuration(configuration));
        let server = Server::open(configuration).await?;
        if with_tls {
            server.install_self_signed_certificate(false).await?;
        }
        self.present = Some((server.clone(), with_tls));
        self.listen(server, with_tls).await
    }

    /// Returns an address of the current server whose clients have `permissions`.
    async fn restrict(&mut self, permissions: Permissions) -> anyhow::Result<String> {
        let connect = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::Connect));
        let permissions = Permissions::merged([&permissions, &Permissions::from(connect)]);
        let (server, with_tls) = self.present.as_ref().context("no server is open")?;
        let limited = server.with_effective_permissions(permissions);
        let limited = limited.context("the server acts for a session")?;
        self.listen(limited, *with_tls).await
    }

    /// Starts a listener on `server`, and returns its address.
    async fn listen(&mut self, server: Server, with_tls: bool) -> anyhow::Result<String> {
        self.opened += 1;
        if !with_tls {
            self.reached.insert(self.opened, server);
            return Ok(format!("ws://{}/servers/{}", self.address, self.opened));
        }
        let free = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = free.local_addr()?;
        drop(free);
        tokio::spawn(async move { server.listen_for_websockets_on(address, true).await });
        while TcpStream::connect(address).await.is_err() {
            sleep(Duration::from_millis(1)).await;
        }
        Ok(format!("wss://{address}/"))
    }
}

/// Handles a request from the page.
async fn handle_request(
    State(state): State<Arc<Mutex<HostState>>>,
    extract::Path(what): extract::Path<String>,
    content: Bytes,
) -> Response {
    let response = state.lock().await.respond(&what, &content).await;
    let failed = |error: anyhow::Error| (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}"));
    response.map_err(failed).into_response()
}

/// Connects a client to one of the servers.
async fn connect(
    State(state): State<Arc<Mutex<HostState>>>,
    extract::Path(number): extract::Path<u64>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Response {
    let server = state.lock().await.reached.get(&number).cloned();
    match server {
        Some(server) => server.upgrade_websocket::<_, Body>(peer, request),
        None => StatusCode::NOT_FOUND.into_response(), // A client of a behaviour that is over.
    }
}

struct Configuration(ServerConfiguration);

impl Registry for Configuration {
    fn with<S: Schema>(self) -> Self {
        let registered = self.0.with_schema::<S>();
        Self(registered.expect("the schemas of the suites are sound"))
    }
}
