//! An example of failover in a three-node cluster: the leader is killed or paused every few seconds. The writer, the
//! reader and the subscriber use the same code as for one server, and keep working.
//!
//! ```text
//! cargo run --features network --bin cluster [SECONDS]
//! ```
//!
//! Each server is a child process that runs this program's standard command line.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bonsaidb::AnyServerConnection;
use bonsaidb::cli::{CommandLine, NoSubcommand};
use bonsaidb::client::AsyncClient;
use bonsaidb::client::fabruic::Certificate;
use bonsaidb::client::url::Url;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb::prelude::*;
use bonsaidb::server::{NoBackend, ServerConfiguration};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "measurements")]
struct Measurement {
    number: u64,
}

/// One of the servers.
struct Server {
    folder: PathBuf,
    port: u16,
    process: Option<Child>,
}

/// The command line of a server process.
struct Opened(PathBuf);

#[async_trait]
impl CommandLine for Opened {
    type Backend = NoBackend;
    type Subcommand = NoSubcommand;

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        Ok(ServerConfiguration::new(&self.0)
            .with_schema::<Measurement>()?
            .default_permissions(Permissions::allow_all()))
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let mut arguments = std::env::args().collect::<Vec<_>>();
    if arguments.get(1).is_some_and(|first| first == "--folder") {
        let folder = arguments.drain(1..3).next_back();
        let folder = folder.ok_or("the folder is missing")?;
        return Ok(Opened(folder.into()).run_from(arguments).await?);
    }
    let seconds = arguments.get(1).map_or(Ok(20), |text| text.parse())?;
    let folder = std::env::temp_dir().join(format!("bonsaidb-cluster-{}", std::process::id()));
    let done = show(&folder, Duration::from_secs(seconds)).await;
    std::fs::remove_dir_all(&folder)?;
    done
}

impl Server {
    fn new(folder: PathBuf) -> Result<Self, Failure> {
        std::fs::create_dir_all(&folder)?;
        let port = TcpListener::bind(("127.0.0.1", 0))?.local_addr()?.port();
        Ok(Self {
            folder,
            port,
            process: None,
        })
    }

    fn command(&self, arguments: &[&str]) -> Result<Command, Failure> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg("--folder").arg(&self.folder).args(arguments);
        Ok(command)
    }

    /// Runs a command, and returns what it prints. It fails when the command does.
    fn run(&self, arguments: &[&str]) -> Result<String, Failure> {
        let output = self.command(arguments)?.output()?;
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned().into());
        }
        Ok(String::from_utf8(output.stdout)?)
    }

    fn start(&mut self) -> Result<(), Failure> {
        let quic = format!("127.0.0.1:{}", self.port);
        let mut command =
            self.command(&["serve", "--listen-on", &quic, "--http", "127.0.0.1:0"])?;
        let log = std::fs::File::create(self.folder.join("log"))?;
        self.process = Some(command.stderr(log).stdout(Stdio::null()).spawn()?);
        Ok(())
    }

    fn kill(&mut self) -> Result<(), Failure> {
        if let Some(mut process) = self.process.take() {
            process.kill()?; // SIGKILL: no graceful shutdown
            process.wait()?;
        }
        Ok(())
    }

    /// Sends the process a signal.
    fn signal(&self, signal: &str) -> Result<(), Failure> {
        let id = self
            .process
            .as_ref()
            .map(|process| process.id().to_string());
        let sent = Command::new("kill").arg(signal).args(id).status()?;
        if sent.success() {
            Ok(())
        } else {
            Err("`kill` has failed".into())
        }
    }

    /// Whether it is the leader.
    fn leads(&self) -> bool {
        let status = self.run(&["cluster", "status"]);
        // The command fails if a server is missing, but still prints the list.
        let status = status.unwrap_or_default();
        status
            .lines()
            .any(|line| line.ends_with("leader, this node"))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.kill(); // It may be gone.
    }
}

/// Makes a cluster of three servers.
async fn make_cluster(folder: &Path) -> Result<Vec<Server>, Failure> {
    let mut servers = Vec::new();
    for name in ["one", "two", "three"] {
        servers.push(Server::new(folder.join(name))?);
    }
    servers[0].start()?;
    while servers[0].run(&["cluster", "init", "127.0.0.1"]).is_err() {
        sleep(Duration::from_millis(50)).await;
    }
    for number in 1..servers.len() {
        let invitation = servers[0].run(&["cluster", "add"])?;
        let join = invitation.lines().find(|line| line.contains("join"));
        let join = join.ok_or("no invitation")?.split_whitespace();
        // The first free port could be that of the server which is just starting.
        let address = format!("127.0.0.1:{}", 5746 + number);
        servers[number].run(&join.chain(["--reached-at", &address]).collect::<Vec<_>>())?;
        servers[number].start()?;
        println!("server {} has joined", number + 1);
    }
    while servers[0].run(&["cluster", "status"]).is_err() {
        sleep(Duration::from_millis(50)).await;
    }
    println!("three servers vote");
    Ok(servers)
}

/// Kills or pauses the leader repeatedly.
async fn inject_faults(
    servers: &mut [Server],
    begin: Instant,
    time: Duration,
    [read, received]: [&AtomicU64; 2],
) -> Result<(), Failure> {
    let report = |server: usize, event: &str| {
        let [read, received] = [read, received].map(|count| count.load(Ordering::Relaxed));
        let seconds = begin.elapsed().as_secs_f32();
        println!(
            "[{seconds:>4.1} s] server {} {event:<13} {read:>6} read, {received:>6} heard",
            server + 1
        );
    };
    let mut is_killed = true;
    while begin.elapsed() + Duration::from_secs(6) < time {
        sleep(Duration::from_secs(2)).await;
        let Some(leader) = servers.iter().position(Server::leads) else {
            continue;
        };
        report(leader, "leads");
        if is_killed {
            servers[leader].kill()?;
            report(leader, "was killed");
            sleep(Duration::from_secs(3)).await;
            servers[leader].start()?;
        } else {
            servers[leader].signal("-STOP")?;
            report(leader, "is paused");
            sleep(Duration::from_secs(3)).await;
            servers[leader].signal("-CONT")?;
        }
        report(leader, "is back");
        is_killed = !is_killed;
    }
    Ok(())
}

async fn show(folder: &Path, time: Duration) -> Result<(), Failure> {
    let mut servers = make_cluster(folder).await?;
    // All nodes share one self-signed certificate, which clients must pin.
    let certificate = std::fs::read(servers[0].folder.join("pinned-certificate.der"))?;
    let url = |server: &Server| Url::parse(&format!("bonsaidb://localhost:{}", server.port));
    let mut client =
        AsyncClient::build(url(&servers[0])?).with_certificate(Certificate::from_der(certificate)?);
    for server in &servers[1..] {
        client = client.with_url(url(server)?);
    }
    let client = client.build()?;
    let database = client
        .create_database::<Measurement>("measurements", true)
        .await?;

    let subscriber = database.create_subscriber().await?;
    subscriber.subscribe_to(&"written").await?;

    let mut acknowledged = BTreeSet::new();
    let (longest, read, received) = (AtomicU64::new(0), AtomicU64::new(0), AtomicU64::new(0));
    let begin = Instant::now();
    let write = async {
        let mut number = 0;
        while begin.elapsed() < time {
            let sent_at = Instant::now();
            Measurement { number }.push_into_async(&database).await?;
            acknowledged.insert(number);
            database.publish(&"written", &number).await?;
            let took = u64::try_from(sent_at.elapsed().as_millis())?;
            longest.fetch_max(took, Ordering::Relaxed);
            number += 1;
            sleep(Duration::from_millis(20)).await; // until the next measurement
        }
        Ok::<_, Failure>(())
    };
    let count = async {
        while begin.elapsed() < time {
            let count = Measurement::find_async(&database).count().await?;
            read.store(count, Ordering::Relaxed);
            sleep(Duration::from_millis(100)).await;
        }
        Ok::<_, Failure>(())
    };
    let listen = async {
        let left = || time.saturating_sub(begin.elapsed());
        while let Ok(message) = timeout(left(), subscriber.receiver().receive_async()).await {
            message?;
            received.fetch_add(1, Ordering::Relaxed);
        }
        Ok::<_, Failure>(())
    };
    tokio::try_join!(
        write,
        count,
        listen,
        inject_faults(&mut servers, begin, time, [&read, &received])
    )?;

    let there = Measurement::find_async(&database).documents().await?;
    let there = there.iter().map(|one| one.contents.number);
    let there_count = there.len();
    let there = there.collect::<BTreeSet<_>>();
    let lost = acknowledged.difference(&there).count();
    println!(
        "{} acknowledged, {lost} lost, {} twice; {} messages; the longest write took {} ms",
        acknowledged.len(),
        there_count - there.len(),
        received.load(Ordering::Relaxed),
        longest.load(Ordering::Relaxed)
    );
    Ok(())
}
