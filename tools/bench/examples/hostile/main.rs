//! The denial-of-service benchmark: one user's throughput and the server's memory, while 200 anonymous connections and
//! one read-only user attack.
//!
//! ```sh
//! cargo build --release -p bonsaidb-bench --features examples --example hostile
//! taskset -c 1 target/release/examples/hostile [SECONDS [ROW]]
//! ```
//!
//! Linux only. The server is a process on core 0; all clients share the core of this one. Each row has a new server.

mod attacks;
mod clients;
mod server;

use std::error::Error;
use std::io::{BufRead, BufReader};
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use bonsaidb::client::AsyncClient;
use bonsaidb::core::admin::AuthenticationToken;
use bonsaidb::core::connection::AsyncStorageConnection;
use bonsaidb::core::schema::SerializedCollection;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

use self::attacks::{ANONYMOUS, Attack, READER};
use self::clients::Http;
use self::server::{NOTES, Note, Ready};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// The user's work.
#[derive(Clone, Copy, Debug)]
enum Work {
    GetByHttp,
    GetByWebSocket,
    InsertByHttp,
}

const WORK: [Work; 3] = [Work::GetByHttp, Work::GetByWebSocket, Work::InsertByHttp];

/// At first the attackers build a gigabyte of requests, on the core that the user's client needs.
const WARM_UP: Duration = Duration::from_secs(5);

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn runtime() -> Result<Runtime> {
    Ok(Builder::new_current_thread().enable_all().build()?)
}

fn main() -> Result<()> {
    let arguments = env::args().collect::<Vec<_>>();
    let seconds = match &arguments[1..] {
        [role, folder] if role == "server" => {
            return Runtime::new()?.block_on(server::serve(folder));
        }
        [seconds, ..] => seconds.parse()?,
        _ => 5,
    };
    let only = arguments
        .get(2)
        .map(|row| row.parse::<usize>())
        .transpose()?;
    // Unread responses pause all other requests of their user, which would hide the cost of those.
    let computing = READER
        .iter()
        .copied()
        .filter(|attack| !attack.leaves_responses_unread())
        .collect::<Vec<_>>();
    println!(
        "| misbehaving | gets by HTTP | gets by WebSocket | inserts by HTTP | peak memory \
         |\n|---|--:|--:|--:|--:|"
    );
    let rows = [
        ("200 anonymous clients of one address", 200, 1, &[][..]),
        ("200 anonymous clients of 200 addresses", 200, 200, &[]),
        ("the reader, by expensive requests", 0, 1, &computing),
        ("the anonymous clients, and that reader", 200, 1, &computing),
        (
            "the anonymous clients, and the reader in every way",
            200,
            1,
            READER,
        ),
    ];
    let rows = (1..)
        .zip(rows)
        .filter(|(row, _)| only.is_none_or(|only| only == *row));
    for (_, (name, anonymous, addresses, reader)) in rows {
        let attacker = |number: u8| {
            (
                ANONYMOUS[usize::from(number) % ANONYMOUS.len()],
                Ipv4Addr::new(127, 0, 1, 1 + number % addresses),
            )
        };
        let readers = reader
            .iter()
            .flat_map(|attack| vec![(*attack, Ipv4Addr::new(127, 0, 2, 1)); attack.connections()]);
        let row = measure(
            (0..anonymous).map(attacker).chain(readers).collect(),
            Duration::from_secs(seconds),
        )?;
        println!("| {name} | {row} |");
    }
    Ok(())
}

/// Returns the cells of a row: each rate as a share of the undisturbed one, and the memory.
fn measure(attacks: Vec<(Attack, Ipv4Addr)>, time: Duration) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let mut command = Command::new("taskset");
    command
        .args(["-c", "0"])
        .arg(env::current_exe()?)
        .arg("server")
        .arg(folder.path());
    let mut process = Process(command.stdout(Stdio::piped()).spawn()?);
    let line = BufReader::new(process.0.stdout.take().ok_or("no output")?)
        .lines()
        .next()
        .ok_or("the server has ended")??;
    let ready: Ready = serde_json::from_str(&line)?;
    thread::sleep(Duration::from_millis(500));

    let user = runtime()?;
    let rates = || {
        WORK.iter()
            .map(|work| user.block_on(rate(*work, &ready, time)))
            .collect::<Result<Vec<_>>>()
    };
    let before = rates()?;
    let (stop, stopped) = oneshot::channel::<()>();
    let (attackers, target) = (runtime()?, ready.clone());
    let attacking = thread::spawn(move || {
        for (number, (attack, address)) in attacks.into_iter().enumerate() {
            attackers.spawn(attack.repeat(number, address, target.clone()));
        }
        let _ = attackers.block_on(stopped);
    });
    thread::sleep(WARM_UP);
    let during = rates()?;
    let status = fs::read_to_string(format!("/proc/{}/status", process.0.id()))?;
    drop(stop);
    attacking.join().map_err(|_| "an attack has panicked")?;

    let peak = status.lines().find_map(|line| {
        line.strip_prefix("VmHWM:")?
            .trim_end_matches("kB")
            .trim()
            .parse::<u64>()
            .ok()
    });
    let cells = before
        .iter()
        .zip(during)
        .map(|(before, during)| format!("{:.2} of {before:.0}/s", during / before));
    Ok(format!(
        "{} | {} MiB",
        cells.collect::<Vec<_>>().join(" | "),
        peak.ok_or("no peak")? >> 10
    ))
}

/// Reconnects, and returns the rate of sequential requests. Any failure ends the benchmark.
async fn rate(work: Work, ready: &Ready, time: Duration) -> Result<f64> {
    let (started, mut count) = (Instant::now(), 0_u32);
    let mut http = Http::connect(Ipv4Addr::LOCALHOST, ready.port, Some(&ready.user)).await?;
    let (id, secret) = AuthenticationToken::from_text(&ready.user).ok_or("no token")?;
    let client = AsyncClient::new(format!("ws://127.0.0.1:{}", ready.port).parse()?)?;
    let database = client
        .authenticate_with_token(id, &secret)
        .await?
        .database::<Note>("notes")
        .await?;
    while started.elapsed() < time {
        let id = 3 + u64::from(count % NOTES);
        let has_succeeded = match work {
            Work::GetByHttp => {
                http.call("GET", &format!("/db/notes/docs/notes/{id}"), b"")
                    .await?
                    == 200
            }
            Work::GetByWebSocket => Note::get_async(&id, &database).await?.is_some(),
            Work::InsertByHttp => {
                http.call(
                    "POST",
                    "/db/notes/docs/notes",
                    br#"{"text": "new", "number": 0}"#,
                )
                .await?
                    == 201
            }
        };
        if !has_succeeded {
            return Err(format!("{work:?} has failed").into());
        }
        count += 1;
    }
    Ok(f64::from(count) / started.elapsed().as_secs_f64())
}
