//! The network benchmark's result matrix, and the processes that measure each cell.

use std::error::Error;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Runtime};
use tokio::time::sleep;

pub type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

const ROUNDS: usize = 3;
/// The duration of each cell's measurement.
const LENGTH: Duration = Duration::from_secs(2);
/// Connections, and requests in flight on each.
const DEPTHS: [(usize, usize); 5] = [(1, 1), (1, 16), (1, 256), (16, 1), (16, 16)];

/// The number of idle connections.
const IDLE: usize = 10_000;
/// Fewer by QUIC: each client has a socket with megabytes of buffers, and all are in this process.
const IDLE_QUIC: usize = 1_000;

/// A system under test: a server and its clients.
pub struct Contender {
    pub name: &'static str,
    /// Serves a folder until shutdown, and reports its address through `ready`.
    pub serve: fn(&Runtime, &Path, Cell) -> Outcome<String>,
    /// Starts the closed-loop clients.
    pub run_clients: fn(&Runtime, &str, Cell, &Arc<AtomicU64>) -> Outcome,
}

/// A cell of the table.
#[derive(Clone, Copy, Debug)]
pub struct Cell {
    /// `get`, `insert`, or `idle`, where each connection sends one request and stays open.
    pub operation: &'static str,
    /// `quic`, `websocket` or `http`.
    pub transport: &'static str,
    pub connections: usize,
    pub depth: usize,
}

impl Cell {
    fn name(self) -> String {
        let Self {
            operation,
            transport,
            connections,
            depth,
        } = self;
        format!("{operation} {transport} {connections}x{depth}")
    }
}

/// Encodes bytes in hexadecimal.
pub fn hexadecimal(bytes: &[u8]) -> String {
    let digits = bytes.iter().map(|byte| format!("{byte:02x}"));
    digits.collect::<Vec<_>>().concat()
}

/// Decodes hexadecimal text.
pub fn bytes_of(text: &str) -> Vec<u8> {
    let digits = text.as_bytes().chunks(2);
    let digits = digits.filter_map(|byte| u8::from_str_radix(str::from_utf8(byte).ok()?, 16).ok());
    digits.collect()
}

/// The cells of clients that stay connected.
pub fn all() -> Vec<Cell> {
    let mut cells = Vec::new();
    for operation in ["get", "insert", "idle"] {
        for transport in ["quic", "websocket"] {
            let depths = match (operation, transport) {
                ("idle", "quic") => &[(IDLE_QUIC, 1)][..],
                ("idle", _) => &[(IDLE, 1)],
                _ => &DEPTHS,
            };
            cells.extend(depths.iter().map(|&(connections, depth)| Cell {
                operation,
                transport,
                connections,
                depth,
            }));
        }
    }
    cells
}

/// Measures all cells, or runs as a server child process.
pub fn run(cells: &[Cell], contenders: &[Contender]) -> Outcome {
    let arguments = std::env::args().skip(1).collect::<Vec<_>>();
    if let [command, name, folder, cell] = &arguments[..]
        && command == "internal-serve"
    {
        let contender = contenders.iter().find(|one| one.name == name);
        let cell = cells.iter().find(|one| one.name() == *cell);
        let (contender, cell) = contender.zip(cell).ok_or("no such cell")?;
        let runtime = Builder::new_multi_thread().enable_all().build()?;
        let address = (contender.serve)(&runtime, Path::new(folder), *cell)?;
        println!("{address}");
        std::io::stdin().read_to_end(&mut Vec::new())?; // until the other process ends
        std::process::exit(0);
    }
    let folder = tempfile::tempdir()?;
    println!("Microseconds of the server's processor for a request, and requests per second;");
    println!(
        "of idle connections, bytes of the server's memory for each, and how many there are\n"
    );
    for &cell in cells {
        let name = cell.name();
        let is_wanted = |word: &String| name.split(' ').any(|part| part == word);
        if !arguments.is_empty() && !arguments.iter().any(is_wanted) {
            continue;
        }
        print!("{name:24}");
        let mut measured = contenders.iter().map(|_| Vec::new()).collect::<Vec<_>>();
        for _ in 0..ROUNDS {
            for (contender, measured) in contenders.iter().zip(&mut measured) {
                let folder = folder.path().join(contender.name.replace(' ', "-"));
                measured.push(measure(contender, &folder, cell)?);
            }
        }
        for (contender, mut measured) in contenders.iter().zip(measured) {
            measured.sort_by(|a, b| a.0.total_cmp(&b.0));
            let (cost, rate) = measured[ROUNDS / 2];
            print!("  {}: {cost:7.1} {rate:9.0}", contender.name);
        }
        println!();
    }
    Ok(())
}

/// Returns the server's cost of a request, and the requests per second.
fn measure(contender: &Contender, folder: &Path, cell: Cell) -> Outcome<(f64, f64)> {
    let mut server = Command::new("/proc/self/exe")
        .args(["internal-serve", contender.name])
        .arg(folder)
        .arg(cell.name())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut address = String::new();
    let output = server.stdout.take().ok_or("no output")?;
    BufReader::new(output).read_line(&mut address)?;
    if address.is_empty() {
        return Err(format!("the server of {} did not start", contender.name).into());
    }
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let completed = Arc::new(AtomicU64::new(0));
    (contender.run_clients)(&runtime, address.trim(), cell, &completed)?;
    let measured = runtime.block_on(async {
        if cell.operation == "idle" {
            return memory_of_each(&server, &completed, cell.connections).await;
        }
        sleep(LENGTH / 4).await;
        let before = sample(server.id(), &completed)?;
        sleep(LENGTH).await;
        let after = sample(server.id(), &completed)?;
        let requests = after.1 - before.1;
        if requests < 1.0 {
            return Err(format!("{} answered nothing", contender.name).into());
        }
        let cost = (after.2 - before.2) * 1e6 / requests;
        Ok((cost, requests / (after.0 - before.0).as_secs_f64()))
    });
    drop(server.stdin.take());
    server.wait()?;
    runtime.shutdown_background();
    measured
}

/// Returns the server's memory per connection with up to `wanted` connections, and their actual number.
async fn memory_of_each(
    server: &Child,
    completed: &AtomicU64,
    wanted: usize,
) -> Outcome<(f64, f64)> {
    let resident = || -> Outcome<f64> {
        let status = fs::read_to_string(format!("/proc/{}/status", server.id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kibibytes = line.and_then(|line| line.trim().strip_suffix("kB"));
        let kibibytes = kibibytes.ok_or("no memory")?.trim();
        Ok(f64::from(kibibytes.parse::<u32>()?) * 1_024.0)
    };
    let before = resident()?;
    let mut connected = 0;
    loop {
        sleep(LENGTH / 2).await;
        let now = completed.load(Ordering::Relaxed);
        if now == connected || now >= wanted as u64 {
            break;
        }
        connected = now;
    }
    let connected = f64::from(u32::try_from(completed.load(Ordering::Relaxed))?);
    Ok(((resident()? - before) / connected, connected))
}

/// The time, the number of responses, and the server's processor seconds.
fn sample(server: u32, completed: &AtomicU64) -> Outcome<(Instant, f64, f64)> {
    let completed = u32::try_from(completed.load(Ordering::Relaxed))?;
    Ok((Instant::now(), completed.into(), processor_seconds(server)))
}

/// The processor time of a process and its children.
fn processor_seconds(process: u32) -> f64 {
    let read = |path: &str| fs::read_to_string(format!("/proc/{process}/{path}"));
    let stat = read("stat").unwrap_or_default();
    // The name of the program may have anything in it. Behind it, the 12th and 13th fields are ticks of 10 ms.
    let fields = stat.rsplit(')').next().unwrap_or_default();
    let ticks = fields.split_whitespace().skip(11).take(2);
    let ticks = ticks.filter_map(|ticks| ticks.parse::<u32>().ok());
    let own = ticks.map(f64::from).sum::<f64>() / 100.0;
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter();
    let threads = threads.flatten().flatten();
    let started =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    let started = started.flat_map(|list| {
        let processes = list.split_whitespace().filter_map(|id| id.parse().ok());
        processes.map(processor_seconds).collect::<Vec<_>>()
    });
    own + started.sum::<f64>()
}
