//! The scheduling of benchmark measurements in interleaved rounds.
//!
//! In a round, all databases run a workload before the next one starts. Each round starts with another database, so
//! noise affects all equally. A database loads its documents once per round, and later workloads reuse them.
//! Prerequisites of the selected workloads run without being reported.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{self, Command};

use crate::arguments::Run;
use crate::contender::{Contender, Outcome};
use crate::machine::{self, Machine};
use crate::measure::Measurement;
use crate::process::Job;
use crate::raw::Raw;
use crate::summary::{Collected, Summary};
use crate::workload::{Stage, Workload};

/// The duration of each raw disk baseline, as a share of the measurement's duration.
const RAW_SHARE: f64 = 0.25;

/// Runs all measurements. Passes the results to `keep` after each round, so that a later failure does not lose them.
pub(crate) fn run(
    contenders: &[Contender],
    run: &Run,
    keep: impl Fn(&Summary) -> Outcome,
) -> Outcome<Summary> {
    let folder = run.folder.join(format!("bonsaidb-bench-{}", process::id()));
    fs::create_dir_all(&folder)?;
    let mut collected = Collected::new(Machine::of(&folder), run);
    let done = (0..run.rounds).try_for_each(|number| {
        round(contenders, run, &folder, number, &mut collected)?;
        keep(&collected.summary(number + 1, contenders))
    });
    fs::remove_dir_all(&folder)?;
    done?;
    Ok(collected.summary(run.rounds, contenders))
}

fn round(
    contenders: &[Contender],
    run: &Run,
    folder: &Path,
    number: u64,
    collected: &mut Collected,
) -> Outcome {
    let chosen = contenders
        .iter()
        .filter(|contender| run.contenders.contains(&contender.name));
    let mut places = chosen
        .map(|contender| Trial::new(contender, run, folder, number))
        .collect::<Vec<_>>();
    let (first, count) = (usize::try_from(number)?, places.len());
    for workload in &run.workloads {
        collected.load(machine::load());
        for turn in 0..count {
            let trial = &mut places[(turn + first) % count];
            if workload.needs_view() && trial.contender.view.is_none() {
                continue;
            }
            if let Err(error) = trial.measure(*workload, collected) {
                let name = trial.contender.name;
                eprintln!("{name} {}: {error}", workload.name());
                collected.failed(name, *workload, &error.to_string());
            }
        }
    }
    places.into_iter().try_for_each(Trial::clear)
}

/// The state of one database in one round.
struct Trial<'a> {
    contender: &'a Contender,
    run: &'a Run,
    folder: PathBuf,
    round: u64,
    /// The contents of the folder; `None` after a failure.
    stage: Option<Stage>,
}

impl<'a> Trial<'a> {
    fn new(contender: &'a Contender, run: &'a Run, folder: &Path, round: u64) -> Self {
        Self {
            contender,
            run,
            folder: folder.join(format!("{}-{round}", contender.name)),
            round,
            stage: Some(Stage::Empty),
        }
    }

    fn clear(self) -> Outcome {
        if self.folder.exists() {
            fs::remove_dir_all(&self.folder)?;
        }
        Ok(())
    }

    fn measure(&mut self, workload: Workload, collected: &mut Collected) -> Outcome {
        let stage = workload.stage();
        if stage == Stage::Apart {
            let folder = self.folder.with_extension(workload.name());
            let reported = self.report(workload, &folder, collected);
            fs::remove_dir_all(&folder)?;
            return reported;
        }
        let has_views = self.contender.view.is_some();
        self.prepare(if has_views {
            stage
        } else {
            stage.min(Stage::Loaded)
        })?;
        self.report(workload, &self.folder.clone(), collected)
    }

    /// Runs prerequisite workloads that were not selected.
    fn prepare(&mut self, stage: Stage) -> Outcome {
        for workload in [Workload::Bulk, Workload::ViewBuild] {
            let there = self.stage.ok_or("what comes before has failed")?;
            if there < stage
                && workload
                    .leaves()
                    .is_some_and(|leaves| there < leaves && leaves <= stage)
            {
                eprintln!(
                    "   {:18} {:18} (to prepare)",
                    workload.name(),
                    self.contender.name
                );
                fs::create_dir_all(&self.folder)?;
                self.execute(workload, &self.folder.clone())?;
            }
        }
        Ok(())
    }

    /// Measures a selected workload, with a raw disk baseline before and after it.
    fn report(&mut self, workload: Workload, folder: &Path, collected: &mut Collected) -> Outcome {
        fs::create_dir_all(folder)?;
        flush_disks();
        let seconds = self.run.scale.seconds * RAW_SHARE;
        let mut raw = Raw::default();
        raw.measure(folder, seconds)?;
        let measurement = self.execute(workload, folder)?;
        raw.measure(folder, seconds)?;
        let (round, name) = (self.round + 1, self.contender.name);
        let per_second = measurement.per_second();
        eprintln!(
            "{round:2} {:18} {name:18} {per_second:14.1}/s",
            workload.name()
        );
        collected.add(name, workload, &measurement, &raw);
        Ok(())
    }

    fn execute(&mut self, workload: Workload, folder: &Path) -> Outcome<Measurement> {
        let before = self.stage;
        if workload.leaves().is_some() {
            // A failure leaves the folder unusable.
            self.stage = None;
        }
        let order = Job {
            contender: self.contender.name,
            workload,
            folder,
            scale: self.run.scale,
            seed: self.round + 1,
        };
        let measurement = order.execute(self.run.limit)?;
        self.stage = workload.leaves().or(before);
        Ok(measurement)
    }
}

/// Flushes the dirty pages of earlier measurements, so that the next one does not pay for them.
fn flush_disks() {
    // Without `sync`, measurements are only noisier.
    let _ = Command::new("sync").status();
}
