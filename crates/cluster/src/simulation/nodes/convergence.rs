//! The end of a simulated history: all faults stop, the cluster must converge, and its data is checked.

use std::collections::BTreeSet;
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_testkit::disk::Faults;

use super::clients::Client;
use super::machine::{Machine, Start};
use super::workload::{Action, DATABASES, read_ledger};
use super::world::World;
use crate::simulation::history::rows;
use crate::simulation::runtime::pick;

const CHECK_INTERVAL: Duration = Duration::from_millis(200);

impl World {
    /// Ends all faults. A stall ends by itself.
    pub fn heal(&mut self) {
        let mut network = self.network();
        network.cuts.clear();
        (network.delay_ms_max, network.loss_percent) = (4, 0);
        drop(network);
        for machine in &mut self.machines {
            machine.folder.set_faults(Faults::default());
            machine.start(Start::Open);
        }
    }

    /// Ends all faults, and waits until all nodes agree that there is no problem.
    pub fn converge(&mut self) {
        self.run_until("the cluster converges", |world| {
            world.heal();
            world.run_for(CHECK_INTERVAL);
            let statuses = world
                .hosts()
                .into_iter()
                .map(|host| world.machines[host].status());
            let statuses = statuses.collect::<Option<Vec<_>>>()?;
            let ids = statuses
                .iter()
                .map(|status| status.node)
                .collect::<BTreeSet<_>>();
            // A failed join may leave a member without a machine, which the operator removes.
            for &id in statuses[0].nodes.keys().filter(|id| !ids.contains(id)) {
                world.machines[pick(&world.hosts())]
                    .spawn(|node, _| async move { node.begin_removal(id).await });
            }
            let first = &statuses[0];
            statuses
                .iter()
                .all(|status| {
                    status.problem().is_none()
                        && (status.epoch, &status.placements) == (first.epoch, &first.placements)
                })
                .then_some(())
        });
    }

    /// Ends all faults and the load, and checks the history and the replicas.
    pub fn finish(&mut self) {
        self.has_load = false;
        self.converge();
        self.run_until("all requests are decided", |world| {
            world.clients.iter().all(Client::is_idle).then_some(())
        });
        for database in DATABASES {
            self.request(pick(&self.hosts()), database, Action::Append)
                .expect("4: a write succeeds");
            let ledger = self.ledger(database);
            self.history.check(database, &ledger, &self.quarantined());
        }
        for database in DATABASES.into_iter().chain([ADMIN_DATABASE_NAME]) {
            let replicas = self.run_until("the replicas have applied the same entries", |world| {
                let replicas = world
                    .machines
                    .iter()
                    .filter_map(|machine| machine.replica(database).ok()?)
                    .collect::<Vec<_>>();
                let last = replicas[0].entries().last();
                replicas
                    .iter()
                    .all(|replica| replica.applied().ok() == Some(last))
                    .then_some(replicas)
            });
            let expected = rows(&replicas[0]);
            assert!(
                replicas.iter().all(|replica| rows(replica) == expected),
                "4: the rows of `{database}` differ"
            );
        }
    }

    pub fn ledger(&mut self, database: &'static str) -> Vec<usize> {
        self.call(pick(&self.hosts()), |_, storage| {
            read_ledger(storage, database)
        })
        .expect("4: a read succeeds")
    }

    /// The marks of the writes that any machine has exported as lost.
    pub fn quarantined(&self) -> BTreeSet<usize> {
        let mut marks = BTreeSet::new();
        for Machine { folder, .. } in &self.machines {
            for path in folder
                .files()
                .iter()
                .filter(|path| path.ends_with("lost-writes.jsonl"))
            {
                let text = String::from_utf8(folder.content(path).unwrap()).unwrap();
                let numbers = text
                    .split("\"mark\":")
                    .skip(1)
                    .filter_map(|rest| rest.split('}').next());
                marks.extend(numbers.map(|number| number.parse::<usize>().unwrap()));
            }
        }
        marks
    }
}
