//! The benchmark of access rules by HTTP: `docs/reference/benchmarks/access.md`. It needs Linux.
//!
//! The arguments are the number of rounds, the seconds of each measurement, and the number of other teams and of listeners.
//! The argument `limits` measures the limits of end users instead.

mod client;
mod limits;
mod server;

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use self::client::Client;
use self::server::{ISSUES_PER_TEAM, TITLE, USERS_PER_TEAM};

type Result<T, E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

/// The wall time and the server's processor time of one request, in microseconds.
type Sample = [f64; 2];
/// The name of a database, and the connections to it.
type Side = (&'static str, Vec<Client>);
/// Sends the request with this number to a database.
type Request = fn(&mut Client, &str, u64) -> Result<()>;

/// With one client, the server sleeps between requests.
const CLIENTS: [usize; 2] = [1, 16];
/// Listeners take long to connect, so their comparison has this many times fewer and longer rounds.
const LISTENER_STRETCH: u32 = 20;
const LIST: &str = "docs/issues?where=team==0&order=-rank&limit=25";

fn main() -> Result<()> {
    let argument = |index, default: &str| std::env::args().nth(index).unwrap_or(default.to_owned());
    match &*argument(1, "") {
        "limits" => return limits::run(),
        "serve-limits" => return limits::serve(&argument(2, "")),
        _ => {}
    }
    let others = argument(3, "1000");
    if argument(1, "") == "serve" {
        return tokio::runtime::Runtime::new()?
            .block_on(server::serve(&argument(2, ""), others.parse()?));
    }
    let folder = tempfile::tempdir()?;
    let mut bench = Bench {
        rounds: argument(1, "601").parse()?,
        duration: Duration::try_from_secs_f64(argument(2, "0.025").parse()?)?,
        server: Command::new(std::env::current_exe()?)
            .arg("serve")
            .arg(folder.path())
            .arg(others)
            .stdout(Stdio::piped())
            .spawn()?,
    };
    let mut line = String::new();
    BufReader::new(bench.server.stdout.take().ok_or("no output")?).read_line(&mut line)?;
    let (port, tokens): (u16, Vec<String>) = serde_json::from_str(&line)?;
    bench.wait_for(port)?;
    bench.run(port, &tokens)
}

struct Bench {
    rounds: u32,
    duration: Duration,
    server: Child,
}

impl Bench {
    /// The server prints its port just before it listens.
    fn wait_for(&mut self, port: u16) -> Result<()> {
        while Client::connect(port, "").is_err() && self.server.try_wait()?.is_none() {
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    fn run(&self, port: u16, tokens: &[String]) -> Result<()> {
        let cookies = (0..USERS_PER_TEAM)
            .map(|user| log_in(port, user))
            .collect::<Result<Vec<_>>>()?;
        let connect = |database, clients| -> Result<Side> {
            let cookies = cookies.iter().cycle().take(clients);
            let clients = cookies
                .map(|cookie| Client::connect(port, if database == "open" { "" } else { cookie }));
            Ok((database, clients.collect::<Result<_>>()?))
        };
        let compare = |title: &str, [a, b]: [&'static str; 2], clients, request: Request| {
            let mut sides = [connect(a, clients)?, connect(b, clients)?];
            print_row(title, self.rounds, |side| {
                self.measure(&mut sides[side], self.duration, request)
            })
        };
        let others = tokens.len();
        println!(
            "| request | A against B | wall A, µs | B | B / A | processor A, µs | B | B / A \
             |\n|---|---|--:|--:|--:|--:|--:|--:|"
        );
        for (name, request) in [
            ("read", get as Request),
            ("list of 25", list),
            ("create", create),
        ] {
            for clients in CLIENTS {
                let title = format!("{name}, {clients} at a time | open; login and rule");
                compare(&title, ["open", "ruled"], clients, request)?;
            }
            if name == "list of 25" {
                compare(
                    &format!("{name} | one team; {others} more"),
                    ["ruled", "crowded"],
                    1,
                    list,
                )?;
            }
        }
        print_row(
            &format!("create | {USERS_PER_TEAM} listeners; {others}"),
            self.rounds / LISTENER_STRETCH,
            |side| {
                let users = tokens.iter().take([USERS_PER_TEAM, others][side]);
                let listeners = users
                    .map(|token| {
                        Client::listen(port, token, "db/crowded/docs/issues?desc&limit=25")
                    })
                    .collect::<Result<Vec<_>>>()?;
                // Their first evaluations, and the end of the previous listeners, are not measured.
                std::thread::sleep(Duration::from_millis(500));
                let sample = self.measure(
                    &mut connect("crowded", 1)?,
                    self.duration * LISTENER_STRETCH,
                    create,
                )?;
                for (user, listener) in listeners.into_iter().enumerate() {
                    check(
                        (listener.end()? > 1) == (user < USERS_PER_TEAM),
                        "exactly the writer's team must get events",
                    )?;
                }
                Ok(sample)
            },
        )
    }

    fn measure(
        &self,
        (database, clients): &mut Side,
        duration: Duration,
        request: Request,
    ) -> Result<Sample> {
        let (before, start) = (self.processor_seconds()?, Instant::now());
        let database = *database;
        let run = |client: &mut Client| {
            let mut count = 0_u32;
            while count == 0 || start.elapsed() < duration {
                request(client, database, count.into())?;
                count += 1;
            }
            Ok(count)
        };
        let count = std::thread::scope(|scope| {
            let threads = clients
                .iter_mut()
                .map(|client| scope.spawn(move || run(client)))
                .collect::<Vec<_>>();
            threads
                .into_iter()
                .map(|thread| thread.join().map_err(|_| "a client has panicked")?)
                .sum::<Result<u32>>()
        })?;
        Ok([
            start.elapsed().as_secs_f64(),
            self.processor_seconds()? - before,
        ]
        .map(|seconds| seconds * 1e6 / f64::from(count)))
    }

    /// Returns the user and system time of the server's threads. The end of a thread spoils one round, which medians ignore.
    fn processor_seconds(&self) -> Result<f64> {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.server.id()))?;
        let nanoseconds = threads.filter_map(|thread| {
            let stat = std::fs::read_to_string(thread.ok()?.path().join("schedstat")).ok()?;
            stat.split(' ').next()?.parse::<f64>().ok()
        });
        Ok(nanoseconds.sum::<f64>() / 1e9)
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        let _ = self.server.kill().and_then(|()| self.server.wait());
    }
}

fn check(holds: bool, failure: &str) -> Result<()> {
    holds.then_some(()).ok_or_else(|| failure.into())
}

/// Prints the medians of two sides, and that of their ratios with its 95 % confidence interval. Rounds alternate their order, and one more warms up.
fn print_row(
    title: &str,
    rounds: u32,
    mut side: impl FnMut(usize) -> Result<Sample>,
) -> Result<()> {
    let mut rounds = vec![[Sample::default(); 2]; rounds.max(1) as usize + 1];
    for (round, samples) in rounds.iter_mut().enumerate() {
        for index in [round % 2, 1 - round % 2] {
            samples[index] = side(index)?;
        }
    }
    print!("| {title} |");
    for clock in 0..2 {
        let spread = |figure: fn(f64, f64) -> f64| {
            let mut all: Vec<_> = rounds[1..]
                .iter()
                .map(|[a, b]| figure(a[clock], b[clock]))
                .collect();
            all.sort_by(f64::total_cmp);
            let (middle, margin) = (all.len() / 2, all.len().isqrt() + 1);
            [
                middle.saturating_sub(margin),
                middle,
                (middle + margin).min(all.len() - 1),
            ]
            .map(|index| all[index])
        };
        let [least, ratio, greatest] = spread(|a, b| b / a);
        print!(
            " {:.1} | {:.1} | {ratio:.3} ({least:.3} to {greatest:.3}) |",
            spread(|a, _| a)[1],
            spread(|_, b| b)[1]
        );
    }
    println!();
    Ok(())
}

/// Returns the header with a user's session cookie.
fn log_in(port: u16, user: usize) -> Result<String> {
    let credentials = json!({"username": format!("user{user}"), "password": "correct horse"});
    let login = Client::connect(port, "")?.send("POST", "login", &credentials.to_string())?;
    let login: Value = serde_json::from_str(&login)?;
    Ok(format!(
        "Cookie: bonsaidb-80={}\r\n",
        login["token"].as_str().ok_or("no token")?
    ))
}

fn get(client: &mut Client, database: &str, number: u64) -> Result<()> {
    let target = format!("db/{database}/docs/issues/{}", 1 + number % ISSUES_PER_TEAM);
    check(
        client.send("GET", &target, "")?.contains(TITLE),
        "a read is incomplete",
    )
}

fn list(client: &mut Client, database: &str, _: u64) -> Result<()> {
    let body = client.send("GET", &format!("db/{database}/{LIST}"), "")?;
    check(body.matches(TITLE).count() == 25, "a list is incomplete")
}

fn create(client: &mut Client, database: &str, rank: u64) -> Result<()> {
    let issue = json!({"team": 0, "rank": rank, "title": TITLE});
    client
        .send(
            "POST",
            &format!("db/{database}/docs/issues"),
            &issue.to_string(),
        )
        .map(drop)
}
