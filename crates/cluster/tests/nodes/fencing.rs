//! Tests of the fencing of background tasks.

use bonsaidb_cluster::Mode;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use serde::{Deserialize, Serialize};

use crate::machines::{Machine, cluster, note, wait};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "jobs")]
struct Job;

#[track_caller]
fn is_fenced<T: std::fmt::Debug>(result: Result<T, impl std::fmt::Display>) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains("a later leader"), "{error}");
}

#[test]
fn the_task_of_a_former_leader_cannot_write_once_its_successor_has_started() {
    let mut machines = cluster::<3>(Mode::Quorum);
    for machine in &machines {
        machine.storage.register_schema::<Job>().unwrap();
    }
    machines[0]
        .storage
        .create_sharded_database::<Job>("jobs", 2, false)
        .unwrap();
    let leader = |machines: &[Machine]| {
        wait(|| {
            (0..machines.len())
                .find_map(|at| Some((at, machines[at].node().fencing_token()?)))
                .ok_or("no leader")
        })
    };
    let handles = |machine: &Machine, token| {
        [
            machine.notes(),
            machine.storage.database::<Job>("jobs").unwrap(),
        ]
        .map(|database| wait(|| database.clone().fenced(token)))
    };
    let (at, old) = leader(&machines);
    machines.swap(0, at);
    // One of these will forward its writes.
    let stale = [1, 2].map(|at| handles(&machines[at], old));
    note(1).push_into(&stale[0][0]).unwrap();

    machines[0].kill();
    let [notes, jobs] = handles(&machines[1], leader(&machines[1..]).1);
    for [notes, jobs] in stale {
        is_fenced(note(9).push_into(&notes));
        is_fenced(notes.transact(|tx| Ok(note(9).push_into(tx).map(drop)?)));
        is_fenced(jobs.set_key("progress", &9).execute());
        (1..10).for_each(|id| is_fenced(Job.insert_into(&id, &jobs)));
        is_fenced(notes.fenced(old));
    }
    note(2).push_into(&notes).unwrap();
    Job.push_into(&jobs).unwrap();
    machines[2].push([3]);
    machines[1].expect(1..=3);
}
