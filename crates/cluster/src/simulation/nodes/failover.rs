//! Scenarios of whole nodes in which a leader fails, and the time until another one takes writes. A round trip takes up
//! to 40 ms here.

use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_wire::Health;

use super::scenarios::{SECOND, scenario};
use super::workload::{Action, EVERYWHERE, PLACED};
use super::world::World;
use crate::Node;
use crate::simulation::runtime::up_to_ms;

#[derive(Clone, Copy, Debug)]
enum Failure {
    Killed,
    Paused,
    Isolated,
    Deaf,
    Mute,
}

const FAILURES: [Failure; 5] = [
    Failure::Killed,
    Failure::Paused,
    Failure::Isolated,
    Failure::Deaf,
    Failure::Mute,
];

impl World {
    /// Lets the leader of a database fail, and checks the time until a write at `host` succeeds. The first requests
    /// arrive up to a second after the failure, also at the old leader.
    fn fail_over(&mut self, database: &'static str, failure: Failure, host: usize) {
        let (old, begun) = (self.leader(database).unwrap(), self.now());
        let others = self.hosts().into_iter();
        match failure {
            Failure::Killed => self.machines[old].kill(),
            Failure::Paused => self.machines[old].stall(3 * SECOND),
            Failure::Isolated => self.isolate(&[old]),
            Failure::Deaf => self.network().cuts.extend(others.map(|other| (other, old))),
            Failure::Mute => self.network().cuts.extend(others.map(|other| (old, other))),
        }
        self.run_for(up_to_ms(1_000));
        if self.machines[old].is_up() {
            let request = self.history.begin(database, Action::Read);
            self.send(old, &request, <_>::default());
        }
        self.request(host, database, Action::Append).unwrap();
        let time = self.now().saturating_sub(begun);
        assert!(time < 2 * SECOND, "{failure:?}: {time:?}");
        self.converge();
    }
}

#[test]
fn a_quiesced_database_takes_writes_within_two_seconds() {
    scenario(|world, _: [usize; 3]| {
        for failure in FAILURES {
            world.run_for(3 * SECOND + up_to_ms(500));
            let next = (world.leader(EVERYWHERE).unwrap() + 1) % 3;
            world.fail_over(EVERYWHERE, failure, next);
        }
    });
}

#[test]
fn a_node_without_a_replica_finds_the_next_leader_within_two_seconds() {
    scenario(|world, [first, leader, third, outsider]| {
        world.place(&[leader, first, third]);
        for failure in FAILURES {
            world.request(outsider, PLACED, Action::Append).unwrap();
            world.run_for(up_to_ms(5_000));
            world.fail_over(PLACED, failure, outsider);
        }
    });
}

#[test]
fn failover_is_fast_soon_after_a_network_delay_has_ended() {
    scenario(|world, [_, second, _]| {
        world.network().latency = SECOND / 5;
        world.run_for(8 * SECOND);
        world.network().latency = Duration::ZERO;
        world.run_for(4 * SECOND);
        world.fail_over(EVERYWHERE, Failure::Isolated, second);
    });
}

#[test]
fn a_leader_whose_syncs_hang_is_replaced() {
    scenario(|world, [leader, second, third]| {
        world.place(&[leader, second, third]);
        world.machines[leader].hold_syncs(true);
        world.request(second, EVERYWHERE, Action::Append).unwrap();
        world.run_for(9 * SECOND);
        assert_eq!(world.leader(ADMIN_DATABASE_NAME), Some(leader));
        for _ in 0..3 {
            world.run_for(6 * SECOND);
            assert!(!world.machines[leader].leads(ADMIN_DATABASE_NAME));
            assert_ne!(
                world.machines[leader].ask(Node::health),
                Some(Health::Ready)
            );
            for database in [EVERYWHERE, PLACED] {
                world.request(second, database, Action::Append).unwrap();
                assert!(!world.machines[leader].leads(database));
            }
        }
        let problem = world.machines[second].status().unwrap().problem();
        assert!(problem.unwrap().contains("cannot sync"));
        world.machines[leader].hold_syncs(false);
    });
}

#[test]
fn a_write_ends_when_a_quorum_answers_heartbeats_but_does_not_sync() {
    scenario(|world, [leader, second, third]| {
        let hold = |world: &World, is_held| {
            for host in [second, third] {
                world.machines[host].hold_syncs(is_held);
            }
        };
        hold(world, true);
        let request = world.history.begin(EVERYWHERE, Action::Append);
        let write = world.send(leader, &request, <_>::default());
        world.run_for(9 * SECOND);
        assert!(world.machines[leader].leads(EVERYWHERE) && !write.is_finished());
        world.run_for(6 * SECOND);
        assert!(!world.machines[leader].leads(EVERYWHERE));
        assert!(world.wait(write).unwrap_err().is_unavailable());
        hold(world, false);
    });
}
