//! Power losses, I/O errors and a full disk at each point of a build, of flushes and of a merge.

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_local::config::Builder;
use bonsaidb_testkit::disk::{Counts, Faults, FaultyFolder};
use bonsaidb_testkit::seeds::{effort, fault_points, with_seeds};

use super::harness::{FLUSH_DOCUMENTS, on, open, pause_jobs, segments, wait_for_jobs};
use super::model::{BROAD, Model, Writes, refresh};
use super::schema::{ByTeam, Issue};

/// A closed database whose index has work to do.
struct Scenario {
    disk: FaultyFolder,
    model: Model<ByTeam>,
    /// The transaction that has failed, and may have committed.
    unacknowledged: Writes<u64>,
}

impl Scenario {
    fn before_a_build(seed: u64) -> Self {
        let mut this = Self::new(seed);
        this.model.write(&open::<Issue>(&this.disk), 60, 0);
        this
    }

    /// The index takes several segments, which are large enough to bypass the WAL.
    fn before_a_large_build(seed: u64) -> Self {
        let mut this = Self::new(seed);
        let mut writes = this.model.generate(300, 0);
        for issue in writes.values_mut().flatten() {
            issue
                .labels
                .extend((0..80).map(|_| format!("{:x}", this.model.random.number()).repeat(14)));
        }
        this.model
            .apply(&open::<Issue>(&this.disk), &writes)
            .unwrap();
        this
    }

    fn before_a_merge(seed: u64) -> Self {
        let mut this = Self::new(seed);
        for count in 1..20 {
            let before = this.fork(Faults::default());
            let db = open::<ByTeam>(&this.disk);
            let writes = this.short_writes(20, 3);
            this.model.apply(&db, &writes).unwrap();
            refresh::<ByTeam>(&db);
            wait_for_jobs(&db);
            if segments(&db).len() < count {
                return before;
            }
        }
        panic!("segments are not merged");
    }

    fn new(seed: u64) -> Self {
        Self {
            disk: FaultyFolder::new(seed),
            model: Model::new(seed),
            unacknowledged: Writes::new(),
        }
    }

    fn fork(&self, faults: Faults) -> Self {
        let disk = self.disk.fork();
        disk.set_faults(faults);
        Self {
            disk,
            model: self.model.clone(),
            unacknowledged: Writes::new(),
        }
    }

    /// Without long documents, segments have similar sizes.
    fn short_writes(&mut self, inserts: usize, changes: usize) -> Writes<u64> {
        let mut writes = self.model.generate(inserts, changes);
        writes
            .values_mut()
            .flatten()
            .for_each(|issue| issue.body = None);
        writes
    }

    /// Writes and searches until a call fails. Small memtables put checkpoints between the steps of the index.
    fn run(&mut self) -> Result<(), Error> {
        let db =
            Database::open::<ByTeam>(on(&self.disk).memory_bytes(32 << 20).memtable_bytes(4_096))?;
        for inserts in [20, 1, 1] {
            let _paused = pause_jobs(&db);
            self.unacknowledged = self.short_writes(inserts, 3);
            self.model.apply(&db, &self.unacknowledged)?;
            self.unacknowledged.clear();
            self.model.compare(&db, &BROAD.into())?;
        }
        Ok(db.storage().close()?)
    }

    fn check_after_restart(mut self, seed: u64) {
        let db = open::<ByTeam>(&self.disk.restart(seed));
        if let Some((inserted, _)) = self.unacknowledged.last_key_value()
            && ByTeam::get(inserted, &db).unwrap().is_some()
        {
            self.model.record(&self.unacknowledged);
        }
        self.model.write(&db, 1, 3);
        self.model.check(&db);
        // No table of an unfinished segment remains.
        self.model
            .apply(
                &db,
                &self
                    .model
                    .oracle
                    .documents
                    .keys()
                    .map(|id| (*id, None))
                    .collect(),
            )
            .unwrap();
        refresh::<ByTeam>(&db);
        wait_for_jobs(&db);
        db.access().engine.housekeeper.trimmer.trim().unwrap();
        assert_eq!(segments(&db), [].into());
    }

    /// Injects a fault at each of the points that a run without faults has, or at about `samples` of them.
    fn sweep(&self, samples: u64, points: fn(Counts) -> u64, faults: fn(u64) -> Faults) {
        let mut clean = self.fork(Faults::default());
        clean.run().unwrap();
        let count = points(clean.disk.counts());
        let [before, after] = [self, &clean].map(|one| segments(&open::<ByTeam>(&one.disk.fork())));
        assert!(
            !after.is_empty() && before.intersection(&after).count() <= 1,
            "no build or merge"
        );
        let mut failures = 0;
        for point in fault_points(1..=count, count.div_ceil(samples).try_into().unwrap()) {
            eprintln!("fault {point} of {count}");
            let mut attempt = self.fork(faults(point));
            failures += usize::from(attempt.run().is_err());
            attempt.check_after_restart(point);
        }
        assert!(failures > 1);
    }
}

fn power_loss(sync: u64) -> Faults {
    Faults {
        power_off_at_sync: Some(sync),
        ..Faults::default()
    }
}

fn io_error(call: u64) -> Faults {
    Faults {
        error_at_call: Some(call),
        ..Faults::default()
    }
}

#[test]
fn a_power_loss_at_any_sync_leaves_a_correct_index() {
    with_seeds(1, |seed| {
        for scenario in [
            Scenario::before_a_build(seed),
            Scenario::before_a_merge(seed),
        ] {
            scenario.sweep(50, |counts| counts.syncs, power_loss);
        }
    });
}

#[test]
fn a_power_loss_during_a_bulk_load_leaves_a_correct_index() {
    Scenario::before_a_large_build(0).sweep(3, |counts| counts.syncs, power_loss);
}

#[test]
fn an_error_at_any_call_leaves_a_correct_index() {
    for scenario in [Scenario::before_a_build(0), Scenario::before_a_merge(0)] {
        scenario.sweep(15, |counts| counts.calls, io_error);
    }
}

#[test]
fn searches_go_on_while_the_disk_is_full_and_afterwards() {
    let scenario = Scenario::before_a_merge(0);
    for step in fault_points(0..40, 7) {
        let Scenario {
            disk, mut model, ..
        } = scenario.fork(Faults::default());
        let db = Database::open::<ByTeam>(on(&disk).log_segment_bytes(12_000)).unwrap();
        model.write(&db, 20, 3);
        disk.set_faults(Faults {
            room_bytes: Some(step * 2_003),
            ..Faults::default()
        });
        let error = loop {
            model.compare(&db, &BROAD.into()).unwrap();
            wait_for_jobs(&db);
            let writes = model.generate(40, 5);
            if let Err(error) = model.apply(&db, &writes) {
                break error;
            }
        };
        assert!(matches!(error, Error::DiskFull(_)), "{error}");
        model.check(&db);
        disk.set_faults(Faults::default());
        model.write(&db, effort(20, FLUSH_DOCUMENTS), 20);
        model.check(&db);
        model.check(&open::<ByTeam>(&disk.restart(step as u64)));
    }
}
