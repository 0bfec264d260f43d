//! Several runs of a program on one folder, from its creation on. Each run has a fault, and ends by closing, a kill or a
//! loss of power. Nothing that was acknowledged or read is lost, and nothing that was refused appears.

use bonsaidb_core::Result;
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::seeds::with_seeds;

use super::workload::Workload;

/// Returns a number from 1 to `max`. Low ones are likelier, since an opening has the most kinds of calls.
fn early(random: &mut Random, max: usize) -> u64 {
    let max = 1 + random.below(max);
    1 + random.below(max) as u64
}

/// Returns a fault, and whether writes must resume without a reopening.
fn fault(random: &mut Random) -> (Faults, bool) {
    let (mut faults, kind) = (Faults::default(), random.below(9));
    match kind {
        0 => faults.no_descriptors_from = Some(early(random, 90)),
        1 => faults.error_at = Some(("read", early(random, 90))),
        2 => faults.full_at_write = Some(early(random, 30)),
        3 => faults.room_bytes = Some(random.below(2) * random.below(200_000)),
        4 => faults.error_at_call = Some(early(random, 500)),
        5 => faults.power_off_at_call = Some(early(random, 500)),
        6 => faults.power_off_at_sync = Some(early(random, 50)),
        _ => faults.error_at = Some(("sync", early(random, 50))),
    }
    (faults, kind < 4)
}

/// Runs the program once, and returns the folder for its next run.
fn run(workload: &mut Workload, disk: &FaultyFolder) -> Result<FaultyFolder> {
    let (faults, resumes) = fault(&mut workload.random);
    let is_full = faults.full_at_write.is_some() || faults.room_bytes.is_some();
    disk.set_faults(faults);
    let databases = workload.open(disk)?;
    let found = workload.check(&databases)?;
    if is_full && workload.undecided.is_some() {
        return Ok(disk.kill()); // What it has read cannot be made durable yet.
    }
    (workload.model, workload.undecided) = (found, None);

    let steps = early(&mut workload.random, 40) - 1;
    let outcome = (0..steps).try_for_each(|_| workload.step(&databases));
    if resumes && (outcome.is_ok() || workload.random.chance(70)) {
        disk.set_faults(Faults::default());
        for which in [0, 1] {
            workload.write(&databases, which).expect("writes resume");
        }
    }
    if workload.random.chance(40) {
        drop(databases);
    }
    Ok(disk.kill())
}

fn run_in_sequence(seed: u64) {
    let (mut workload, mut disk) = (Workload::new(seed), FaultyFolder::new(seed));
    for _ in 0..6 {
        disk = run(&mut workload, &disk).unwrap_or_else(|_| disk.kill());
        let after_power_loss = disk.crash_image(workload.random.number());
        workload.assert_intact(&after_power_loss.fork());
        if workload.random.chance(25) {
            disk = after_power_loss;
        }
    }
}

#[test]
fn faults_in_sequence_lose_nothing() {
    with_seeds(6, run_in_sequence);
}

/// A copy-on-write file system can refuse any write, even one that follows the commit point.
#[test]
fn each_write_of_a_commit_may_find_the_disk_full() {
    with_seeds(1, |seed| {
        let (mut workload, mut disk) = (Workload::new(seed), FaultyFolder::new(seed));
        for nth in 1..12 {
            let databases = workload.open(&disk).unwrap();
            disk.set_faults(Faults {
                full_at_write: Some(nth),
                ..Faults::default()
            });
            let _ = (0..nth).try_for_each(|_| workload.write(&databases, 0));
            disk = disk.kill();
            workload.assert_intact(&disk.fork());
        }
    });
}

/// Regression: a database became durable before the name of `_admin`, which a failed first run had left unsynced.
#[test]
fn a_creation_may_be_interrupted_twice() {
    run_in_sequence(7_030_049);
}
