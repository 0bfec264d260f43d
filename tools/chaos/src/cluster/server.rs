//! A handle to one server process of the cluster under test. Its log and fault control files are next to its data
//! folder.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bonsaidb::client::AsyncClient;
use bonsaidb::client::fabruic::Certificate;
use bonsaidb::client::url::Url;

use super::command::{RETRY_TIMEOUT, output, retry};

/// A server, running or not. Dropping it kills the process.
pub struct Server {
    pub folder: PathBuf,
    /// The address for clients.
    pub address: SocketAddr,
    /// The address for other nodes.
    pub peer_address: SocketAddr,
    pub program: PathBuf,
    pub release: u8,
    pub is_faulty: bool,
    /// Whether it runs at `nice 19`.
    pub is_nice: bool,
    /// The path of libfaketime, if its wall clock can jump.
    pub faketime: Option<PathBuf>,
    pub(super) namespace: Option<String>,
    pub(super) process: Option<Child>,
}

impl Server {
    pub fn url(&self, scheme: &str) -> Result<Url> {
        Ok(format!("{scheme}://{}", self.address).parse()?)
    }

    /// Returns the response with its head. Fails unless the status is 200.
    pub fn http_get(&self, path: &str) -> Result<String> {
        let mut stream = TcpStream::connect(self.address)?;
        stream.set_read_timeout(Some(RETRY_TIMEOUT))?;
        let request = format!("GET {path} HTTP/1.0\r\nHost: {}\r\n\r\n", self.address);
        stream.write_all(request.as_bytes())?;
        let response = io::read_to_string(stream)?;
        ensure!(
            response.split(' ').nth(1) == Some("200"),
            "{path}: {response}"
        );
        Ok(response)
    }

    /// The value of an integer metric without labels, if the server has it.
    pub fn metric(&self, name: &str) -> Result<Option<u64>> {
        let metrics = self.http_get("/metrics")?;
        let value = metrics
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value.map(str::parse).transpose()?)
    }

    /// Runs a command on its folder, and returns what that prints.
    pub fn run(&self, arguments: &str) -> Result<String> {
        let mut command = Command::new("timeout");
        command.args(["--signal=KILL", &RETRY_TIMEOUT.as_secs().to_string()]);
        self.enter_namespace(&mut command);
        self.name_program(&mut command);
        output(command.arg(&self.folder).args(arguments.split_whitespace()))
    }

    /// Runs a command without a time limit. What it prints goes to standard error.
    pub fn run_long(&self, arguments: &str) -> Result<()> {
        let mut command = Command::new("env");
        self.enter_namespace(&mut command);
        self.name_program(&mut command);
        command.arg(&self.folder).args(arguments.split_whitespace());
        let status = command.stdin(Stdio::null()).stdout(io::stderr()).status()?;
        ensure!(status.success(), "`{arguments}`: {status}");
        Ok(())
    }

    pub fn process_id(&self) -> Result<u32> {
        Ok(self.process.as_ref().context("the server is stopped")?.id())
    }

    pub fn start(&mut self) -> Result<()> {
        let mut command = self.launcher();
        if let Some(library) = &self.faketime {
            self.preload_faketime(&mut command, library);
        }
        self.name_program(&mut command);
        let address = self.address.to_string();

        command
            .args(self.is_faulty.then_some("--faulty"))
            .arg("--supervised")
            .arg(&self.folder)
            .args([
                "serve",
                "--console",
                "off",
                "--listen-on",
                &address,
                "--http",
                &address,
            ]);
        self.spawn(&mut command)
    }

    /// A command that runs its arguments in the namespace of this server.
    pub fn launcher(&self) -> Command {
        // In a session of its own, Ctrl-C does not reach it. Each of these programs replaces itself with the next.
        let mut command = Command::new("setsid");
        if self.is_nice {
            // Linux schedules each session as a group (autogroup), so niceness counts only within the session of the competitors.
            command = Command::new("nice");
            command.arg("-n19");
        }
        self.enter_namespace(&mut command);
        command
    }

    /// Starts a [`launcher`](Self::launcher) as the process of this server.
    pub fn spawn(&mut self, command: &mut Command) -> Result<()> {
        let log = File::options().create(true).append(true).open(self.log())?;
        command
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log);
        self.process = Some(command.spawn()?);
        Ok(())
    }

    pub fn log(&self) -> PathBuf {
        self.folder.with_extension("log")
    }

    /// Sends a signal, such as `STOP`.
    pub fn signal(&self, signal: &str) -> Result<()> {
        let kill = format!("kill -{signal} {}", self.process_id()?);
        output(Command::new("sh").args(["-c", &kill])).map(drop)
    }

    pub fn kill(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            process.kill()?;
            process.wait()?;
            if self.faketime.is_some() {
                // libfaketime removes these only when a process exits by itself.
                for name in ["faketime_shm", "sem.faketime_sem"] {
                    let _ = fs::remove_file(format!("/dev/shm/{name}_{}", process.id()));
                }
            }
        }
        Ok(())
    }

    /// Waits for the process to exit after `SIGTERM`.
    pub fn wait(&mut self) -> Result<()> {
        let process = self.process.as_mut().context("the server is stopped")?;
        retry(|| process.try_wait()?.context("a server ignores SIGTERM"))?;
        self.kill()
    }

    /// Fails if the process has exited by itself.
    pub fn check_alive(&mut self) -> Result<()> {
        if let Some(process) = &mut self.process
            && let Some(status) = process.try_wait()?
        {
            bail!("a server has ended, {status}: see {}", self.log().display());
        }
        Ok(())
    }

    pub fn delay_syncs(&self, delay_ms: u64) -> Result<()> {
        self.control("delay", &delay_ms.to_string())
    }

    /// Moves the wall clock, within a second.
    pub fn offset_clock(&self, offset_seconds: i64) -> Result<()> {
        self.control("clock", &format!("{offset_seconds:+}\n"))
    }

    /// Replaces a control file in one step, since the server reads it at any time.
    fn control(&self, extension: &str, text: &str) -> Result<()> {
        let new = self.folder.with_extension("new");
        fs::write(&new, text)?;
        Ok(fs::rename(new, self.folder.with_extension(extension))?)
    }

    fn enter_namespace(&self, command: &mut Command) {
        if let Some(namespace) = &self.namespace {
            command.args(["ip", "netns", "exec", namespace]);
        }
    }

    fn preload_faketime(&self, command: &mut Command, library: &Path) {
        command
            .arg("env")
            .arg(format!("LD_PRELOAD={}", library.display()))
            .env(
                "FAKETIME_TIMESTAMP_FILE",
                self.folder.with_extension("clock"),
            )
            .env("FAKETIME_CACHE_DURATION", "1")
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            .env("NO_FAKE_STAT", "1");
    }

    fn name_program(&self, command: &mut Command) {
        command.arg(&self.program);
        command.args(["node", "--release", &self.release.to_string()]);
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}

/// A client that knows these servers, and begins with the first. The scheme is `ws`, or `bonsaidb` for QUIC.
pub fn client<'a>(
    servers: impl IntoIterator<Item = &'a Server>,
    scheme: &str,
    timeout: Duration,
) -> Result<AsyncClient> {
    let mut servers = servers.into_iter();
    let first = servers.next().context("no servers")?;
    let mut client = AsyncClient::build(first.url(scheme)?).with_request_timeout(timeout);
    for server in servers {
        client = client.with_url(server.url(scheme)?);
    }
    if scheme == "bonsaidb" {
        let certificate = fs::read(first.folder.join("pinned-certificate.der"))?;
        client = client.with_certificate(Certificate::from_der(certificate)?);
    }
    Ok(client.build()?)
}
