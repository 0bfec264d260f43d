//! The harness: a storage folder, on which the `bonsaidb` binary runs commands and a server.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use bonsaidb::client::BlockingClient;
use bonsaidb::client::fabruic::Certificate;
use bonsaidb::core::admin::AuthenticationToken;
use bonsaidb::core::connection::StorageConnection;
use bonsaidb_testkit::ports::free_address;
use tempfile::TempDir;

/// Retries until `attempt` succeeds.
#[track_caller]
pub fn wait<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let start = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(error) => assert!(start.elapsed() < Duration::from_secs(120), "{error}"),
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}

pub struct Machine {
    /// The working directory, which also has the settings and the server's log.
    pub home: TempDir,
    pub folder: PathBuf,
    /// The address for both QUIC and HTTP.
    pub address: SocketAddr,
    pub server: Option<Child>,
}

impl Machine {
    pub fn new() -> Self {
        Self::with_folder("my d\u{e4}ta")
    }

    /// The path is too long for a Unix socket, so every system uses the control socket of Windows.
    pub fn with_long_path() -> Self {
        Self::with_folder(&"long".repeat(27))
    }

    fn with_folder(name: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join(name);
        fs::create_dir(&folder).unwrap();
        Self {
            home,
            folder,
            address: free_address(),
            server: None,
        }
    }

    /// Returns the binary, without arguments.
    pub fn binary(&self) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bonsaidb"));
        command
            .current_dir(&self.home)
            .env("XDG_CONFIG_HOME", self.home.path())
            .stdin(Stdio::null());
        command
    }

    /// Returns a command on the folder.
    pub fn command(&self, words: &str) -> Command {
        let mut command = self.binary();
        command.arg(&self.folder).args(words.split_whitespace());
        command
    }

    #[track_caller]
    pub fn run(&self, words: &str) -> String {
        output(&mut self.command(words)).unwrap()
    }

    /// Starts the server with dual-stack listeners, and waits until it responds by IPv4.
    pub fn serve(&mut self) {
        let port = self.address.port();
        self.start(&mut self.command(&format!("serve -l [::]:{port} --http [::]:{port}")));
    }

    pub fn spawn(&mut self, server: &mut Command) {
        let log = File::create(self.home.path().join("log")).unwrap();
        self.server = Some(server.stdout(Stdio::null()).stderr(log).spawn().unwrap());
    }

    pub fn start(&mut self, server: &mut Command) {
        self.spawn(server);
        wait(|| {
            assert_eq!(self.server.as_mut().unwrap().try_wait().unwrap(), None);
            output(
                self.binary()
                    .args([&format!("ws://{}", self.address), "ping"]),
            )
        });
    }

    pub fn kill(&mut self) {
        if let Some(mut server) = self.server.take() {
            let _ = server.kill(); // It may have ended.
            server.wait().unwrap();
        }
    }

    /// Creates the administrator `ada`, and returns her token.
    pub fn create_administrator(&self) -> String {
        self.run("admin user create ada");
        self.run("admin group create all --allow-all");
        self.run("admin user add-group ada all");
        let printed = self.run("admin token create ada");
        printed
            .split_whitespace()
            .find(|word| word.starts_with("bdb_"))
            .unwrap()
            .to_owned()
    }

    pub fn log_in(&self, scheme: &str, token: &str) -> BlockingClient {
        let certificate = fs::read(self.folder.join("pinned-certificate.der")).unwrap();
        let client = BlockingClient::build(format!("{scheme}://{}", self.address).parse().unwrap())
            .with_certificate(Certificate::from_der(certificate).unwrap());
        let (id, secret) = AuthenticationToken::from_text(token).unwrap();
        client
            .build()
            .unwrap()
            .authenticate_with_token(id, &secret)
            .unwrap()
    }

    #[track_caller]
    pub fn expect_users(&self, names: &[&str]) {
        let users = self.run("admin user list");
        assert!(names.iter().all(|name| users.contains(name)), "{users}");
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = fs::read_to_string(self.home.path().join("log")).unwrap_or_default();
            eprintln!("The log of {}:\n{log}", self.address);
        }
    }
}

/// Runs a command. Returns its standard output, or all that it printed if it fails.
pub fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().unwrap();
    let [printed, errors] =
        [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if output.status.success() {
        return Ok(printed.into_owned());
    }
    Err(format!("{command:?}: {}\n{printed}{errors}", output.status))
}
