//! Scenarios of whole nodes on a slow network or with little processor time: leaders stay, leases last, and no request
//! fails.

use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::keyvalue::AsyncKeyValue;

use super::scenarios::{SECOND, scenario};
use super::workload::{Action, EVERYWHERE, Ledger, PLACED};
use super::world::World;
use crate::simulation::runtime::{chance, try_join, up_to_ms};
use crate::{NodeStatus, Settings};

impl World {
    /// A figure of each running node's own status.
    fn reported<T>(&self, figure: fn(&NodeStatus) -> T) -> Vec<T> {
        let all = self
            .machines
            .iter()
            .filter_map(super::machine::Machine::status);
        all.map(|status| figure(&status.nodes[&status.node]))
            .collect()
    }

    fn write_and_read(&mut self, hosts: &[usize]) {
        for &host in hosts {
            self.request(host, EVERYWHERE, Action::Append).unwrap();
            self.request(host, EVERYWHERE, Action::Read).unwrap();
        }
    }
}

fn serve_at_a_distance(
    world: &mut World,
    [leader, second, third]: [usize; 3],
    round_trip: Duration,
) {
    let changes = world.reported(|node| node.leader_changes);
    world.network().latency = round_trip / 2;
    world.write_and_read(&[second, third, leader, second]);
    for _ in 0..20 {
        world.run_for(SECOND / 4);
        assert_eq!(world.reported(|node| node.is_eligible), [true; 3]);
    }
    let measured = world.machines[second].status().unwrap().round_trip();
    assert!(measured.abs_diff(round_trip) < SECOND / 10, "{measured:?}");
    world.join(second);
    world.run_until("the join", |world| world.machines[3].is_up().then_some(()));
    world.converge();
    assert_eq!(world.reported(|node| node.leader_changes)[..3], changes);
    world.machines[leader].power_off();
    world.write_and_read(&[second, third, 3]);
    let status = world.machines[second].status().unwrap();
    assert!(status.nodes[&status.node].leader_changes >= changes[second] + 2);
    world.network().latency = Duration::ZERO;
}

#[test]
fn requests_joins_and_failover_work_at_a_round_trip_of_400_ms() {
    scenario(|world, hosts| serve_at_a_distance(world, hosts, SECOND * 2 / 5));
}

#[test]
fn requests_joins_and_failover_work_at_a_round_trip_of_800_ms() {
    scenario(|world, hosts| serve_at_a_distance(world, hosts, SECOND * 4 / 5));
}

#[test]
fn a_revocation_waits_for_a_long_lease_after_the_network_has_become_fast() {
    scenario(|world, [leader, cut_off, _]| {
        world.network().latency = SECOND / 5;
        world.place(&[cut_off]);
        world.network().latency = Duration::ZERO;
        world.run_for(SECOND);
        world.isolate(&[cut_off]);
        world.run_for(2 * SECOND);
        world.request(cut_off, PLACED, Action::ReadAs(0)).unwrap();
        world.request(leader, PLACED, Action::Revoke(0)).unwrap();
        world
            .request(cut_off, PLACED, Action::ReadAs(0))
            .unwrap_err();
    });
}

#[test]
fn irregular_stalls_cause_no_election_and_fail_no_request() {
    scenario(|world, hosts: [usize; 3]| {
        let (changes, begun) = (world.reported(|node| node.leader_changes), world.now());
        let (mut resumes_at, mut requests) = ([begun; 3], [None, None, None]);
        while world.now() < begun + 40 * SECOND {
            for host in hosts {
                if requests[host].is_none() {
                    let action = if chance(70) {
                        Action::Append
                    } else {
                        Action::Read
                    };
                    let request = world.history.begin(EVERYWHERE, action);
                    requests[host] = Some((world.send(host, &request, <_>::default()), request));
                }
                if let Some(outcome) = requests[host].as_mut().and_then(|(task, _)| try_join(task))
                {
                    world
                        .history
                        .end(requests[host].take().unwrap().1, outcome.unwrap().unwrap());
                }
                if world.now() > resumes_at[host] + SECOND / 20 {
                    let stall = up_to_ms(if world.now() < begun + 4 * SECOND {
                        800
                    } else {
                        1_500
                    });
                    world.machines[host].stall(stall);
                    resumes_at[host] = world.now() + stall;
                }
            }
            world.run_for(SECOND / 50);
        }
        for (task, request) in requests.into_iter().flatten() {
            let outcome = world.wait(task).unwrap();
            world.history.end(request, outcome);
        }
        assert_eq!(world.reported(|node| node.leader_changes), changes);
    });
}

#[test]
fn the_election_timeout_is_checked_and_holds_on_all_nodes() {
    scenario(|world, [leader, second, _]| {
        for (millis, is_valid) in [(6_000, true), (499, false), (60_001, false)] {
            let settings = Settings {
                election_timeout: Duration::from_millis(millis),
                ..Settings::default()
            };
            let result = world.call(
                second,
                |node, _| async move { node.configure(settings).await },
            );
            assert_eq!(result.is_ok(), is_valid, "{result:?}");
            assert_eq!(
                world.reported(|node| node.election_timeout.as_secs()),
                [6; 3]
            );
        }
        world.machines[leader].stall(5 * SECOND);
        world.write_and_read(&[second]);
        world.run_for(5 * SECOND);
        assert_eq!(world.leader(ADMIN_DATABASE_NAME), Some(leader));
    });
}

#[test]
fn an_idle_database_obeys_a_longer_election_timeout() {
    scenario(|world, [leader, second, _]| {
        let settings = Settings {
            election_timeout: 10 * SECOND,
            ..Settings::default()
        };
        world
            .call(
                leader,
                |node, _| async move { node.configure(settings).await },
            )
            .unwrap();
        world.place(&[second, leader, 3 - leader - second]);
        world.run_for(30 * SECOND);
        let changes = world.reported(|node| node.leader_changes);
        world.isolate(&[second]);
        for _ in 0..2 {
            world.run_for(4 * SECOND);
            let request = world.history.begin(PLACED, Action::Read);
            world.send(leader, &request, <_>::default());
        }
        world.converge();
        assert_eq!(world.reported(|node| node.leader_changes), changes);
    });
}

#[test]
fn a_voter_that_is_cut_off_from_a_quiesced_leader_does_not_depose_it() {
    scenario(|world, [voter, leader, third]| {
        world.place(&[leader, voter, third]);
        let changes = world.reported(|node| node.leader_changes);
        world.run_for(4 * SECOND);
        world
            .network()
            .cuts
            .extend([(voter, leader), (leader, voter)]);
        for _ in 0..2 {
            let _ = world.request(voter, PLACED, Action::Read);
            world.run_for(5 * SECOND);
        }
        world.request(third, PLACED, Action::Append).unwrap();
        assert_eq!(world.reported(|node| node.leader_changes), changes);
    });
}

#[test]
fn an_entry_that_takes_longer_than_every_timeout_is_replicated() {
    scenario(|world, [leader, _, _]| {
        let (changes, begun) = (world.reported(|node| node.leader_changes), world.now());
        world.network().time_per_byte = Duration::from_micros(7);
        let written = world.call(leader, |_, storage| async move {
            let database = storage.database::<Ledger>(EVERYWHERE).await?;
            database.set_binary_key("large", &vec![7; 2 << 20]).await
        });
        written.unwrap();
        let time = world.now().saturating_sub(begun);
        assert!((14..20).contains(&time.as_secs()), "{time:?}");
        assert_eq!(world.reported(|node| node.leader_changes), changes);
        world.network().time_per_byte = Duration::ZERO;
    });
}

#[test]
fn the_first_election_of_a_new_database_is_no_problem_of_the_cluster() {
    scenario(|world, hosts: [usize; 3]| {
        for host in hosts {
            let status = world.call(host, |node, storage| async move {
                storage
                    .create_database::<Ledger>(&format!("new-{host}"), false)
                    .await
                    .unwrap();
                node.status().await
            });
            assert_eq!(status.unwrap().problem(), None);
        }
    });
}
