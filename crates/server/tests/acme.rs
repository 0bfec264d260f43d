//! Tests of ACME certificate orders against `pebble`, the test CA of Let's Encrypt, with real TLS-ALPN-01 validation.
//! `.ci/run` installs it. Each instance takes its own loopback address, and gets Unix paths.

#![cfg(all(feature = "acme", target_os = "linux"))]

use std::fmt::{Debug, Write as _};
use std::future::Future;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_client::AsyncClient;
use bonsaidb_client::url::Url;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::config::Builder;
use bonsaidb_server::fabruic::CertificateChain;
use bonsaidb_server::{Server, ServerConfiguration};
use bonsaidb_testkit::process;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

#[test]
#[ignore = "needs the program `pebble`"]
fn a_failed_order_is_retried_and_a_restart_orders_nothing() {
    with_pebble(90 * 24 * 3600, async |mut pebble, log| {
        let server = pebble.server().await;
        // The authority connects to another port than this one.
        listen(&server, free_port()).await;
        let failure = log.failures(1).await;
        assert!(failure.contains("Failed to connect"), "{failure}");
        assert!(failure.contains("again_in=2"), "{failure}");
        listen(&server, pebble.challenge_port).await;
        let chain = certificate(&server).await;
        let certificate = chain.end_entity_certificate();
        assert_eq!(certificate.domains(), ["localhost"]);

        let quic = listen_by_quic(&server);
        for url in [quic, websocket(pebble.challenge_port)] {
            let client = AsyncClient::new(url).unwrap();
            client.list_databases().await.unwrap();
        }

        server.shutdown(None).await.unwrap();
        drop(server);
        pebble.stop();
        let server = pebble.server().await;
        listen(&server, pebble.challenge_port).await;
        let client = AsyncClient::new(websocket(pebble.challenge_port)).unwrap();
        client.list_databases().await.unwrap();
        assert_eq!(server.certificate_chain().await.unwrap(), chain);
        // Removing the certificate triggers the first order since the restart.
        server.remove_certificate().await.unwrap();
        let failure = log.failures(2).await;
        assert!(failure.contains("cannot be used"), "{failure}");
    });
}

#[test]
#[ignore = "needs the program `pebble`"]
fn a_certificate_is_renewed_and_used_by_listeners_that_run_already() {
    with_pebble(6, async |pebble, log| {
        let server = pebble.server().await;
        listen(&server, pebble.challenge_port).await;
        let first = certificate(&server).await;
        let quic = listen_by_quic(&server);
        while certificate(&server).await == first {
            sleep(Duration::from_millis(20)).await;
        }
        for url in [quic, websocket(pebble.challenge_port)] {
            loop {
                // It may be renewed once more meanwhile.
                let renewed = certificate(&server).await.into_end_entity_certificate();
                let client = AsyncClient::build(url.clone()).with_certificate(renewed);
                if client.build().unwrap().list_databases().await.is_ok() {
                    break;
                }
            }
        }
        assert_eq!(log.count(), 0);
    });
}

/// There is a certificate of an earlier server that had no domain.
#[cfg(all(feature = "cli", feature = "websockets"))]
#[test]
#[ignore = "needs the program `pebble`"]
fn serving_needs_only_a_domain() {
    use bonsaidb_server::{NoBackend, cli};
    use clap::Parser;

    with_pebble(90 * 24 * 3600, async |pebble, log| {
        // A first start without HTTPS creates a self-signed certificate, which the ordered one replaces.
        let first = pebble.server().await;
        let plain = cli::Command::<NoBackend>::parse_from([
            "server",
            "serve",
            "--http",
            "127.0.0.1:0",
            "-l",
            "127.0.0.1:0",
        ]);
        let stop = async {
            certificate(&first).await;
            first.shutdown(None).await.unwrap();
        };
        let _ = tokio::join!(plain.execute_on(first.clone()), stop); // It may be stopped before it listens.
        first.close().await.unwrap();

        let server = pebble.server_called("another-name").await;
        server.install_self_signed_certificate(false).await.unwrap();
        let [https, http, quic] = [pebble.challenge_port, free_port(), free_port()]
            .map(|port| format!("127.0.0.1:{port}"));
        let command = [
            "server",
            "serve",
            "localhost",
            "--https",
            &https,
            "--http",
            &http,
            "-l",
            &quic,
        ];
        let command = cli::Command::<NoBackend>::parse_from(command);
        let using = async {
            while certificate(&server)
                .await
                .end_entity_certificate()
                .is_self_issued()
            {
                sleep(Duration::from_millis(20)).await;
            }
            let client = AsyncClient::new(websocket(pebble.challenge_port)).unwrap();
            client.list_databases().await.unwrap();
            let mut stream = connect(http.parse().unwrap()).await;
            let request = b"GET /notes HTTP/1.1\r\nHost: localhost\r\n\r\n";
            stream.write_all(request).await.unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await.unwrap();
            let location = format!(
                "Location: https://localhost:{}/notes\r\n",
                pebble.challenge_port
            );
            assert!(answer.contains(&location), "{answer}");
            assert_eq!(log.count(), 0);
            server.shutdown(None).await.unwrap();
        };
        let (done, ()) = tokio::join!(command.execute_on(server.clone()), using);
        done.unwrap();
    });
}

/// Runs a test in a child process that trusts the CA, since each process loads its root certificates once.
fn with_pebble<F: Future<Output = ()>>(lifetime_seconds: u32, test: impl FnOnce(Pebble, Log) -> F) {
    const FOLDER: &str = "BONSAIDB_TEST_ACME";
    if let Some(folder) = std::env::var_os(FOLDER) {
        let log = Log::default();
        tracing::subscriber::set_global_default(log.clone()).unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        return runtime.block_on(async {
            let pebble = Pebble::start(folder.into(), lifetime_seconds).await;
            let in_time = timeout(Duration::from_secs(120), test(pebble, log.clone())).await;
            assert!(in_time.is_ok(), "nothing happens any more: {log:?}");
        });
    }
    let folder = tempfile::tempdir().unwrap();
    let mut child = process::this_test();
    child.env(FOLDER, folder.path());
    child.env("SSL_CERT_FILE", trusted(folder.path()));
    if let Err(output) = process::run(&mut child) {
        let pebble = std::fs::read_to_string(folder.path().join("pebble.log"));
        panic!("{output}{}", pebble.unwrap_or_default());
    }
}

/// Returns the file of trusted root certificates.
fn trusted(folder: &Path) -> PathBuf {
    folder.join("trusted.pem")
}

struct Pebble {
    process: Child,
    folder: PathBuf,
    address: SocketAddr,
    /// The port on which pebble validates challenges.
    challenge_port: u16,
}

impl Pebble {
    async fn start(folder: PathBuf, lifetime_seconds: u32) -> Self {
        // An address that no other process has.
        let [_, a, b, c] = std::process::id().to_be_bytes();
        let address = SocketAddr::from((Ipv4Addr::new(127, a, b, c), 14_000));
        let management = SocketAddr::new(address.ip(), 15_000);
        let challenge_port = free_port();
        let own = rcgen::generate_simple_self_signed([address.ip().to_string()]).unwrap();
        let [certificate, key] = ["certificate.pem", "key.pem"].map(|name| folder.join(name));
        std::fs::write(&certificate, own.cert.pem()).unwrap();
        std::fs::write(&key, own.signing_key.serialize_pem()).unwrap();
        let configuration = format!(
            r#"{{ "pebble": {{
                "listenAddress": "{address}", "managementListenAddress": "{management}",
                "certificate": "{}", "privateKey": "{}",
                "httpPort": 1, "tlsPort": {challenge_port}, "certificateValidityPeriod": {lifetime_seconds}
            }} }}"#,
            certificate.display(),
            key.display()
        );
        std::fs::write(folder.join("pebble.json"), configuration).unwrap();
        let log = std::fs::File::create(folder.join("pebble.log")).unwrap();
        let mut process = Command::new("pebble");
        process.arg("-config").arg(folder.join("pebble.json"));
        process.stdout(log.try_clone().unwrap()).stderr(log);
        process.stdin(Stdio::null());
        // It validates without delay, and for every order.
        process.envs([
            ("PEBBLE_VA_NOSLEEP", "1"),
            ("PEBBLE_AUTHZREUSE", "0"),
            ("PEBBLE_WFE_NONCEREJECT", "0"),
        ]);
        let process = process.spawn().unwrap();
        connect(address).await;
        let root = root(management, own.cert.der().clone()).await;
        std::fs::write(trusted(&folder), own.cert.pem() + &root).unwrap();
        Self {
            process,
            folder,
            address,
            challenge_port,
        }
    }

    fn stop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }

    /// Opens the server, which orders its certificate here.
    async fn server(&self) -> Server {
        self.server_called("localhost").await
    }

    async fn server_called(&self, name: &str) -> Server {
        let configuration = ServerConfiguration::new(self.folder.join("server"))
            .server_name(name)
            .acme_contact_email("mailto:admin@example.com")
            .acme_directory(format!("https://{}/dir", self.address))
            .default_permissions(Permissions::allow_all());
        Server::open(configuration).await.unwrap()
    }
}

impl Drop for Pebble {
    fn drop(&mut self) {
        let _ = self.process.kill(); // It may be stopped.
        let _ = self.process.wait();
    }
}

/// Fetches pebble's root certificate, once it has started.
async fn root(management: SocketAddr, trusted: CertificateDer<'static>) -> String {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(trusted).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let tls = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let stream = connect(management).await;
    let name = ServerName::from(management.ip());
    let connector = tokio_rustls::TlsConnector::from(Arc::new(tls));
    let mut stream = connector.connect(name, stream).await.unwrap();
    let request = b"GET /roots/0 HTTP/1.0\r\n\r\n";
    stream.write_all(request).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let (_, root) = answer.split_once("\r\n\r\n").unwrap();
    CertificateDer::from_pem_slice(root.as_bytes()).unwrap();
    root.to_owned()
}

/// Connects to a listener that may still be starting.
async fn connect(address: SocketAddr) -> TcpStream {
    loop {
        match TcpStream::connect(address).await {
            Ok(stream) => return stream,
            Err(_) => sleep(Duration::from_millis(5)).await,
        }
    }
}

fn free_port() -> u16 {
    let unused = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    unused.local_addr().unwrap().port()
}

/// Starts a listener, and waits until it accepts connections.
async fn listen(server: &Server, port: u16) {
    let server = server.clone();
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    tokio::spawn(async move { server.listen_for_secure_tcp_on(address, ()).await.unwrap() });
    connect(address).await;
}

fn listen_by_quic(server: &Server) -> Url {
    let (server, port) = (server.clone(), free_port());
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    tokio::spawn(async move { server.listen_on(address).await.unwrap() });
    Url::parse(&format!("bonsaidb://localhost:{port}")).unwrap()
}

fn websocket(port: u16) -> Url {
    Url::parse(&format!("wss://localhost:{port}")).unwrap()
}

/// Returns the certificate of a server as soon as there is one.
async fn certificate(server: &Server) -> CertificateChain {
    loop {
        match server.certificate_chain().await {
            Ok(chain) => return chain,
            Err(_) => sleep(Duration::from_millis(20)).await,
        }
    }
}

/// The warnings of the server.
#[derive(Clone, Debug, Default)]
struct Log(Arc<Mutex<Vec<String>>>);

impl Log {
    fn count(&self) -> usize {
        self.0.lock().unwrap().len()
    }

    /// Waits until this many orders have failed, and returns the last warning.
    async fn failures(&self, count: usize) -> String {
        while self.count() < count {
            sleep(Duration::from_millis(5)).await;
        }
        let texts = self.0.lock().unwrap();
        assert_eq!(texts.len(), count, "{texts:?}");
        texts[count - 1].clone()
    }
}

struct Text(String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        write!(self.0, "{field}={value:?} ").unwrap();
    }
}

impl Subscriber for Log {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "bonsaidb_server::acme" && *metadata.level() <= tracing::Level::WARN
    }

    fn event(&self, event: &Event<'_>) {
        let mut text = Text(String::new());
        event.record(&mut text);
        self.0.lock().unwrap().push(text.0);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}
