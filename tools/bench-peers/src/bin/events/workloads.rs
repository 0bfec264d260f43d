//! The workloads of the events benchmark, generic over the database. Each result is checked against a model.
#![allow(clippy::cast_precision_loss)]

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::Result;
use crate::event::{DEVICES, Event, Events, id, time};
use crate::record::Random;
use crate::rounds::{check, length, peak_megabytes, rate};

/// The events in a transaction of a running program.
const STEP: u64 = 100;

pub const ROWS: [&str; 9] = [
    "bytes on disk for each event, after loading and closing",
    "bytes on disk for each event, after all rows below",
    "peak memory, MB",
    "events loaded a second, until both indexes answer",
    "percent of that time that the first queries wait",
    "pages a second: the newest ten of a device",
    "100 counters changed, then such a page, a second",
    "retention steps a second, after a fifth of the counters have changed: insert 100, delete the \
     oldest 100, then a page",
    "the slowest such step, ms",
];

#[derive(Clone, Copy)]
pub struct Scale {
    pub events: u64,
    /// The events in a transaction that loads or ages the database.
    pub batch: u64,
    /// The duration of each workload.
    pub time: Duration,
    /// The memory budget or cache size in bytes.
    pub memory: usize,
}

/// A database, and the results that it should give.
pub struct Run<D> {
    database: D,
    batch: u64,
    /// The numbers of its events.
    stored: Range<u64>,
    /// The time of each device's newest event, or 0.
    newest: Vec<i64>,
    random: Random,
}

impl<D: Events> Run<D> {
    pub fn open(folder: &Path, scale: Scale) -> Result<Self> {
        Ok(Self {
            database: D::open(folder, scale.memory)?,
            batch: scale.batch,
            stored: 0..0,
            newest: vec![0; DEVICES as usize],
            random: Random(1),
        })
    }

    /// Closes the database, and opens it again. Also returns the bytes on disk for each event in between.
    pub fn reopen(self, folder: &Path, scale: Scale) -> Result<(Self, f64)> {
        let count = self.count();
        self.database.close()?;
        let bytes = length(folder)? as f64 / count as f64;
        let database = D::open(folder, scale.memory)?;
        Ok((Self { database, ..self }, bytes))
    }

    pub const fn count(&self) -> u64 {
        self.stored.end - self.stored.start
    }

    /// Inserts the next events, and returns the time without their generation.
    pub fn insert(&mut self, count: u64) -> Result<Duration> {
        let numbers = self.stored.end..self.stored.end + count;
        let events = numbers.map(|number| (id(number), Event::generate(number)));
        let events = events.collect::<Vec<_>>();
        for (_, event) in &events {
            self.newest[event.device as usize] = event.at;
        }
        self.stored.end += count;
        let started = Instant::now();
        self.database.insert(&events)?;
        Ok(started.elapsed())
    }

    /// Inserts events up to a number. Returns the time of that, and the wait for a query of each index.
    pub fn load(&mut self, count: u64) -> Result<[Duration; 2]> {
        let mut inserts = Duration::ZERO;
        while self.count() < count {
            inserts += self.insert(self.batch.min(count - self.count()))?;
        }
        let started = Instant::now();
        self.page()?;
        let first = self.database.first_time()?;
        check(first == Some(time(self.stored.start)), "the oldest event")?;
        Ok([inserts, started.elapsed()])
    }

    fn random_number(&mut self) -> u64 {
        self.stored.start + self.random.below(self.count())
    }

    pub fn get(&mut self) -> Result {
        let number = self.random_number();
        let found = self.database.get(id(number))?.map(|event| event.at);
        check(found == Some(time(number)), "an event")
    }

    pub fn page(&mut self) -> Result {
        let device = self.random.below(DEVICES);
        let page = self.database.newest(device)?;
        let newest = Some(self.newest[device as usize]).filter(|at| *at >= time(self.stored.start));
        check(
            page.first().map(|event| event.at) == newest
                && page.iter().all(|event| event.device == device)
                && page.is_sorted_by(|one, next| one.at > next.at),
            "a page",
        )
    }

    fn increment(&mut self, numbers: Vec<u64>) -> Result {
        let mut ids = numbers.into_iter().map(id).collect::<Vec<_>>();
        ids.sort_unstable();
        ids.dedup();
        self.database.increment(&ids)
    }

    /// Changes the counter of every fifth event.
    pub fn age(&mut self) -> Result {
        let mut numbers = self.stored.clone().step_by(5).peekable();
        while numbers.peek().is_some() {
            let batch = (0..self.batch).zip(&mut numbers);
            self.increment(batch.map(|(_, number)| number).collect())?;
        }
        Ok(())
    }

    /// Runs steps of retention. Returns their number a second, and the slowest in milliseconds.
    pub fn retain(&mut self, time: Duration) -> Result<[f64; 2]> {
        let mut slowest = Duration::ZERO;
        let steps = rate(time, || {
            let started = Instant::now();
            self.insert(STEP)?;
            check(self.database.delete_oldest(STEP)? == STEP, "a deletion")?;
            self.stored.start += STEP;
            self.page()?;
            slowest = slowest.max(started.elapsed());
            Ok(())
        })?;
        Ok([steps, slowest.as_secs_f64() * 1e3])
    }
}

/// Returns a figure for each of the [`ROWS`].
pub fn measure<D: Events>(folder: &Path, scale: Scale) -> Result<Vec<f64>> {
    let mut run = Run::<D>::open(folder, scale)?;
    let [inserts, wait] = run.load(scale.events)?.map(|time| time.as_secs_f64());
    let (mut run, loaded_bytes) = run.reopen(folder, scale)?;
    let pages = rate(scale.time, || run.page())?;
    let changes = rate(scale.time, || {
        let numbers = (0..STEP).map(|_| run.random_number()).collect();
        run.increment(numbers)?;
        run.page()
    })?;
    run.age()?;
    let [steps, slowest] = run.retain(3 * scale.time)?;
    let (_, aged_bytes) = run.reopen(folder, scale)?;
    Ok(vec![
        loaded_bytes,
        aged_bytes,
        peak_megabytes(),
        scale.events as f64 / (inserts + wait),
        100. * wait / (inserts + wait),
        pages,
        changes,
        steps,
        slowest,
    ])
}
