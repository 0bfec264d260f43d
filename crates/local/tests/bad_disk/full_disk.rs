//! A small disk fills up, again and again. Deleting documents or a database works, and makes room for further writes.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use bonsaidb_testkit::seeds::with_seeds;

use super::workload::{Plant, Workload, check_indexes};

fn set_capacity(disk: &FaultyFolder, bytes: usize) {
    disk.set_faults(Faults {
        capacity_bytes: Some(bytes),
        ..Faults::default()
    });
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
fn fill(workload: &mut Workload, databases: &[Database; 2], bytes: usize) {
    for count in [20, 20, 1, 1] {
        let error = std::iter::repeat_with(|| append(workload, databases, count, bytes))
            .find_map(Result::err);
        assert!(matches!(error, Some(Error::DiskFull(_))), "{error:?}");
    }
}

#[test]
fn deletions_make_room() {
    with_seeds(2, |seed| {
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
            assert!(
                workload.model[0].len() * bytes > capacity / 4,
                "{} documents of {bytes} bytes fill the disk: {:?}",
                workload.model[0].len(),
                disk.files()
                    .into_iter()
                    .map(|name| (disk.content(&name).map(|bytes| bytes.len()), name))
                    .collect::<Vec<_>>()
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
                for ids in ids.chunks([3, 40, 300][workload.random.below(3)]) {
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
    });
}
