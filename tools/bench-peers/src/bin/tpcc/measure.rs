//! One run on one engine: the threads that submit transactions, their times, and the checks of their results.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use crate::Result;
use crate::consistency::{self, Commits};
use crate::engine::{Engine, UnknownItem};
use crate::inputs::{Input, Kind};
use crate::random::Random;

/// `USER_HZ`, the unit of times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// The transactions of a run. It ends at the first of the two limits.
#[derive(Clone, Copy)]
pub struct Workload {
    /// One kind instead of the standard mix.
    pub only: Option<Kind>,
    pub time: Duration,
    pub transactions: u64,
}

pub struct Run {
    /// Each figure with its name and unit.
    pub figures: Vec<(String, f64)>,
    /// The results of all transactions, if there was one thread.
    answers: Vec<Option<i64>>,
}

/// The results of the first run with one thread, and the name of its engine. All such runs have the same inputs.
#[derive(Default)]
pub struct Answers(Option<(String, Vec<Option<i64>>)>);

impl Answers {
    /// Fails if a transaction of the run had another result than in the first one.
    pub fn compare(&mut self, engine: &str, run: &Run) -> Result {
        if run.answers.is_empty() {
            return Ok(());
        }
        let (first, answers) = &*self
            .0
            .get_or_insert_with(|| (engine.to_owned(), run.answers.clone()));
        match answers.iter().zip(&run.answers).position(|(a, b)| a != b) {
            Some(at) => Err(format!("{first} and {engine} disagree on transaction {at}").into()),
            None => Ok(()),
        }
    }
}

/// The state of one thread.
struct Terminal {
    number: usize,
    random: Random,
    samples: Vec<Sample>,
}

struct Sample {
    kind: Kind,
    time: Duration,
    attempts: u32,
    /// `None` after a rollback.
    answer: Option<i64>,
    paid_amount: i64,
}

/// Warms the engine up for a fifth of the workload, measures the workload, and checks the database.
pub fn transactions(engine: &dyn Engine, threads: usize, workload: Workload) -> Result<Run> {
    let mut terminals = (0..threads)
        .map(|number| Terminal {
            number,
            random: Random(number as u64 + 1),
            samples: Vec::new(),
        })
        .collect::<Vec<_>>();
    let warm_up = Workload {
        time: workload.time / 5,
        transactions: workload.transactions / 5,
        ..workload
    };
    let mut samples = run_threads(engine, &mut terminals, warm_up)?;
    let unmeasured = samples.len();

    let (ticks_before, start) = (used_ticks(engine)?, Instant::now());
    let measured = run_threads(engine, &mut terminals, workload)?;
    let elapsed = start.elapsed();
    let ticks = used_ticks(engine)?.saturating_sub(ticks_before);
    samples.extend(measured);

    consistency::check(engine, &commits(&samples))?;
    let answers = samples.iter().map(|sample| sample.answer);
    Ok(Run {
        answers: if threads == 1 {
            answers.collect()
        } else {
            Vec::new()
        },
        figures: figures(&mut samples[unmeasured..], elapsed, ticks)?,
    })
}

/// Returns the time of one transaction that looks up and inserts `count` new tags.
pub fn lookups(engine: &dyn Engine, count: usize) -> Result<Duration> {
    let names = (0..count).map(|n| format!("tag-{n}")).collect::<Vec<_>>();
    engine.look_up(&["warm-up".to_owned()])?;
    let start = Instant::now();
    let inserted = engine.look_up(&names)?;
    let time = start.elapsed();
    let missing = engine.look_up(&names[count.saturating_sub(100)..])?;
    if inserted != count || missing != 0 {
        return Err(format!("{inserted} of {count} tags were inserted, {missing} twice").into());
    }
    Ok(time)
}

fn run_threads(
    engine: &dyn Engine,
    terminals: &mut [Terminal],
    workload: Workload,
) -> Result<Vec<Sample>> {
    let (start, begun) = (Instant::now(), AtomicU64::new(0));
    let continues = &|| {
        start.elapsed() < workload.time
            && begun.fetch_add(1, Ordering::Relaxed) < workload.transactions
    };
    thread::scope(|scope| -> Result {
        let mut threads = Vec::new();
        for terminal in &mut *terminals {
            // The name tells a profile's transactions from its loading and checking.
            let builder = thread::Builder::new().name("terminal".to_owned());
            threads.push(builder.spawn_scoped(scope, move || -> Result {
                while continues() {
                    terminal.submit(engine, workload.only)?;
                }
                Ok(())
            })?);
        }
        for thread in threads {
            thread.join().map_err(|_| "a thread has panicked")??;
        }
        Ok(())
    })?;
    let mut samples = Vec::new();
    for terminal in terminals {
        samples.append(&mut terminal.samples);
    }
    Ok(samples)
}

impl Terminal {
    fn submit(&mut self, engine: &dyn Engine, only: Option<Kind>) -> Result {
        let kind = only.unwrap_or_else(|| Kind::draw(&mut self.random));
        let input = Input::draw(kind, &mut self.random);
        let (mut attempts, start) = (0, Instant::now());
        let result = engine.execute(self.number, &input, &mut attempts);
        let time = start.elapsed();
        let answer = match (result, input.must_roll_back()) {
            (Ok(answer), false) => Some(answer),
            (Ok(_), true) => return Err("an order of an unknown item has committed".into()),
            (Err(error), true) if error.is::<UnknownItem>() => None,
            (Err(error), _) => return Err(format!("{} fails: {error:?}", kind.name()).into()),
        };
        let paid_amount = match input {
            Input::Payment(payment) => payment.amount,
            _ => 0,
        };
        self.samples.push(Sample {
            kind,
            time,
            attempts,
            answer,
            paid_amount,
        });
        Ok(())
    }
}

fn commits(samples: &[Sample]) -> Commits {
    let mut commits = Commits::default();
    for sample in samples {
        match (sample.kind, sample.answer) {
            (Kind::NewOrder, Some(_)) => commits.orders += 1,
            (Kind::Payment, Some(_)) => commits.payments += 1,
            (Kind::Delivery, Some(orders)) => commits.deliveries += orders,
            _ => {}
        }
        commits.paid_amount += sample.paid_amount;
    }
    commits
}

fn figures(samples: &mut [Sample], elapsed: Duration, ticks: u32) -> Result<Vec<(String, f64)>> {
    samples.sort_by_key(|sample| sample.time);
    let slowest = samples
        .last()
        .ok_or("the run was too short for a transaction")?;
    let milliseconds = |sample: &Sample| sample.time.as_secs_f64() * 1e3;
    let count = f64::from(u32::try_from(samples.len())?);
    let processor_ms = f64::from(ticks) / TICKS_PER_SECOND * 1e3;
    let mut figures = vec![
        (
            "transactions a second".to_owned(),
            count / elapsed.as_secs_f64(),
        ),
        (
            "processor time for each, ms".to_owned(),
            processor_ms / count,
        ),
    ];
    for kind in Kind::ALL {
        let of_kind = samples.iter().filter(|sample| sample.kind == kind);
        let times = of_kind.map(milliseconds).collect::<Vec<_>>();
        if let Some(&median) = times.get(times.len() / 2) {
            figures.push((format!("median of {}, ms", kind.name()), median));
        }
    }
    let attempts = samples.iter().map(|sample| f64::from(sample.attempts));
    figures.extend([
        (
            "p99, ms".to_owned(),
            milliseconds(&samples[samples.len() * 99 / 100]),
        ),
        ("the slowest, ms".to_owned(), milliseconds(slowest)),
        ("mean attempts".to_owned(), attempts.sum::<f64>() / count),
    ]);
    Ok(figures)
}

/// Returns the processor time of all threads of this process, and of the engine's server.
fn used_ticks(engine: &dyn Engine) -> Result<u32> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let (_, ticks) = parent_and_ticks(&stat).ok_or("/proc/self/stat has an unknown format")?;
    Ok(ticks + engine.server_ticks()?)
}

/// Parses `/proc/PID/stat`. The ticks are user and system time, with those of the children that have ended.
pub fn parent_and_ticks(stat: &str) -> Option<(u32, u32)> {
    // The name of the program is in parentheses, and may contain anything.
    let fields = stat
        .rsplit_once(')')?
        .1
        .split_whitespace()
        .collect::<Vec<_>>();
    let number = |index: usize| fields.get(index)?.parse::<u32>().ok();
    Some((number(1)?, (11..15).map(number).sum::<Option<u32>>()?))
}
