//! BonsaiDb's performance targets and their evaluation. Most are ratios, because hardware differs.

use serde::{Deserialize, Serialize};

use crate::summary::{RAW, Summary};
use crate::workload::Workload;

const OURS: &str = "bonsaidb";
const PUBLISHED: &str = "bonsaidb-0.5";
const SQLITE: &str = "sqlite";
const SQLITE_SAME_ROWS: &str = "sqlite-same-rows";
const REDB: &str = "redb";
const FJALL: &str = "fjall";

/// One target, and how near this run came to it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Target {
    pub workload: String,
    /// The compared quantity, as in "x raw".
    pub measure: String,
    /// Whether this is a required target or a stretch target.
    pub required: bool,
    pub wanted: f64,
    pub measured: f64,
    /// The same figure from median latencies, for single-threaded workloads. It is less noisy, but ignores pauses.
    pub by_latency: Option<f64>,
    pub reached: bool,
}

/// The metric of a target.
#[derive(Debug, Clone, Copy)]
enum Measure {
    /// Our rate divided by that of the raw disk.
    TimesRaw,
    /// Our rate divided by that of another database.
    Times(&'static str),
    /// Our rate.
    PerSecond,
    /// Our median latency in microseconds: less is better.
    MedianMicroseconds,
    /// Our median latency divided by that of another workload: less is better.
    TimesTheTimeOf(Workload),
}

const REQUIRED: bool = true;
const STRETCH: bool = false;

#[rustfmt::skip]
const TARGETS: [(Workload, Measure, bool, f64); 25] = [
    (Workload::Insert1, Measure::TimesRaw, REQUIRED, 1.0),
    (Workload::Insert1, Measure::Times(SQLITE), REQUIRED, 1.0),
    (Workload::Insert1, Measure::TimesRaw, STRETCH, 1.3),
    (Workload::Insert16, Measure::TimesRaw, REQUIRED, 5.0),
    (Workload::Insert16, Measure::Times(PUBLISHED), REQUIRED, 20.0),
    (Workload::Insert16, Measure::TimesRaw, STRETCH, 8.0),
    (Workload::Bulk, Measure::Times(PUBLISHED), REQUIRED, 3.0),
    (Workload::Bulk, Measure::Times(SQLITE_SAME_ROWS), REQUIRED, 1.0),
    (Workload::Bulk, Measure::Times(SQLITE), STRETCH, 1.0),
    (Workload::Update16, Measure::Times(SQLITE), REQUIRED, 1.5),
    (Workload::Update16, Measure::Times(FJALL), STRETCH, 1.0),
    (Workload::Get, Measure::PerSecond, REQUIRED, 350_000.0),
    (Workload::Get, Measure::Times(SQLITE), REQUIRED, 2.5),
    (Workload::Get, Measure::Times(REDB), STRETCH, 1.0),
    (Workload::List, Measure::Times(SQLITE), REQUIRED, 1.0),
    (Workload::List, Measure::PerSecond, STRETCH, 6_000_000.0),
    (Workload::ViewBuild, Measure::Times(PUBLISHED), REQUIRED, 5.0),
    (Workload::ViewBuild, Measure::PerSecond, STRETCH, 300_000.0),
    (Workload::ViewReduce, Measure::MedianMicroseconds, REQUIRED, 100.0),
    (Workload::ViewReduce, Measure::TimesTheTimeOf(Workload::ViewReduceSmall), REQUIRED, 3.0),
    (Workload::ViewReduce, Measure::MedianMicroseconds, STRETCH, 30.0),
    (Workload::ViewQuery, Measure::PerSecond, REQUIRED, 250_000.0),
    (Workload::ViewQuery, Measure::PerSecond, STRETCH, 500_000.0),
    (Workload::ChangeThenQuery, Measure::TimesRaw, REQUIRED, 0.9),
    (Workload::ChangeThenQuery, Measure::TimesRaw, STRETCH, 1.2),
];
const OPENING: [(Workload, Measure, bool, f64); 2] = [
    (
        Workload::OpenAfterKill,
        Measure::MedianMicroseconds,
        REQUIRED,
        500_000.0,
    ),
    (
        Workload::OpenAfterKill,
        Measure::MedianMicroseconds,
        STRETCH,
        100_000.0,
    ),
];

/// Evaluates all targets whose workloads were measured.
pub(crate) fn evaluate(summary: &Summary) -> Vec<Target> {
    let targets = TARGETS.into_iter().chain(OPENING);
    let evaluated = targets.filter_map(|(workload, measure, required, wanted)| {
        let measured = measure.of(summary, workload)?;
        let reached = if measure.less_is_better() {
            measured <= wanted
        } else {
            measured >= wanted
        };
        Some(Target {
            workload: workload.name().to_owned(),
            measure: measure.to_string(),
            required,
            wanted,
            measured,
            by_latency: measure.by_latency(summary, workload),
            reached,
        })
    });
    evaluated.collect()
}

impl Measure {
    fn of(self, summary: &Summary, workload: Workload) -> Option<f64> {
        let ours = summary.result(workload, OURS)?;
        match self {
            Self::TimesRaw => ours.ratio_to_raw,
            Self::Times(other) => {
                Some(ours.per_second / summary.result(workload, other)?.per_second)
            }
            Self::PerSecond => Some(ours.per_second),
            Self::MedianMicroseconds => Some(ours.p50_us),
            Self::TimesTheTimeOf(other) => Some(ours.p50_us / summary.result(other, OURS)?.p50_us),
        }
    }

    fn by_latency(self, summary: &Summary, workload: Workload) -> Option<f64> {
        let ours = summary
            .result(workload, OURS)
            .filter(|_| workload.is_of_one_thread())?;
        let theirs = |engine| Some(summary.result(workload, engine)?.p50_us);
        match self {
            Self::TimesRaw => Some(theirs(RAW)? / ours.p50_us),
            Self::Times(other) => Some(theirs(other)? / ours.p50_us),
            Self::PerSecond => Some(workload.units_per_operation()? * 1e6 / ours.p50_us),
            Self::MedianMicroseconds | Self::TimesTheTimeOf(_) => None,
        }
    }

    const fn less_is_better(self) -> bool {
        matches!(self, Self::MedianMicroseconds | Self::TimesTheTimeOf(_))
    }
}

impl std::fmt::Display for Measure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::TimesRaw => f.write_str("x raw"),
            Self::Times(other) => write!(f, "x {other}"),
            Self::PerSecond => f.write_str("per second"),
            Self::MedianMicroseconds => f.write_str("us, median, or less"),
            Self::TimesTheTimeOf(other) => write!(f, "x the time of {}, or less", other.name()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::summary::ResultRow;
    use crate::summary::tests::summary;

    fn measured(rows: &[(Workload, &str, f64, f64)]) -> Summary {
        let mut summary = summary();
        let row = summary.results[0].clone();
        let rows = rows
            .iter()
            .map(|(workload, engine, per_second, p50_us)| ResultRow {
                engine: (*engine).to_owned(),
                workload: workload.name().to_owned(),
                per_second: *per_second,
                p50_us: *p50_us,
                ratio_to_raw: Some(per_second / 1_000.0),
                ..row.clone()
            });
        summary.results = rows.collect();
        summary
    }

    #[test]
    fn unmeasured_targets_are_omitted() {
        assert!(evaluate(&measured(&[])).is_empty());
        let alone = evaluate(&measured(&[(Workload::Insert1, OURS, 1_100.0, 1.0)]));
        assert_eq!(alone.len(), 2);
        assert!(alone[0].required && alone[0].reached);
        assert!(
            !alone[1].required && !alone[1].reached,
            "1.1 is less than 1.3"
        );
    }

    #[test]
    fn rates_are_compared_with_other_databases() {
        let targets = evaluate(&measured(&[
            (Workload::Bulk, OURS, 300.0, 1.0),
            (Workload::Bulk, PUBLISHED, 100.0, 1.0),
            (Workload::Bulk, SQLITE, 301.0, 1.0),
        ]));
        let reached = targets
            .iter()
            .map(|target| (target.measure.as_str(), target.reached));
        assert_eq!(
            reached.collect::<Vec<_>>(),
            [("x bonsaidb-0.5", true), ("x sqlite", false)]
        );
    }

    #[test]
    fn latencies_are_compared_as_well() {
        let targets = evaluate(&measured(&[
            (Workload::List, OURS, 1.0, 500.0),
            (Workload::List, SQLITE, 1.0, 1_000.0),
            (Workload::Update16, OURS, 1.0, 500.0),
            (Workload::Update16, SQLITE, 1.0, 1_000.0),
        ]));
        let by_latency = targets
            .iter()
            .map(|target| target.by_latency)
            .collect::<Vec<_>>();
        assert_eq!(by_latency, [None, Some(2.0), Some(2_000_000.0)]);
    }

    #[test]
    fn less_time_is_better() {
        let targets = evaluate(&measured(&[
            (Workload::ViewReduce, OURS, 1.0, 90.0),
            (Workload::ViewReduceSmall, OURS, 1.0, 20.0),
        ]));
        let reached = targets
            .iter()
            .map(|target| target.reached)
            .collect::<Vec<_>>();
        assert_eq!(reached, [true, false, false]);
        assert_eq!(targets[0].by_latency, None);
        assert!((targets[1].measured - 4.5).abs() < 1e-9);
    }
}
