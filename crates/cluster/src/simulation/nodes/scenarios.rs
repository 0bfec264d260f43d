//! Scenarios of whole nodes, each for one guarantee that random faults seldom put to the test.

use std::time::Duration;

use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, User};
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::internal::request::RequestContext;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::internal::LocalService;

use super::workload::{Action, EVERYWHERE, Outcome, PLACED, Request, USERS};
use super::world::World;
use crate::node_file::NodeFile;
use crate::simulation::runtime::{seeded, with_seeds};

pub(super) const SECOND: Duration = Duration::from_secs(1);

/// Runs a scenario with `N` machines, of which the first leads, and checks its history.
pub(super) fn scenario<const N: usize>(run: fn(&mut World, [usize; N])) {
    with_seeds(1, |seed| {
        seeded(seed, || {
            let mut world = World::start(N);
            let leader = world.leader(ADMIN_DATABASE_NAME).unwrap();
            world.request(leader, EVERYWHERE, Action::Append).unwrap();
            run(
                &mut world,
                std::array::from_fn(|offset| (leader + offset) % N),
            );
            world.finish();
        });
    });
}

/// Returns the context of an attempt with a fixed token.
fn attempt(is_retry: bool) -> RequestContext {
    let token = Some(WriteToken {
        client: [0xff; 16],
        slot: 0,
        number: 1,
    });
    RequestContext {
        token,
        is_retry,
        ..RequestContext::default()
    }
}

impl World {
    pub(super) fn send(
        &self,
        host: usize,
        request: &Request,
        context: RequestContext,
    ) -> tokio::task::JoinHandle<bonsaidb_core::Result<Outcome>> {
        self.machines[host]
            .spawn(|_, storage| request.clone().execute(storage, context))
            .unwrap()
    }

    /// Leaves `old` as a leader of [`PLACED`] that has its lease, but knows neither of its successor nor of the last write.
    fn depose(&mut self, [old, second, third]: [usize; 3]) {
        self.place(&[old, second, third]);
        self.request(old, PLACED, Action::Append).unwrap();
        self.run_for(3 * SECOND); // A quiesced leader does not miss its quorum.
        self.network()
            .cuts
            .extend([(old, second), (second, old), (old, third), (third, old)]);
        self.run_until("another node leads", |world| {
            world.request(second, PLACED, Action::Append).ok()
        });
        assert!(self.machines[old].leads(PLACED));
    }
}

#[test]
fn a_revocation_holds_on_a_partitioned_node() {
    scenario(|world, [leader, cut_off, _]| {
        world.place(&[cut_off]);
        world.isolate(&[cut_off]);
        assert_eq!(
            world.request(cut_off, PLACED, Action::ReadAs(0)).unwrap(),
            Outcome::Head(None)
        );
        world.request(leader, PLACED, Action::Revoke(0)).unwrap();
        world
            .request(cut_off, PLACED, Action::ReadAs(0))
            .unwrap_err();
        world.converge();
        assert_eq!(
            world.request(cut_off, PLACED, Action::ReadAs(0)).unwrap(),
            Outcome::Denied
        );
    });
}

#[test]
fn a_repeated_revocation_waits_for_leases_like_the_first() {
    scenario(|world, [leader, cut_off, other]| {
        world.place(&[cut_off]);
        world.isolate(&[cut_off]);
        let first = world.history.begin(PLACED, Action::Revoke(0));
        let _unanswered = world.send(leader, &first, RequestContext::default());
        world.run_for(SECOND / 5);
        world.request(other, PLACED, Action::Revoke(0)).unwrap();
        world
            .request(cut_off, PLACED, Action::ReadAs(0))
            .unwrap_err();
    });
}

#[test]
fn a_new_leader_waits_for_the_leases_of_its_predecessor() {
    scenario(|world, [old, new, _, cut_off]| {
        world.place(&[cut_off]);
        world
            .network()
            .cuts
            .extend([(new, cut_off), (cut_off, new)]);
        let id = world.machines[new].id.unwrap();
        world.machines[old].spawn(|node, _| async move { node.promote(id).await });
        world.run_until("the switchover", |world| {
            (world.leader(ADMIN_DATABASE_NAME) == Some(new)).then_some(())
        });
        world.request(new, PLACED, Action::Revoke(0)).unwrap();
        world
            .request(cut_off, PLACED, Action::ReadAs(0))
            .unwrap_err();
    });
}

#[test]
fn a_forwarded_write_whose_response_is_lost_is_applied_once() {
    scenario(|world, [leader, follower, _]| {
        world.request(follower, EVERYWHERE, Action::Append).unwrap();
        world.network().cuts.insert((leader, follower));
        let request = world.history.begin(EVERYWHERE, Action::Append);
        let forwarded = world.send(follower, &request, RequestContext::default());
        world.run_for(SECOND / 3);
        let committed = world.request(leader, EVERYWHERE, Action::Read).unwrap();
        world.machines[leader].power_off();
        assert_eq!(
            world.wait(forwarded).unwrap(),
            committed,
            "7: the retry has another result"
        );
    });
}

#[test]
fn a_late_first_attempt_gets_the_result_of_its_retry() {
    scenario(|world, [_, slow, other]| {
        let request = world.history.begin(EVERYWHERE, Action::Append);
        world.machines[slow].stall(SECOND);
        let first = world.send(slow, &request, attempt(false));
        let retried = world
            .wait(world.send(other, &request, attempt(true)))
            .unwrap();
        assert_eq!(
            world.wait(first).unwrap(),
            retried,
            "7: the attempts have different results"
        );
    });
}

#[test]
fn a_deposed_leader_serves_no_read() {
    scenario(|world, [_, old, second, third]| {
        world.depose([old, second, third]);
        let _ = world.request(old, PLACED, Action::Read);
    });
}

#[test]
fn a_deposed_leader_reports_no_conflict() {
    scenario(|world, [_, old, second, third]| {
        world.depose([old, second, third]);
        let _ = world.request(
            old,
            PLACED,
            Action::AppendTo(world.history.heads[PLACED].clone()),
        );
    });
}

#[test]
fn a_move_keeps_the_old_replica_until_the_new_one_is_complete() {
    scenario(|world, [old, leader, new]| {
        world.place(&[leader, old]);
        world.network().cuts.insert((leader, new));
        let policy = world.policy(&[leader, new]);
        world
            .call(
                old,
                |node, _| async move { node.place(PLACED, policy).await },
            )
            .unwrap();
        world.run_for(3 * SECOND);
        world.converge();
        assert_eq!(world.holders, [leader, new].into());
    });
}

/// Regression: a leader without a vote did not count itself as caught up, and so never took the next step.
#[test]
fn a_change_of_voters_ends_under_a_leader_that_it_demotes() {
    scenario(|world, [admin, old, second, third]| {
        world.place(&[old, second, third]);
        world.request(old, PLACED, Action::Append).unwrap();
        let policy = world
            .policy(&[old, second, third])
            .with_mode(crate::Mode::Leader);
        world.machines[admin].spawn(|node, _| async move { node.place(PLACED, policy).await });
        world.run_until("the joint configuration", |world| {
            let mut statuses = [second, third]
                .into_iter()
                .filter_map(|host| world.machines[host].status());
            statuses.find(|status| {
                status
                    .replica(status.node, PLACED)
                    .unwrap()
                    .voter_sets
                    .len()
                    == 2
            })
        });
        world.machines[old].power_off();
        world.has_load = true; // The others campaign, and need its vote.
        world.run_for(2 * SECOND);
    });
}

#[test]
fn a_lost_machine_is_replaced_under_load() {
    scenario(|world, [lost, second, third]| {
        world.place(&[lost, second, third]);
        world.has_load = true;
        world.machines[lost].retire();
        world.join(second);
        world.converge();
        assert!(world.holders.contains(&3));
    });
}

/// Regression: the export of lost writes began after the promoted node's last transaction, whose id the quorum had reused.
#[test]
fn an_uncommitted_write_of_the_promoted_node_hides_no_lost_write() {
    scenario(|world, [old, other, _]| {
        let replica = world.machines[old].replica(EVERYWHERE).unwrap().unwrap();
        let committed = replica.snapshot().unwrap().state().sequence.as_u64();
        world.isolate(&[old]);
        world.history.begin_failover();
        world.request(old, EVERYWHERE, Action::Append).unwrap_err();
        world.request(other, EVERYWHERE, Action::Append).unwrap();
        world.force_failover(old).unwrap();
        // The quorum's ids begin at its clock, so they are lower than the uncommitted one only if that clock is far behind.
        let file = world.call(old, |_, storage| async move {
            NodeFile::read(&storage.into_blocking())
        });
        let forks = file.unwrap().unwrap().state.lineage.0.pop().unwrap().forks;
        assert!(
            forks.values().any(|fork| fork.transaction == committed),
            "11: the export does not begin after the last commit"
        );
    });
}

/// Regression: its next read failed with "the storage is closed".
#[test]
fn an_administrative_request_continues_after_its_replica_is_replaced() {
    scenario(|world, [old, new]| {
        let internal = world.call(old, |_, storage| async move {
            let admin = LocalService::from(&storage.admin().await.into_blocking());
            admin.current().await.unwrap().to_async()
        });
        world.isolate(&[old]);
        world.history.begin_failover();
        world.request(old, EVERYWHERE, Action::Append).unwrap();
        world.force_failover(new).unwrap();
        world.converge();
        let users = world.call(old, |_, _| async move {
            let users = User::all_async(&internal).query().await?;
            User::get_async(&users[0].header.id, &internal)
                .await?
                .unwrap();
            User::all_async(&internal).count().await
        });
        assert_eq!(users.unwrap(), USERS as u64);
    });
}

/// Both epochs use the same terms, so only the mesh keeps their logs apart.
#[test]
fn of_two_concurrent_failovers_one_is_fenced_and_quarantined() {
    scenario(|world, [old, one, other]| {
        world.run_for(SECOND); // All nodes learn that the first write is committed.

        world.machines[old].power_off();
        world.isolate(&[one]);
        world.history.begin_failover();
        for host in [one, other] {
            world.force_failover(host).unwrap();
            world.request(host, EVERYWHERE, Action::Append).unwrap();
        }
        // A restart gives the lower epoch the higher term.
        let loser = std::cmp::min_by_key(one, other, |host| world.machines[*host].id);
        world.restart(loser);
        world.request(loser, EVERYWHERE, Action::Read).unwrap();
        world.converge();
        world.history.end_failover();
        assert_eq!(
            (world.ledger(EVERYWHERE).len(), world.quarantined().len()),
            (2, 1),
            "11: the epochs have mixed"
        );
    });
}

#[test]
fn openraft_1511_a_restarted_leader_serves_no_old_state() {
    scenario(|world, [_, only, _]| {
        world.place(&[only]);
        for database in [PLACED, EVERYWHERE] {
            let leader = world.leader(database).unwrap();
            world.request(leader, database, Action::Append).unwrap();
            world.restart(leader);
            world.request(leader, database, Action::Read).unwrap();
        }
    });
}

/// A transfer ends the leader's lease early, but the leader went on to serve reads by it.
#[test]
fn openraft_1747_a_leader_serves_no_stale_read_during_its_transfer() {
    scenario(|world, [admin, old, new, third]| {
        world.place(&[old, new, third]);
        world.request(old, PLACED, Action::Append).unwrap();
        world.request(old, PLACED, Action::Read).unwrap();
        let (begin, policy) = (world.now(), world.policy(&[new, old, third]));
        world.network().cuts.extend([(new, old), (third, old)]); // It never hears of the outcome.
        world.machines[admin].spawn(|node, _| async move { node.place(PLACED, policy).await });
        world.run_until("the transfer", |world| {
            world.machines[new].leads(PLACED).then_some(())
        });
        assert!(world.now() < begin + SECOND, "it was an election");
        world.request(new, PLACED, Action::Append).unwrap();
        let _ = world.request(old, PLACED, Action::Read);
    });
}

/// After a cluster was created again, a node took a snapshot with a higher term and a lower index than its committed log.
/// It panicked when it next replicated to a learner.
#[test]
fn openraft_1892_a_longer_log_of_an_earlier_epoch_is_not_merged_with_a_snapshot() {
    scenario(|world, [old, new]| {
        world.request(new, EVERYWHERE, Action::Read).unwrap();
        world.isolate(&[old]);
        world.history.begin_failover();
        for _ in 0..20 {
            world.request(old, EVERYWHERE, Action::Append).unwrap();
        }
        world.force_failover(new).unwrap();
        world.converge();
        world.history.end_failover();
        assert_eq!(
            world.quarantined().len(),
            20,
            "11: writes are lost without a record"
        );
        world
            .call(old, |node, _| async move { node.promote(node.id()).await })
            .unwrap();
        world.join(old);
    });
}
