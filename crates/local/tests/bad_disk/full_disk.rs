//! A small disk fills up, again and again. Deleting documents or a database works, and makes room for further writes.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use bonsaidb_testkit::seeds::with_seeds;

use super::workload::{Plant, Workload, check_indexes};

pub fn set_capacity(disk: &FaultyFolder, bytes: usize) {
    disk.set_faults(Faults {
        capacity_bytes: Some(bytes),
        ..Faults::default()
    });
}

/// Prints the sizes of the files, for the output of a failure.
fn print_sizes(disk: &FaultyFolder, step: impl std::fmt::Display) {
    let sizes = disk
        .files()
        .into_iter()
        .filter_map(|name| Some((disk.content(&name)?.len() >> 10, name)));
    println!(
        "{step}, KiB: {:?}",
        sizes.filter(|(size, _)| *size > 0).collect::<Vec<_>>()
    );
}

/// Appends documents to the busy database.
fn append(
    workload: &mut Workload,
    databases: &[Database; 2],
    count: u64,
    bytes: usize,
) -> Result<(), Error> {
    let next = workload.model[0]
        .last_key_value()
        .map_or(0, |(id, _)| id + 1);
    workload.fill(databases, 0, next..next + count, bytes)
}

/// Writes until not even one document fits.
pub fn fill(workload: &mut Workload, databases: &[Database; 2], bytes: usize) {
    for count in [20, 20, 1, 1] {
        let error = std::iter::repeat_with(|| append(workload, databases, count, bytes))
            .find_map(Result::err);
        assert!(matches!(error, Some(Error::DiskFull(_))), "{error:?}");
    }
}

fn delete_by_filter(workload: &mut Workload, db: &Database, ids: &[u64]) {
    let tags = ids
        .iter()
        .map(|id| workload.model[0].remove(id).unwrap().tag)
        .collect::<Vec<_>>();
    let deleted = Plant::find(db)
        .filter(|plant| plant.tag.is_in(tags))
        .delete();
    assert_eq!(deleted.expect("a filter can delete"), ids.len() as u64);
}

/// Regression: the snapshot of the filter pinned the pages that a checkpoint freed, so that took the whole reserve.
#[test]
fn scattered_deletions_by_filter_keep_the_reserve() {
    let (mut workload, disk) = (Workload::new(0), FaultyFolder::new(0));
    let databases = workload.open(&disk).unwrap();
    append(&mut workload, &databases, 1_000, 1_000).unwrap();
    check_indexes(&databases[0], &workload.model[0]).unwrap();
    databases[0].compact().unwrap();
    set_capacity(&disk, 3 << 20);
    fill(&mut workload, &databases, 1_000);
    for first in 0..7 {
        print_sizes(
            &disk,
            format_args!("deleting every seventh from {first} on"),
        );
        delete_by_filter(
            &mut workload,
            &databases[0],
            &(first..1_000).step_by(7).collect::<Vec<_>>(),
        );
    }
    append(&mut workload, &databases, 100, 1_000).unwrap();
}

#[test]
fn deletions_make_room() {
    with_seeds(2, fill_and_delete);
}

/// Regression: a checkpoint of inserts took the pages that each small deletion had borrowed, and never completed.
#[test]
fn an_incomplete_checkpoint_leaves_the_reserve_to_deletions() {
    fill_and_delete(10_020_008);
}

/// Regression: a deletion by filter made room under its own snapshot. That needs a race, which one run in five had on a busy machine.
#[test]
fn a_deletion_by_filter_makes_room_only_before_its_snapshot() {
    fill_and_delete(10_021_000);
}

/// Regression: after a restart on a full disk, a checkpoint borrowed half of what was left. One run in three failed.
#[test]
fn a_reopened_reserve_is_kept_for_deletions() {
    fill_and_delete(10_080_003);
}

/// Regression: the WAL accepted a transaction whose checkpoint did not fit, even after half of the documents were deleted.
#[test]
fn a_transaction_needs_room_for_its_checkpoint() {
    fill_and_delete(10_200_011);
}

fn fill_and_delete(seed: u64) {
    let (mut workload, mut disk) = (Workload::new(seed), FaultyFolder::new(seed));
    let capacity = (3 << 20) + workload.random.below(2 << 20);
    let bytes = [1_500, 6_000, 40_000][workload.random.below(3)];
    set_capacity(&disk, capacity);
    let mut databases = workload.open(&disk).unwrap();
    workload.write(&databases, 1).unwrap();
    let archive = databases[0]
        .storage()
        .create_database::<Plant>("archive", false)
        .unwrap();
    Plant::new(&mut workload.random, 800_000)
        .push_into(&archive)
        .unwrap();
    drop(archive);

    let drops_archive_in = workload.random.below(3);
    for round in 0..3 {
        fill(&mut workload, &databases, bytes);
        print_sizes(
            &disk,
            format_args!("{capacity} bytes are full of documents of {bytes}"),
        );
        let archived = if round <= drops_archive_in {
            800_000
        } else {
            0
        };
        assert!(
            archived + workload.model[0].len() * bytes > capacity / 4,
            "the WAL takes the room"
        );
        if workload.random.chance(50) {
            if workload.random.chance(50) {
                databases[0].storage().close().unwrap();
            }
            disk = disk.kill();
            set_capacity(&disk, capacity);
            databases = workload.open(&disk).expect("a full folder opens");
        }
        workload.check(&databases).unwrap();

        if round == drops_archive_in {
            databases[0]
                .storage()
                .delete_database("archive")
                .expect("a database can be deleted");
        } else {
            // The older half, or every other one.
            let (plants, step) = (&workload.model[0], 1 + workload.random.below(2));
            let ids = plants
                .keys()
                .copied()
                .step_by(step)
                .take(plants.len() / 2)
                .collect::<Vec<_>>();
            let has_filter = workload.random.chance(40);
            for ids in ids.chunks([3, 40, 300][workload.random.below(3)]) {
                print_sizes(&disk, format_args!("deleting {}", ids.len()));
                if has_filter {
                    delete_by_filter(&mut workload, &databases[0], ids);
                    continue;
                }

                let changes = ids.iter().map(|id| (*id, None)).collect();
                workload
                    .apply(&databases, 0, changes)
                    .expect("documents can be deleted");
            }
        }

        // The power may fail while the room is being freed.
        let power_off_at_sync = workload
            .random
            .chance(40)
            .then(|| 1 + workload.random.below(30) as u64);
        disk.set_faults(Faults {
            capacity_bytes: Some(capacity),
            power_off_at_sync,
            ..Faults::default()
        });
        let written =
            (0..100_000 / bytes).try_for_each(|_| append(&mut workload, &databases, 1, bytes));
        set_capacity(&disk, capacity);
        if disk.is_off() {
            return workload.assert_intact(&disk.restart(seed));
        }
        written.expect("there is room again");
        check_indexes(&databases[0], &workload.model[0]).expect("the indexes catch up");
    }
    workload.assert_intact(&disk.restart(seed));
}

/// Regression: deletions and their checkpoints used up the reserve, even if they freed nothing.
#[test]
fn a_database_can_be_deleted_after_deletions_that_freed_nothing() {
    let (mut workload, disk) = (Workload::new(0), FaultyFolder::new(0));
    let databases = workload.open(&disk).unwrap();
    append(&mut workload, &databases, 200, 2_000).unwrap();
    databases[0].compact().unwrap();
    let mut delete = |id| workload.apply(&databases, 0, [(id, None)].into());
    delete(0).unwrap();
    // Another program takes all space that is released.
    disk.set_faults(Faults {
        room_bytes: Some(0),
        ..Faults::default()
    });
    (1..4).for_each(|id| drop(delete(id).unwrap_err()));
    let disk = disk.kill();
    set_capacity(&disk, disk.used_bytes());
    let storage = Storage::open(workload.configuration(&disk)).unwrap();
    storage.delete_database("busy").unwrap();
    let quiet = storage.database::<Plant>("quiet").unwrap();
    Plant::new(&mut workload.random, 1_000)
        .push_into(&quiet)
        .unwrap();
}
