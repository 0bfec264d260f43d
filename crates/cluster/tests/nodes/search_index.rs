//! Tests of each node's full-text index: on followers, after failovers, and after Raft snapshots.

use std::ops::Range;

use bonsaidb_cluster::Mode;
use bonsaidb_core::connection::{ReadLevel, StorageConnection};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use crate::machines::{Machine, configuration, run, wait};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[search(text)]
struct Post {
    text: String,
}

fn with_posts(configuration: StorageConfiguration) -> StorageConfiguration {
    configuration.with_schema::<Post>().unwrap()
}

fn first_machine() -> Machine {
    let machine = Machine::with(with_posts).bootstrap();
    machine
        .storage
        .create_database::<Post>("posts", false)
        .unwrap();
    machine
}

fn restart(machine: &mut Machine) {
    machine
        .start_with(with_posts(configuration(machine.path())))
        .unwrap();
}

fn posts(machine: &Machine) -> Database {
    wait(|| machine.storage.database::<Post>("posts")).with_read_level(ReadLevel::Current)
}

fn write(machine: &Machine, ids: Range<u64>, text: &str) {
    let post = Post {
        text: text.to_owned(),
    };
    let operations = ids
        .map(|id| Operation::overwrite_serialized::<Post, _>(&id, &post).unwrap())
        .collect();
    let transaction = Transaction { operations };
    wait(|| transaction.clone().apply(&posts(machine)));
}

/// Checks the matches, and returns their score.
#[track_caller]
fn expect(machine: &Machine, text: &str, ids: Range<u64>) -> Option<f32> {
    wait(|| Post::get(&0, &posts(machine))); // There is a leader.
    let hits = Post::search(&posts(machine), text)
        .snippets(0)
        .hits()
        .unwrap();
    assert_eq!(
        hits.iter()
            .map(|hit| hit.document.header.id)
            .collect::<Vec<_>>(),
        ids.collect::<Vec<_>>()
    );
    hits.first().map(|hit| hit.score)
}

#[test]
fn all_replicas_give_the_same_results_across_a_snapshot_and_a_failover() {
    let first = first_machine();
    write(&first, 0..600, "old");
    expect(&first, "old", 0..600);
    let mut machines = vec![
        Machine::with(with_posts).join(&first),
        Machine::with(with_posts).join(&first),
        first,
    ];
    machines.iter().for_each(Machine::wait_converged);
    let round = |machines: &[Machine], ids: Range<u64>| {
        write(&machines[0], ids.clone(), "new text");
        let scores = machines
            .iter()
            .map(|one| {
                [
                    expect(one, "new", 0..ids.end),
                    expect(one, "old", ids.end..600),
                ]
            })
            .collect::<Vec<_>>();
        assert!(scores.iter().all(|one| *one == scores[0]), "{scores:?}");
    };
    round(&machines, 0..5);
    round(&machines, 5..6);

    let leads = |machine: &Machine| posts(machine).access().engine.store.takes_writes();
    let mut leader = machines.remove(wait(|| machines.iter().position(leads).ok_or("no leader")));
    leader.kill();
    round(&machines, 6..550);
    restart(&mut leader);
    machines.push(leader);
    round(&machines, 550..551);
    for machine in &machines {
        assert_eq!(machine.storage.verify().unwrap(), []);
    }
}

/// A snapshot replaces the database of a running node, whose index has lost writes in its tables and in memory.
#[test]
fn an_old_leader_forgets_the_words_of_its_lost_writes() {
    let mut old = first_machine();
    run(old.node().set_mode(Mode::Leader)).unwrap();
    let mut new = Machine::with(with_posts).join(&old);
    new.wait_converged();
    write(&old, 0..10, "kept");
    expect(&new, "kept", 0..10);
    old.kill();
    wait(|| run(new.node().force_failover()));
    write(&new, 10..11, "kept");
    new.kill();

    restart(&mut old);
    for id in 0..3 {
        write(&old, id..id + 1, "lost");
        expect(&old, "lost", 0..id + 1);
    }
    restart(&mut new);
    wait(|| {
        (old.status().leader == Some(new.node().id()))
            .then_some(())
            .ok_or("another node leads")
    });
    new.wait_converged();
    expect(&old, "lost", 0..0);
    assert_eq!(expect(&old, "kept", 0..11), expect(&new, "kept", 0..11));
    assert_eq!(old.storage.verify().unwrap(), []);
}
