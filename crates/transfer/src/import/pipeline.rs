//! The two threads of an import: the reader cuts rows into batches and verifies those of earlier runs, and the writer commits them.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};
use std::{mem, panic, thread};

use bonsaidb_core as core;
use bonsaidb_core::internal::request::write::PendingCommits;

use super::batch::{BATCH_BYTES, BATCH_ROWS, BULK_BATCH_ROWS, BULK_ROWS_MIN, Batch, Fingerprint};
use super::checkpoint::{Checkpoint, Start};
use super::commit::{Commit, Existing, Refusal};
use super::convert::Mapping;
use super::destination::Destination;
use super::source::{Row, Source};
use crate::error::invalid;
use crate::report::{Report, has_news, record_some};
use crate::{Error, Result};

/// The number of batches that wait for the writer.
const READ_AHEAD: usize = 2;
/// The time between the progress reports of a bulk load. Each waits for a sync.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);

/// The progress callback.
pub(super) type Observer<'a> = &'a mut (dyn FnMut(&Report) -> ControlFlow<()> + Send);

/// The options that do not concern columns.
#[derive(Clone, Debug, Default)]
pub(super) struct Settings {
    pub existing: Existing,
    pub skips_reference_checks: bool,
    pub precedes_targets: bool,
    pub start: Start,
    pub name: Option<String>,
    pub first_row: u64,
}

/// A batch on its way to the writer.
struct Job<P> {
    /// `None` if an earlier run has stored it.
    prepared: Option<P>,
    end: Checkpoint,
    last_row: u64,
    progress: u64,
}

pub(super) fn run<D: Destination>(
    settings: &Settings,
    mapping: &Mapping,
    source: &mut dyn Source,
    destination: &D,
    observer: Observer<'_>,
) -> Result<Report> {
    if mapping.renumbers {
        destination.check_renumber()?;
    }
    let description = source.describe();
    let checkpoints =
        destination.checkpoints(settings.name.as_ref().unwrap_or(&description.name))?;
    let positions = match &checkpoints {
        Some(checkpoints) => {
            checkpoints.positions(settings.start, settings.existing == Existing::Fail)?
        }
        None if settings.start == Start::Resume => {
            return Err(Error::Checkpoint(
                "`resume` needs the permission to use the key-value store, which holds the \
                 checkpoints"
                    .to_owned(),
            ));
        }
        None => vec![Checkpoint::default()],
    };
    let hints = mapping.hint_filter();
    if positions
        .iter()
        .any(|position| position.hints.unwrap_or(0) & !hints.unwrap_or(0) != 0)
    {
        let text = "the imported rows had another zone or unit: pass the same, or `restart`";
        return Err(Error::Checkpoint(text.to_owned()));
    }
    let generation = positions
        .first()
        .ok_or_else(|| core::Error::protocol("the database has no shard"))?
        .generation;
    let mut writer = Writer {
        unit: description.unit,
        in_flight: None,
        unmatched: mapping.ignored.clone(),
        expects_rows: description.size != Some(0),
        report: Report {
            is_resumable: checkpoints.is_some(),
            has_deferred_checks: !settings.skips_reference_checks
                && positions.iter().any(|position| position.has_deferred),
            ..Report::default()
        },
        has_numbered: positions.iter().any(|position| position.has_numbered),
        commit: Commit {
            existing: settings.existing,
            skips_reference_checks: settings.skips_reference_checks,
            precedes_targets: settings.precedes_targets,
            checkpoints,
            ..Commit::default()
        },
    };
    let (sender, jobs) = sync_channel(READ_AHEAD);
    let reader = Reader {
        destination,
        mapping: mapping.clone(),
        positions,
        sender,
        fingerprint: Fingerprint::new(&description.columns),
        batch: Batch::default(),
        end: Checkpoint {
            generation,
            hints,
            ..Checkpoint::default()
        },
        progress: 0,
    };
    let result = thread::scope(|scope| {
        let writing = thread::Builder::new().name("bonsaidb-import".to_owned());
        let writing = writing.spawn_scoped(scope, || writer.run(destination, jobs, observer))?;
        let read = reader.run(source, description.unit, settings.first_row);
        // The writer's error concerns an earlier row.
        writing
            .join()
            .unwrap_or_else(|payload| panic::resume_unwind(payload))
            .and(read)
    });
    let result = result.and_then(|()| {
        if let Some(id) = source.id_counter()
            && mapping.keeps_ids_of(&description.columns)
        {
            destination.raise_id_counter(id)?;
        }
        if writer.report.has_deferred_checks && !settings.precedes_targets {
            destination.check_references()?;
            writer.report.has_deferred_checks = false;
        }
        Ok(())
    });
    match result {
        Err(cause) if writer.report.stored > 0 => Err(Error::Partial {
            report: Box::new(writer.report),
            cause: Box::new(cause),
        }),
        result => result.map(|()| writer.report),
    }
}

struct Reader<'a, D: Destination> {
    destination: &'a D,
    mapping: Mapping,
    /// The position at which each shard continues.
    positions: Vec<Checkpoint>,
    sender: SyncSender<Job<D::Prepared>>,
    fingerprint: Fingerprint,
    batch: Batch,
    /// The position after `batch`.
    end: Checkpoint,
    progress: u64,
}

impl<D: Destination> Reader<'_, D> {
    fn run(mut self, source: &mut dyn Source, unit: &'static str, first_row: u64) -> Result<()> {
        let (width, name_bytes) = (self.mapping.width(), self.mapping.name_bytes());
        source.read(&mut |row: Row<'_>| {
            if row.number < first_row {
                return Ok(());
            }
            // A batch is sent when the next row arrives, so that the last one is known to be the last.
            let rows = self.batch.numbers.len();
            let rows_max = if self.end.rows > BULK_ROWS_MIN {
                BULK_BATCH_ROWS
            } else {
                BATCH_ROWS
            };
            let is_full = rows == rows_max || self.batch.bytes() + rows * name_bytes >= BATCH_BYTES;
            if is_full
                || (rows > 0
                    && self
                        .positions
                        .iter()
                        .any(|position| position.rows == self.end.rows))
            {
                self.send()?;
            }
            if row.cells.len() != width {
                return Err(Error::bad_row(
                    unit,
                    row.number,
                    format_args!("expected {width} cells, found {}", row.cells.len()),
                ));
            }
            self.batch.push(row);
            self.end.rows += 1;
            self.progress = row.progress;
            Ok(())
        })?;
        self.end.is_finished = true;
        self.send()
    }

    fn send(&mut self) -> Result<()> {
        let batch = mem::take(&mut self.batch);
        self.end.hash = self.fingerprint.add(&batch);
        self.mapping.infer_kinds(&batch);
        let end = self.end;
        let differs = |stored: &&Checkpoint| {
            (stored.rows == end.rows && stored.rows > 0 && stored.hash != end.hash)
                || (end.is_finished && stored.rows > end.rows)
        };
        if let Some(stored) = self.positions.iter().find(differs) {
            return Err(Error::Checkpoint(format!(
                "the input has changed within the {} rows that are imported: restore them, or \
                 import all rows again with `restart`",
                stored.rows
            )));
        }
        let last_row = batch.numbers.last().copied().unwrap_or_default();
        let is_stored = end.rows > 0 && self.positions.iter().all(|stored| stored.rows >= end.rows);
        let prepared = (!is_stored).then(|| self.destination.prepare(&self.mapping, batch));
        // The input may now end at a checkpoint. Its rows must not be stored again, but the import must count as finished.
        let ends_at_checkpoint = end.is_finished
            && self
                .positions
                .iter()
                .any(|stored| stored.rows == end.rows && !stored.is_finished);
        let send = |prepared, is_finished| {
            let job = Job {
                prepared,
                end: Checkpoint { is_finished, ..end },
                last_row,
                progress: self.progress,
            };
            self.sender.send(job).map_err(|_| Error::Cancelled)
        };
        send(prepared, end.is_finished && !ends_at_checkpoint)?;
        if ends_at_checkpoint {
            send(
                Some(self.destination.prepare(&self.mapping, Batch::default())),
                true,
            )?;
        }
        Ok(())
    }
}

struct Writer {
    unit: &'static str,
    commit: Commit,
    /// Whether an earlier row was given a new id. A later row with that id must not skip or replace it.
    has_numbered: bool,
    report: Report,
    /// The commit of the last batch, with the report before it.
    in_flight: Option<(PendingCommits, Report)>,
    /// The paths to leave out that no row has had so far.
    unmatched: BTreeSet<String>,
    /// Whether an input without rows is suspicious. The program before a pipe may have failed.
    expects_rows: bool,
}

impl Writer {
    fn run<D: Destination>(
        &mut self,
        destination: &D,
        jobs: Receiver<Job<D::Prepared>>,
        observer: Observer<'_>,
    ) -> Result<()> {
        let written = self.write_all(destination, jobs, observer);
        self.wait_for_commit().and(written)
    }

    /// Waits until the report is durable. If a commit has failed, it takes that batch out of the report.
    fn wait_for_commit(&mut self) -> Result<()> {
        if let Some((commits, before)) = self.in_flight.take() {
            commits.wait().inspect_err(|_| self.report = before)?;
        }
        Ok(())
    }

    fn write_all<D: Destination>(
        &mut self,
        destination: &D,
        jobs: Receiver<Job<D::Prepared>>,
        observer: Observer<'_>,
    ) -> Result<()> {
        let mut reported = Instant::now();
        for job in jobs {
            let is_pipelined = self.report.stored >= BULK_ROWS_MIN
                && reported.elapsed() < REPORT_INTERVAL
                && !job.end.is_finished;

            match job.prepared {
                Some(prepared) => {
                    while !self.store(destination, &prepared, job.end, is_pipelined)? {
                        if observer(&self.report).is_break() {
                            return Err(Error::Cancelled);
                        }
                    }
                }
                None => self.report.resumed = job.end.rows,
            }
            (self.report.last_row, self.report.progress) = (job.last_row, job.progress);
            if is_pipelined {
                continue;
            }
            self.wait_for_commit()?;
            reported = Instant::now();
            if job.end.is_finished {
                self.warn_of_input(job.end.rows);
            }
            if observer(&self.report).is_break() && !job.end.is_finished {
                return Err(Error::Cancelled);
            }
        }
        Ok(())
    }

    fn warn_of_input(&mut self, rows: u64) {
        let warnings = &mut self.report.warnings;
        if rows == 0 {
            record_some(
                warnings,
                self.expects_rows
                    .then(|| "the input has no rows".to_owned()),
            );
        } else if self.report.resumed == 0 {
            let warning =
                |path| format!("no document has the field `{path}` that is to be ignored");
            record_some(warnings, self.unmatched.iter().map(warning));
        }
    }

    /// Returns false if nothing is stored, because the report has new warnings that the user must see first.
    fn store<D: Destination>(
        &mut self,
        destination: &D,
        prepared: &D::Prepared,
        end: Checkpoint,
        is_pipelined: bool,
    ) -> Result<bool> {
        let pending = is_pipelined.then(PendingCommits::default);
        let commit = Commit {
            pending: pending.clone(),
            existing: if self.has_numbered {
                Existing::Fail
            } else {
                self.commit.existing
            },
            end: Checkpoint {
                has_numbered: self.has_numbered,
                has_deferred: self.report.has_deferred_checks,
                ..end
            },
            checkpoints: self.commit.checkpoints.clone(),
            announced: Some([self.report.ignored.clone(), self.report.warnings.clone()]),
            ..self.commit
        };
        let outcome = destination.store(prepared, commit)?;
        self.wait_for_commit()?;
        self.in_flight = pending.map(|commits| (commits, self.report.clone()));
        self.unmatched
            .retain(|path| !outcome.omitted.contains(path));
        self.report.stored += outcome.stored;
        self.report.skipped += outcome.skipped;
        self.report.has_deferred_checks |= outcome.is_deferred;
        if let Some(Refusal::Unannounced) = outcome.refusal
            && (has_news(&self.report.ignored, &outcome.ignored)
                || has_news(&self.report.warnings, &outcome.warnings))
        {
            record_some(&mut self.report.ignored, outcome.ignored);
            record_some(&mut self.report.warnings, outcome.warnings);
            return Ok(false);
        } else if let Some(refusal) = outcome.refusal {
            return Err(self.explain(refusal));
        }
        self.commit.checkpoints = outcome.checkpoints;
        self.has_numbered |= outcome.numbered > 0;
        Ok(true)
    }

    fn explain(&self, refusal: Refusal) -> Error {
        match refusal {
            Refusal::Row(number, mut cause) => {
                if self.has_numbered && matches!(cause, core::Error::DocumentConflict(..)) {
                    cause = invalid(format_args!(
                        "{cause}. An earlier row without an id may have been given this one, so \
                         nothing is skipped or replaced. Move that document to an id above those \
                         of the input, and continue with `resume`"
                    ));
                }
                Error::Row {
                    unit: self.unit,
                    number,
                    cause,
                }
            }
            Refusal::Batch(error) => error.into(),
            Refusal::Unannounced => core::Error::protocol("a batch has no new warning").into(),
            Refusal::Overtaken => Error::Checkpoint(
                "another import of the same name is running: give each input its own `name`"
                    .to_owned(),
            ),
        }
    }
}
