//! The runner of one benchmark measurement: one workload on one database, in this process.

mod documents;
mod kill;
mod repeat;
mod views;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

pub(crate) use kill::write_until_killed;
use serde::{Deserialize, Serialize};

use crate::contender::{Client, Contender, Engine, Outcome};
use crate::document::Document;
use crate::histogram::Histogram;
use crate::resources::{self, Used};
use crate::workload::Workload;

/// Processor time has a resolution of 10 ms, so shorter times are not reported.
const PROCESSOR_SECONDS_MIN: f64 = 0.05;

/// The size of a run.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct Scale {
    /// The number of documents.
    pub documents: u64,
    /// The duration of each time-bound measurement.
    pub seconds: f64,
}

/// The result of one measurement.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Measurement {
    /// The amount of work, in the workload's unit.
    pub units: u64,
    pub seconds: f64,
    pub latencies: Histogram,
    pub peak_memory_bytes: Option<u64>,
    /// The bytes written from the start of the timing until the database was closed.
    pub written_bytes: Option<u64>,
    /// The processor time of all threads during the timing, if it is long enough to report.
    pub processor_seconds: Option<f64>,
    /// Workload-specific figures.
    pub facts: BTreeMap<String, u64>,
}

impl Measurement {
    pub(crate) fn per_second(&self) -> f64 {
        #[allow(clippy::cast_precision_loss)]
        let units = self.units as f64;
        units / self.seconds.max(1e-9)
    }
}

/// The part of a measurement that the workload knows.
#[derive(Debug, Default)]
struct Timed {
    units: u64,
    time: Duration,
    latencies: Histogram,
    /// The resource usage at the start of the timed part.
    before: Used,
    /// The resource usage at its end, before the database closes.
    after: Used,
    facts: BTreeMap<String, u64>,
}

/// The context of a workload.
struct Bench<'a> {
    engine: &'a dyn Engine,
    scale: Scale,
    /// The next id for a new document.
    next_id: AtomicU64,
    /// Different in each round, so that rounds do not repeat each other's numbers.
    seed: u64,
}

/// Measures `workload` on the database in `folder`.
pub(crate) fn measure(
    contender: &Contender,
    workload: Workload,
    folder: &Path,
    scale: Scale,
    seed: u64,
) -> Outcome<Measurement> {
    if workload == Workload::OpenAfterKill {
        return kill::open_after_kill(contender, folder, scale).map(finish);
    }
    let engine = (contender.open)(folder, workload.rows())?;
    let bench = Bench {
        engine: engine.as_ref(),
        scale,
        next_id: AtomicU64::new(scale.documents),
        seed,
    };
    let timed = bench.run(workload)?;
    engine.close()?;
    Ok(finish(timed))
}

fn finish(timed: Timed) -> Measurement {
    let written = Used::now().written_bytes.zip(timed.before.written_bytes);
    let processor = timed
        .after
        .processor_seconds
        .zip(timed.before.processor_seconds);
    Measurement {
        units: timed.units,
        seconds: timed.time.as_secs_f64(),
        latencies: timed.latencies,
        peak_memory_bytes: resources::peak_memory_bytes(),
        written_bytes: written.map(|(after, before)| after.saturating_sub(before)),
        processor_seconds: processor
            .map(|(after, before)| after - before)
            .filter(|seconds| *seconds >= PROCESSOR_SECONDS_MIN),
        facts: timed.facts,
    }
}

impl Bench<'_> {
    fn run(&self, workload: Workload) -> Outcome<Timed> {
        match workload {
            Workload::Insert1 => self.insert(1),
            Workload::Insert16 => self.insert(16),
            Workload::Bulk => self.bulk(),
            Workload::Get => self.get(),
            Workload::List => self.list(),
            Workload::Update16 => self.update(16),
            Workload::GetAfterUpdates => self.get_after_updates(),
            Workload::ViewBuild => self.build_view(),
            Workload::ViewQuery => self.query_view(),
            Workload::ViewReduce => self.reduce_view(),
            Workload::ViewReduceSmall => self.reduce_small_view(),
            Workload::ChangeThenQuery => self.change_then_query(),
            Workload::OpenAfterKill => Err("opens the database itself".into()),
        }
    }
}

/// Reads a document that must exist.
fn read(client: &mut dyn Client, id: u64) -> Outcome<Document> {
    let mut document = None;
    client.get(id, &mut |contents| document = Document::parse(contents))?;
    document.ok_or_else(|| format!("document {id} is missing or is not what was stored").into())
}

pub(crate) fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
