//! Tests of creating and deleting many databases in a cluster.

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::internal::StorageFiles;

use crate::machines::{Note, cluster, note, until};

#[test]
fn one_spelling_of_each_name_wins_and_its_deletion_spares_the_others() {
    let machines = cluster::<3>(Mode::Quorum);
    let create = |at: usize, name: String| match machines[at]
        .storage
        .create_database::<Note>(&name, false)
    {
        Err(Error::DatabaseNameAlreadyTaken(_)) => None,
        created => {
            note(1).push_into(&created.unwrap()).unwrap();
            Some(name)
        }
    };
    let winners = std::thread::scope(|scope| {
        let races = ["", "-1", "1", "x"].map(|end| {
            [(0, "db"), (1, "Db"), (2, "dB")]
                .map(|(at, start)| scope.spawn(move || create(at, format!("{start}{end}"))))
        });
        races.map(|race| {
            race.into_iter()
                .filter_map(|one| one.join().unwrap())
                .collect::<Vec<_>>()
        })
    });
    for (names, left) in winners.iter().zip([4, 3, 2, 1]) {
        assert_eq!(names.len(), 1, "{winners:?}");
        machines[1].storage.delete_database(&names[0]).unwrap();
        for machine in &machines {
            until(|| {
                StorageFiles(&machine.storage)
                    .store()
                    .databases()
                    .unwrap()
                    .len()
                    == left + 1
            });
        }
    }
}
