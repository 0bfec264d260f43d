//! Scenarios of automatic failover in leader mode, and of the ids that leaders on both sides of a partition assign.

use std::collections::BTreeSet;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::schema::SerializedCollection;

use super::scenarios::{SECOND, scenario};
use super::workload::{Action, EVERYWHERE, Ledger, Outcome, PLACED, Seat, Ticket};
use super::world::World;
use crate::Mode;

const FAILOVER_AFTER: Duration = Duration::from_secs(3);
/// A failover that is due has happened after this time.
const LONG: Duration = Duration::from_secs(9);

/// The ids that leaders have assigned, each with its collection.
type Ids = BTreeSet<(&'static str, u64)>;

impl World {
    fn configure(&mut self, mode: Mode, failover_after: Option<Duration>) {
        let leader = self.leader(ADMIN_DATABASE_NAME).unwrap();
        self.call(leader, |node, _| async move {
            let mut settings = node.last_status().settings;
            settings.failover_after = failover_after;
            node.configure(settings).await.unwrap();
            node.set_mode(mode).await.unwrap();
        });
        self.converge();
        self.history.begin_failover();
    }

    /// Returns the mark of an acknowledged write.
    fn append(&mut self, host: usize, database: &'static str) -> usize {
        match self.request(host, database, Action::Append) {
            Ok(Outcome::Head(Some((mark, _)))) => mark,
            other => panic!("machine {host} takes no write: {other:?}"),
        }
    }

    /// Creates a user and a document.
    fn assign_ids(&mut self, host: usize, database: &'static str, ids: &mut Ids) {
        let name = format!("new-{}", ids.len());
        let assigned = self.call(host, |_, storage| async move {
            let user = storage.create_user(&name).await.unwrap();
            let database = storage.database::<Ledger>(database).await.unwrap();
            let ticket = Ticket.push_into_async(&database).await.unwrap();
            [("users", user), ("tickets", u64::from(ticket.header.id))]
        });
        for id in assigned {
            assert!(ids.insert(id), "13: {id:?} was assigned twice");
            assert!(id.1 < 1 << 53);
        }
    }

    fn await_takeover(&mut self, host: usize, database: &str) {
        self.run_until("the failover", |world| {
            world.machines[host].leads(database).then_some(())
        });
    }

    fn cut(&self, one: usize, other: usize) {
        self.network().cuts.extend([(one, other), (other, one)]);
    }

    fn assert_epoch(&self, epoch: u32) {
        let mut statuses = self
            .machines
            .iter()
            .filter_map(super::machine::Machine::status);
        assert!(
            statuses.all(|status| status.epoch == epoch),
            "{}",
            self.describe()
        );
    }

    fn assert_no_failover(&mut self, host: usize, reason: &str) {
        self.run_for(LONG);
        self.assert_epoch(0);
        let pending = self.machines[host]
            .status()
            .unwrap()
            .pending_failovers()
            .concat();
        assert!(
            pending.contains(reason) && pending.is_empty() == reason.is_empty(),
            "{pending}"
        );
    }
}

#[test]
fn two_nodes_replace_each_other_in_repeated_partitions() {
    scenario(|world, [mut old, mut new]| {
        world.configure(Mode::Leader, Some(FAILOVER_AFTER));
        let mut ids = Ids::new();
        for (epoch, quarantines) in [(1, 1), (2, 1), (3, 2)] {
            let begun = world.now();
            world.isolate(&[old]);
            world.await_takeover(new, EVERYWHERE);
            assert!((begun + FAILOVER_AFTER..begun + LONG).contains(&world.now()));
            for host in [old, new, old] {
                world.assign_ids(host, EVERYWHERE, &mut ids);
            }
            let [lost, kept] = [old, new].map(|host| world.append(host, EVERYWHERE));
            world.converge();
            world.assert_epoch(epoch);
            assert_eq!(world.leader(EVERYWHERE), Some(new));
            let ledger = world.ledger(EVERYWHERE);
            assert!(
                ledger.contains(&kept)
                    && !ledger.contains(&lost)
                    && world.quarantined().contains(&lost)
            );
            let status = world.call(new, |node, _| async move { node.status().await.unwrap() });
            let folders = &status.nodes[&world.machines[old].id.unwrap()].quarantined;
            assert_eq!(folders.len(), quarantines, "{folders:?}");
            (old, new) = (new, old);
        }
    });
}

#[test]
fn the_most_advanced_of_two_replicas_takes_over() {
    scenario(|world, [old, second, third]| {
        world.configure(Mode::Leader, Some(FAILOVER_AFTER));
        let mut replicas = [second, third];
        replicas.sort_by_key(|host| world.machines[*host].id); // The greater id would win a tie.
        let [ahead, behind] = replicas;
        world.cut(old, behind);
        let kept = world.append(old, EVERYWHERE);
        world.assert_no_failover(behind, "still hears the leader");
        world.isolate(&[old]);
        let lost = world.append(old, EVERYWHERE);
        world.await_takeover(ahead, EVERYWHERE);
        world.run_for(2 * SECOND);
        world.converge();
        world.assert_epoch(1);
        assert!(world.ledger(EVERYWHERE).contains(&kept) && world.quarantined().contains(&lost));
    });
}

#[test]
fn a_replica_that_was_cut_off_from_clients_too_costs_no_write() {
    scenario(|world, [leader, replica]| {
        world.configure(Mode::Leader, Some(FAILOVER_AFTER));
        for restarts in [false, true] {
            world.isolate(&[replica]);
            world.await_takeover(replica, EVERYWHERE);
            let kept = world.append(leader, EVERYWHERE);
            if restarts {
                world.restart(replica);
                world.machines[leader].kill();
            }
            world.converge();
            assert_eq!(world.leader(EVERYWHERE), Some(leader));
            assert!(world.ledger(EVERYWHERE).contains(&kept));
        }
    });
}

#[test]
fn a_quorum_and_a_minority_never_fail_over() {
    scenario(|world, [leader, second, _]| {
        world.configure(Mode::Leader, Some(FAILOVER_AFTER));
        world.isolate(&[second]);
        world.assert_no_failover(second, "less than half");
        world.converge();
        world.configure(Mode::Quorum, Some(FAILOVER_AFTER));
        world.isolate(&[leader]);
        world.isolate(&[second]);
        world.assert_no_failover(second, "");
    });
}

#[test]
fn the_default_short_outages_stalls_and_lone_restarts_cause_no_failover() {
    scenario(|world, [leader, replica]| {
        world.isolate(&[leader]);
        world.assert_no_failover(replica, "");
        world.converge();
        world.configure(Mode::Leader, Some(FAILOVER_AFTER));
        for _ in 0..3 {
            world.machines[leader].kill();
            world.run_for(FAILOVER_AFTER);
            world.converge();
        }
        world.machines[replica].stall(2 * FAILOVER_AFTER);
        world.assert_no_failover(replica, "");
        world.machines[leader].power_off();
        world.restart(replica);
        world.assert_no_failover(replica, "since it started");
    });
}

#[test]
fn a_node_without_its_first_copy_does_not_take_over() {
    scenario(|world, [leader]| {
        world.configure(Mode::Leader, Some(FAILOVER_AFTER));
        world.network().latency = SECOND / 20;
        world.join(leader);
        world.run_until("the join", |world| world.machines[1].is_up().then_some(()));
        world.isolate(&[leader]);
        world.network().latency = Duration::ZERO;
        world.assert_no_failover(1, "complete replica");
    });
}

#[test]
fn a_database_in_leader_mode_fails_over_within_a_quorum() {
    scenario(|world, [_, old, new]| {
        world.place(&[old, new]);
        world.replicas_min = 0;
        world.configure(Mode::Quorum, Some(FAILOVER_AFTER));
        let mut ids = Ids::new();
        world.cut(old, new);
        world.assign_ids(old, PLACED, &mut ids);
        let lost = world.append(old, PLACED);
        world.isolate(&[old]);
        world.await_takeover(new, PLACED);
        world.assign_ids(new, PLACED, &mut ids);
        world.converge();
        world.assert_epoch(0);
        assert!(world.quarantined().contains(&lost));
    });
}

#[test]
fn a_placed_database_fails_over_after_the_cluster() {
    scenario(|world, [old, new]| {
        world.place(&[old, new]);
        world.replicas_min = 0;
        world.configure(Mode::Leader, Some(FAILOVER_AFTER));
        world.isolate(&[old]);
        world.await_takeover(new, PLACED);
        let mut ids = Ids::new();
        for host in [old, new] {
            world.assign_ids(host, PLACED, &mut ids);
            world.append(host, PLACED);
        }
    });
}

#[test]
fn concurrent_forced_failovers_assign_distinct_ids_or_none() {
    scenario(|world, hosts @ [old, second, third]| {
        world.configure(Mode::Leader, None);
        for host in [second, third] {
            world.isolate(&[host]);
            world.force_failover(host).unwrap();
        }
        let mut ids = Ids::new();
        for host in hosts {
            world.assign_ids(host, EVERYWHERE, &mut ids);
            world.call(host, |_, storage| async move {
                let database = storage
                    .create_database::<Ledger>("new", false)
                    .await
                    .unwrap();
                match Seat.push_into_async(&database).await {
                    Ok(seat) => assert_eq!((host, seat.header.id), (old, 1)),
                    Err(error) => assert!(
                        host != old && error.error.to_string().contains("seats` assigns no ids")
                    ),
                }
                Seat.insert_into_async(&7, &database).await.unwrap();
            });
        }
    });
}

#[test]
fn no_write_is_lost_without_a_record_under_load() {
    scenario(|world, _: [usize; 3]| {
        world.configure(Mode::Leader, Some(SECOND));
        world.has_load = true;
        world.run_for(SECOND / 2);
        world.isolate(&[world.leader(EVERYWHERE).unwrap()]);
        world.run_until("the failover", |world| {
            (world
                .machines
                .iter()
                .filter(|machine| machine.leads(EVERYWHERE))
                .count()
                == 2)
                .then_some(())
        });
        world.run_for(SECOND / 2);
    });
}
