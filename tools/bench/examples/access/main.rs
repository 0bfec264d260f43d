//! The benchmark of access rules by HTTP: `docs/reference/benchmarks/access.md`. It needs Linux.
//!
//! The arguments are the number of rounds, the seconds of each measurement, and the number of other teams and of listeners.

mod client;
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

/// With one client, the server sleeps between requests.
const CLIENTS: [usize; 2] = [1, 16];
const LIST: &str = "docs/issues?where=team==0&order=-rank&limit=25";

fn main() -> Result<()> {
    let argument = |index, default: &str| std::env::args().nth(index).unwrap_or(default.to_owned());
    let others = argument(3, "1000");
    if argument(1, "") == "serve" {
        return tokio::runtime::Runtime::new()?
            .block_on(server::serve(&argument(2, ""), others.parse()?));
    }
    let folder = tempfile::tempdir()?;
    let mut bench = Bench {
        rounds: argument(1, "31").parse()?,
        duration: Duration::try_from_secs_f64(argument(2, "0.5").parse()?)?,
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
    // The server prints its port just before it listens.
    while Client::connect(port, "").is_err() && bench.server.try_wait()?.is_none() {
        std::thread::sleep(Duration::from_millis(10));
    }
    bench.run(port, &tokens)
}

struct Bench {
    rounds: usize,
    duration: Duration,
    server: Child,
}

impl Bench {
    fn run(&self, port: u16, tokens: &[String]) -> Result<()> {
        let login = Client::connect(port, "")?.send(
            "POST",
            "login",
            r#"{"username": "user0", "password": "correct horse"}"#,
        )?;
        let login: Value = serde_json::from_str(&login)?;
        let cookie = format!(
            "Cookie: bonsaidb-80={}\r\n",
            login["token"].as_str().ok_or("no token")?
        );
        let sides = [("open", ""), ("ruled", &*cookie), ("crowded", &*cookie)];
        let connect = |side: usize, clients| {
            (0..clients)
                .map(|_| Client::connect(port, sides[side].1))
                .collect::<Result<Vec<_>>>()
        };
        let read = |side: usize, clients, target: fn(u64) -> String, documents| {
            self.measure(connect(side, clients)?, &|client, number| {
                let body = client.send(
                    "GET",
                    &format!("db/{}/{}", sides[side].0, target(number)),
                    "",
                )?;
                check(
                    body.matches(TITLE).count() == documents,
                    "a read is incomplete",
                )
            })
        };
        let create = |side: usize, clients| {
            let target = format!("db/{}/docs/issues", sides[side].0);
            self.measure(connect(side, clients)?, &|client, rank| {
                let issue = json!({"team": 0, "rank": rank, "title": TITLE});
                client.send("POST", &target, &issue.to_string()).map(drop)
            })
        };
        let others = tokens.len();
        println!(
            "| request | A against B | wall A, µs | B | B / A | processor A, µs | B | B / A |\n|---|---|--:|--:|--:|--:|--:|--:|"
        );
        for clients in CLIENTS {
            let target = |number| format!("docs/issues/{}", 1 + number % ISSUES_PER_TEAM);
            self.compare(
                &format!("read, {clients} at a time | open; login and rule"),
                |side| read(side, clients, target, 1),
            )?;
        }
        self.compare("list of 25 | open; login and rule", |side| {
            read(side, 1, |_| LIST.to_owned(), 25)
        })?;
        self.compare(&format!("list of 25 | one team; {others} more"), |side| {
            read(side + 1, 1, |_| LIST.to_owned(), 25)
        })?;
        for clients in CLIENTS {
            self.compare(
                &format!("create, {clients} at a time | open; login and rule"),
                |side| create(side, clients),
            )?;
        }
        self.compare(
            &format!("create | {USERS_PER_TEAM} listeners; {others}"),
            |side| {
                let users = tokens.iter().take([USERS_PER_TEAM, others][side]);
                let listeners = users
                    .map(|token| {
                        Client::listen(port, token, "db/crowded/docs/issues?desc&limit=25")
                    })
                    .collect::<Result<Vec<_>>>()?;
                // Their first evaluations, and the end of the previous listeners, are not measured.
                std::thread::sleep(Duration::from_millis(500));
                let sample = create(2, 1)?;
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

    /// Prints the medians of two sides, and the median and range of their ratios. Rounds alternate their order, and one more warms up.
    fn compare(&self, title: &str, side: impl Fn(usize) -> Result<Sample>) -> Result<()> {
        let mut rounds = vec![[Sample::default(); 2]; self.rounds.max(1) + 1];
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
                [0, all.len() / 2, all.len() - 1].map(|index| all[index])
            };
            let [least, ratio, greatest] = spread(|a, b| b / a);
            print!(
                " {:.1} | {:.1} | {ratio:.2} ({least:.2} to {greatest:.2}) |",
                spread(|a, _| a)[1],
                spread(|_, b| b)[1]
            );
        }
        println!();
        Ok(())
    }

    fn measure(
        &self,
        clients: Vec<Client>,
        request: &(dyn Fn(&mut Client, u64) -> Result<()> + Sync),
    ) -> Result<Sample> {
        let (before, start) = (self.processor_seconds()?, Instant::now());
        let run = |mut client| {
            let mut count = 0_u32;
            while start.elapsed() < self.duration {
                request(&mut client, count.into())?;
                count += 1;
            }
            Ok(count)
        };
        let count = std::thread::scope(|scope| {
            let threads = clients
                .into_iter()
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

    /// Returns the user and system time of all the server's threads, which Linux counts in hundredths of a second.
    fn processor_seconds(&self) -> Result<f64> {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.server.id()))?;
        let fields = stat
            .rsplit(')')
            .next()
            .unwrap_or_default()
            .split_whitespace();
        Ok(fields
            .skip(11)
            .take(2)
            .map(str::parse::<f64>)
            .sum::<Result<f64, _>>()?
            / 100.)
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
