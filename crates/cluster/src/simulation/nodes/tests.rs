//! Random histories of whole nodes. All times are simulated.

use super::workload::{Action, DATABASES, EVERYWHERE, Outcome, PLACED};
use super::world::World;
use crate::simulation::runtime::{below, chance, seeded, up_to_ms, with_seeds};

fn run(faults: usize) -> World {
    let mut world = World::random();
    world.disturb(faults);
    world.finish();
    world
}

#[test]
fn requests_are_linearizable_through_all_faults_and_commands() {
    let outcomes = with_seeds(4, |seed| {
        seeded(seed, || {
            run(6)
                .history
                .outcomes()
                .map(|(request, outcome)| (request.action.clone(), outcome.clone()))
                .collect::<Vec<_>>()
        })
    });
    let text = format!("{outcomes:?}");
    let closures = ["AppendInClosure", "ReadInClosure", "ReadSnapshot"];
    for expected in ["Conflict", "Denied", "Revoked"].iter().chain(&closures) {
        assert!(
            outcomes.len() == 1 || text.contains(expected),
            "no request has ended with {expected}"
        );
    }
}

#[test]
#[ignore = "slow: tests the simulator with two long histories"]
fn one_seed_gives_the_same_bytes_at_the_same_times() {
    with_seeds(1, |seed| {
        let [first, second] = [(); 2].map(|()| {
            seeded(seed, || {
                let world = run(6);
                let trace = std::mem::take(&mut world.network().trace);
                (trace, world.history)
            })
        });
        assert!(first.0.len() > 1_000);
        assert_eq!(
            first
                .0
                .iter()
                .zip(&second.0)
                .find(|(one, other)| one != other),
            None
        );
        assert!(first == second);
    });
}

#[test]
fn a_forced_failover_loses_no_write_without_a_record() {
    with_seeds(2, |seed| {
        seeded(seed, || {
            let mut world = run(1);
            let common = DATABASES.map(|database| world.ledger(database));
            // The operator takes all other nodes for lost, or the leader of one database. They may go on.
            let mut lost = world.some_hosts(usize::MAX);
            let promoted = lost.remove(0);
            if let Some(leader) = world
                .leader(PLACED)
                .filter(|leader| *leader != promoted && chance(50))
            {
                lost = vec![leader];
            }
            (world.has_load, world.replicas_min) = (true, 0);
            world.run_for(up_to_ms(500));
            world.isolate(&lost);
            if chance(50) {
                for host in lost {
                    world.machines[host].power_off();
                }
            }
            world.history.begin_failover();
            if chance(40) {
                world.interrupt_failover(promoted);
            }
            match world.force_failover(promoted) {
                Ok(()) | Err(crate::Error::LeaderReachable) => {} // No quorum may be lost.
                Err(error) => panic!("4: the failover has failed: {error}"),
            }
            let Ok(Outcome::Head(Some((written, _)))) =
                world.request(promoted, EVERYWHERE, Action::Append)
            else {
                panic!("4: the promoted node takes no write");
            };
            world.heal();
            for _ in 0..below(3) {
                world.inject_random_fault();
            }
            world.converge();
            world.history.end_failover();
            world.run_for(up_to_ms(1_000));
            world.finish();
            let ledger = world.ledger(EVERYWHERE);
            assert!(
                ledger.contains(&written),
                "11: a write of the new epoch is lost"
            );
            assert!(
                ledger.starts_with(&common[0]) && world.ledger(PLACED).starts_with(&common[1]),
                "11: a replicated write is lost"
            );
        });
    });
}
