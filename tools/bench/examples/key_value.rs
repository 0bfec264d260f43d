//! A benchmark of the key-value store and pub/sub, compared with Redis if `redis-server` is installed.
//!
//! `cargo run --release -p bonsaidb-bench --features examples --example key_value [NAME] [OPERATIONS]` runs all
//! measurements, or the named one, five times for a second. OPERATIONS runs a fixed count once, for profiling.
//! `docs/reference/benchmarks.md` has the figures.

use std::error::Error;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Barrier;
use std::thread;
use std::time::{Duration, Instant};

use bonsaidb::core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb::core::pubsub::{PubSub, Receiver, Subscriber};
use bonsaidb::core::transaction::Transaction;
use bonsaidb::local::Database;
use bonsaidb::local::config::{
    Builder, KeyValuePersistence, PersistenceThreshold, StorageConfiguration,
};

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

const ROUNDS: usize = 5;
const KEYS: usize = 10_000;
const WRITERS: usize = 16;
const SUBSCRIBERS: usize = 8;
/// The number of changed entries in the write whose pause is measured.
const CHANGED: usize = 300_000;

/// The end condition of a measurement.
#[derive(Clone, Copy)]
enum Until {
    Second,
    Operations(usize),
}

struct Program {
    only: String,
    until: Until,
}

fn main() -> Outcome {
    let mut arguments = std::env::args().skip(1);
    let only = arguments.next().unwrap_or_default();
    let until = match arguments.next() {
        Some(operations) => Until::Operations(operations.parse()?),
        None => Until::Second,
    };
    let program = Program { only, until };
    program.single_operations()?;
    program.durable_sets()?;
    program.redis()?;
    program.default_sets()?;
    program.pubsub()?;
    program.pause()
}

impl Program {
    fn wants(&self, name: &str) -> bool {
        self.only.is_empty() || self.only == name
    }

    /// Measures `run`, which returns its rate, and prints the median of the rounds.
    fn report(&self, name: &str, run: impl Fn(Until) -> Outcome<f64>) -> Outcome {
        if !self.wants(name) {
            return Ok(());
        }
        let rounds = match self.until {
            Until::Second => ROUNDS,
            Until::Operations(_) => 1,
        };
        let mut rates = (0..rounds)
            .map(|_| run(self.until))
            .collect::<Outcome<Vec<_>>>()?;
        rates.sort_unstable_by(f64::total_cmp);
        let (least, most) = (rates[0], rates[rounds - 1]);
        println!(
            "{name:24} {:12.0} per second ({least:.0} to {most:.0})",
            rates[rounds / 2]
        );
        Ok(())
    }

    /// One thread, with a flush every second.
    fn single_operations(&self) -> Outcome {
        let folder = tempfile::tempdir()?;
        let each_second =
            PersistenceThreshold::after_changes(1).and_duration(Duration::from_secs(1));
        let db = &open(folder.path(), KeyValuePersistence::lazy([each_second]))?;
        let names = &names();
        for (number, name) in (0_u64..).zip(names) {
            db.set_key(format!("pot-{name}"), &number).execute()?;
            db.set_numeric_key(name, number).execute()?;
        }
        let pot = names.iter().map(|name| format!("pot-{name}"));
        let pot = &pot.collect::<Vec<_>>();
        let each = |names: &[String], operation: &dyn Fn(&str, u64) -> Outcome| {
            self.until.repeat(|number| {
                let position = number % KEYS;
                operation(&names[position], position as u64)
            })
        };
        self.report("set", |_| {
            each(pot, &|name, value| {
                Ok(_ = db.set_key(name, &value).execute()?)
            })
        })?;
        self.report("get", |_| {
            each(pot, &|name, value| {
                same(db.get_key(name).into::<u64>()?, Some(value))
            })
        })?;
        self.report("set-number", |_| {
            each(names, &|name, value| {
                Ok(_ = db.set_numeric_key(name, value).execute()?)
            })
        })?;
        self.report("get-number", |_| {
            each(names, &|name, value| {
                same(db.get_key(name).into_u64()?, Some(value))
            })
        })?;
        self.report("increment", |_| {
            each(names, &|name, _| {
                Ok(_ = db.increment_key_by(name, 1_u64).execute()?)
            })
        })
    }

    /// Sixteen threads. `set-immediate-16` is acknowledged before the sync, and `set-durable-16` after it.
    fn durable_sets(&self) -> Outcome {
        let folder = tempfile::tempdir()?;
        let db = &open(folder.path(), KeyValuePersistence::immediate())?;
        let names = &names();
        self.report("set-immediate-16", |until| {
            writers(until, |writer| {
                move |number| {
                    let name = &names[(writer + number * WRITERS) % KEYS];
                    Ok(_ = db.set_binary_key(name, b"0123456789abcdef").execute()?)
                }
            })
        })?;
        self.report("set-durable-16", |until| {
            writers(until, |writer| {
                move |number| {
                    let name = &names[(writer + number * WRITERS) % KEYS];
                    let keys = KeyTransaction::new().set(name, &b"0123456789abcdef"[..]);
                    db.apply_transaction_with_keys(Transaction::new(), keys)?;
                    Ok(())
                }
            })
        })
    }

    /// The same sets with Redis on loopback, acknowledged after the sync.
    fn redis(&self) -> Outcome {
        if !self.wants("redis-16") {
            return Ok(());
        }
        let folder = tempfile::tempdir()?;
        let Some(redis) = &Redis::start(folder.path(), "always")? else {
            println!("redis-16: there is no redis-server");
            return Ok(());
        };
        let names = &names();
        self.report("redis-16", |until| {
            writers(until, |writer| {
                let mut connection = redis.connect();
                move |number| {
                    let name = &names[(writer + number * WRITERS) % KEYS];
                    let connection = connection.as_mut().map_err(|error| error.to_string())?;
                    set(connection, name, "0123456789abcdef")
                }
            })
        })
    }

    /// One thread with the default persistence, and one client of Redis with `appendfsync everysec`. Both survive the end of the process.
    fn default_sets(&self) -> Outcome {
        let (folder, names) = (tempfile::tempdir()?, &names());
        let db = &open(&folder.path().join("keys"), KeyValuePersistence::default())?;
        self.report("set-default", |until| {
            until.repeat(|number| {
                Ok(_ = db
                    .set_binary_key(&names[number % KEYS], b"0123456789abcdef")
                    .execute()?)
            })
        })?;
        if !self.wants("redis-1") {
            return Ok(());
        }
        let Some(redis) = &Redis::start(folder.path(), "everysec")? else {
            println!("redis-1: there is no redis-server");
            return Ok(());
        };
        self.report("redis-1", |until| {
            let mut connection = redis.connect()?;
            until.repeat(|number| set(&mut connection, &names[number % KEYS], "0123456789abcdef"))
        })
    }

    /// One publisher; a message counts once for each subscriber that got it.
    fn pubsub(&self) -> Outcome {
        let folder = tempfile::tempdir()?;
        let db = &open(folder.path(), KeyValuePersistence::default())?;
        self.report("pubsub-8", |until| {
            let subscribers = (0..SUBSCRIBERS).map(|_| db.create_subscriber());
            let subscribers = subscribers.collect::<Result<Vec<_>, _>>()?;
            for subscriber in &subscribers {
                subscriber.subscribe_to(&"topic")?;
            }
            let receivers = subscribers.iter().map(|one| one.receiver().clone());
            let receivers = receivers.collect::<Vec<_>>();
            let start = Instant::now();
            let delivered = thread::scope(|scope| {
                let receive = |receiver: Receiver| {
                    let numbers = receiver.map(|message| message.payload::<usize>());
                    numbers.flatten().count()
                };
                let threads = receivers.iter().cloned();
                let threads = threads.map(|receiver| scope.spawn(move || receive(receiver)));
                let threads = threads.collect::<Vec<_>>();
                let published = until.repeat(|number| Ok(db.publish(&"topic", &number)?));
                drop(subscribers); // The receivers end when they have got everything.
                published?;
                let counts = threads.into_iter().map(thread::ScopedJoinHandle::join);
                let counts = counts.collect::<Result<Vec<_>, _>>();
                let counts = counts.map_err(|_| "a subscriber panicked")?;
                Outcome::Ok(counts.into_iter().sum::<usize>())
            })?;
            let time = start.elapsed();
            let lost = receivers.iter().map(Receiver::lost).sum::<u64>();
            if lost > 0 {
                println!("  {lost} more were dropped, since subscribers did not keep up");
            }
            Ok(rate(delivered, time))
        })
    }

    /// Measures the maximum latency of an operation while a flush copies many dirty entries.
    fn pause(&self) -> Outcome {
        if !self.wants("pause") {
            return Ok(());
        }
        // Use short keys, because memory pressure would trigger an early flush.
        let names = (0..CHANGED).map(|number| format!("{number:x}"));
        let names = names.collect::<Vec<_>>();
        let folder = tempfile::tempdir()?;
        let rule = PersistenceThreshold::after_changes(CHANGED);
        let db = open(folder.path(), KeyValuePersistence::lazy([rule]))?;
        for round in 0..ROUNDS {
            for name in &names {
                db.set_numeric_key(name, round as u64).execute()?;
            }
            let mut longest = Duration::ZERO;
            let start = Instant::now();
            while start.elapsed() < Duration::from_secs(2) {
                let start = Instant::now();
                db.get_key(&names[0]).query()?;
                longest = longest.max(start.elapsed());
            }
            println!("pause {round}: {longest:?} for {CHANGED} changed entries");
        }
        Ok(())
    }
}

impl Until {
    /// Calls `operation` with 0, 1 and so on until the end condition, and returns the rate.
    fn repeat(self, mut operation: impl FnMut(usize) -> Outcome) -> Outcome<f64> {
        let start = Instant::now();
        let mut done = 0;
        loop {
            // Batch the calls to amortize reading the clock.
            for _ in 0..100 {
                operation(done)?;
                done += 1;
            }
            let is_over = match self {
                Self::Second => start.elapsed() >= Duration::from_secs(1),
                Self::Operations(operations) => done >= operations,
            };
            if is_over {
                return Ok(rate(done, start.elapsed()));
            }
        }
    }
}

#[allow(clippy::cast_precision_loss)]
fn rate(done: usize, time: Duration) -> f64 {
    done as f64 / time.as_secs_f64()
}

/// Runs the closure that `operation` returns on each of sixteen threads, and returns their total rate.
fn writers<Operation: FnMut(usize) -> Outcome>(
    until: Until,
    operation: impl Fn(usize) -> Operation + Sync,
) -> Outcome<f64> {
    let (barrier, operation) = (&Barrier::new(WRITERS), &operation);
    thread::scope(|scope| {
        let threads = (0..WRITERS).map(|writer| {
            scope.spawn(move || {
                let operation = operation(writer);
                barrier.wait();
                until.repeat(operation)
            })
        });
        let threads = threads.collect::<Vec<_>>();
        let rates = threads.into_iter().map(thread::ScopedJoinHandle::join);
        rates
            .map(|rate| rate.map_err(|_| "a writer panicked")?)
            .sum()
    })
}

fn names() -> Vec<String> {
    (0..KEYS).map(|number| format!("key-{number}")).collect()
}

fn same(found: Option<u64>, expected: Option<u64>) -> Outcome {
    if found == expected {
        return Ok(());
    }
    Err(format!("found {found:?} instead of {expected:?}").into())
}

fn open(folder: &Path, persistence: KeyValuePersistence) -> Outcome<Database> {
    let configuration = StorageConfiguration::new(folder.join("keys.bonsaidb"));
    let configuration = configuration.key_value_persistence(persistence);
    Ok(Database::open::<()>(configuration)?)
}

/// A Redis child process.
struct Redis {
    process: Child,
    port: u16,
}

impl Redis {
    /// Starts Redis, if it is installed.
    fn start(folder: &Path, appendfsync: &str) -> Outcome<Option<Self>> {
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let settings = "--bind 127.0.0.1 --appendonly yes --save";
        let started = Command::new("redis-server")
            .args(settings.split(' '))
            .args([
                "",
                "--appendfsync",
                appendfsync,
                "--port",
                &port.to_string(),
                "--dir",
            ])
            .arg(folder)
            .stdout(Stdio::null())
            .spawn();
        let Ok(process) = started else {
            return Ok(None);
        };
        let redis = Self { process, port };
        for _ in 0..100 {
            if redis.connect().is_ok() {
                return Ok(Some(redis));
            }
            thread::sleep(Duration::from_millis(50));
        }
        Err("redis-server does not listen".into())
    }

    fn connect(&self) -> Outcome<TcpStream> {
        let connection = TcpStream::connect(("127.0.0.1", self.port))?;
        connection.set_nodelay(true)?;
        Ok(connection)
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Sets a key, and waits for the response.
fn set(connection: &mut TcpStream, key: &str, value: &str) -> Outcome {
    let (key_bytes, value_bytes) = (key.len(), value.len());
    let request =
        format!("*3\r\n$3\r\nSET\r\n${key_bytes}\r\n{key}\r\n${value_bytes}\r\n{value}\r\n");
    connection.write_all(request.as_bytes())?;
    let mut answer = [0; 5];
    connection.read_exact(&mut answer)?;
    if answer == *b"+OK\r\n" {
        return Ok(());
    }
    Err(format!("Redis answers {}", answer.escape_ascii()).into())
}
