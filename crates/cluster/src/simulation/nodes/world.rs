//! The driver of the simulation of whole nodes: it owns the machines, the network and the clients, and advances time.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::internal::request::RequestContext;
use bonsaidb_local::AsyncStorage;
use tokio::task::JoinHandle;

use super::clients::Client;
use super::history::History;
use super::machine::{Machine, Start};
use super::network::Network;
use super::workload::{Action, DATABASES, Ledger, Outcome, PLACED, end_attempts};
use crate::simulation::runtime::{assert_no_panic, below, try_join, up_to_ms};
use crate::{Mode, Node, PlacementPolicy, lock};

const CLIENTS: u8 = 4;
/// The time after which the attempts of closures end. The timer of their leases does not run in a simulation.
const LEASE_SECS: u64 = 30;
/// The longest time for which one process runs before the next. Its messages leave at the end of that step.
const STEP_MS_MAX: u64 = 20;
/// The timeout for progress in a cluster without faults.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct World {
    pub machines: Vec<Machine>,
    pub clients: Vec<Client>,
    pub history: History,
    /// Whether the clients begin new requests.
    pub has_load: bool,
    /// The fewest replicas that [`PLACED`] may have.
    pub replicas_min: usize,
    /// The machines that had a replica of it when they were last up.
    pub holders: BTreeSet<usize>,
    network: Arc<Mutex<Network>>,
}

impl World {
    /// Forms a cluster by joins, and creates the databases.
    pub fn start(nodes: usize) -> Self {
        let mut world = Self {
            clients: (0..CLIENTS).map(Client::new).collect(),
            ..Self::default()
        };
        world.add_machine(Start::Bootstrap);
        for host in 0..nodes {
            if host > 0 {
                world.join(below(host));
            }
            world.run_until("a node starts", |world| {
                world.machines[host].is_up().then_some(())
            });
        }
        for name in DATABASES {
            world
                .call(below(nodes), |_, storage| async move {
                    storage
                        .create_database::<Ledger>(name, false)
                        .await
                        .map(drop)
                })
                .unwrap();
        }
        world.converge();
        world
    }

    /// Lets a new machine join through `peer`, if that is up.
    pub fn join(&mut self, peer: usize) {
        if let Some(invitation) = self.machines[peer].ask(Node::invite) {
            self.add_machine(Start::Join(peer, invitation.unwrap()));
        }
    }

    fn add_machine(&mut self, start: Start) {
        let mut machine = Machine::new(self.machines.len(), &self.network);
        machine.start(start);
        self.machines.push(machine);
    }

    pub fn network(&self) -> MutexGuard<'_, Network> {
        lock(&self.network)
    }

    pub fn now(&self) -> Duration {
        self.network().now
    }

    /// The machines that are not retired.
    pub fn hosts(&self) -> Vec<usize> {
        (0..self.machines.len())
            .filter(|host| !self.machines[*host].is_retired)
            .collect()
    }

    /// A machine that admits writes to a database.
    pub fn leader(&self, database: &str) -> Option<usize> {
        self.machines
            .iter()
            .position(|machine| machine.leads(database))
    }

    /// Cuts all links between these machines and the others.
    pub fn isolate(&self, hosts: &[usize]) {
        for other in self
            .hosts()
            .into_iter()
            .filter(|other| !hosts.contains(other))
        {
            self.network().cuts.extend(
                hosts
                    .iter()
                    .flat_map(|&host| [(host, other), (other, host)]),
            );
        }
    }

    /// The policy that pins a database to these machines, of which the first leads.
    pub fn policy(&self, hosts: &[usize]) -> PlacementPolicy {
        let mode = if hosts.len() < 3 {
            Mode::Leader
        } else {
            Mode::Quorum
        };
        let nodes = hosts.iter().map(|host| self.machines[*host].id.unwrap());
        PlacementPolicy::default().with_nodes(nodes).with_mode(mode)
    }

    /// Moves [`PLACED`] to these machines. From then on, it must always have that many replicas.
    pub fn place(&mut self, hosts: &[usize]) {
        let policy = self.policy(hosts);
        self.call(hosts[0], |node, _| async move {
            node.place(PLACED, policy).await
        })
        .unwrap();
        self.converge();
        self.replicas_min = hosts.len();
    }

    /// Cuts the power of a machine, and waits until it is up again.
    pub fn restart(&mut self, host: usize) {
        self.machines[host].power_off();
        self.machines[host].start(Start::Open);
        self.run_until("the restart", |world| {
            world.machines[host].is_up().then_some(())
        });
    }

    pub fn force_failover(&mut self, host: usize) -> crate::Result<()> {
        self.call(host, |node, _| async move { node.force_failover().await })
    }

    /// Sends one request to a machine, and records it.
    pub fn request(
        &mut self,
        host: usize,
        database: &'static str,
        action: Action,
    ) -> bonsaidb_core::Result<Outcome> {
        let request = self.history.begin(database, action);
        let outcome = self.call(host, |_, storage| {
            request.clone().execute(storage, RequestContext::default())
        })?;
        self.history.end(request, outcome.clone());
        Ok(outcome)
    }

    /// Runs a task on a machine, to its end.
    pub fn call<F>(
        &mut self,
        host: usize,
        task: impl FnOnce(Arc<Node>, AsyncStorage) -> F,
    ) -> F::Output
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.wait(self.machines[host].spawn(task).expect("the machine is up"))
    }

    pub fn wait<T>(&mut self, mut task: JoinHandle<T>) -> T {
        self.run_until("a task ends", |_| try_join(&mut task))
            .unwrap()
    }

    pub fn run_until<T>(
        &mut self,
        goal: &str,
        mut reached: impl FnMut(&mut Self) -> Option<T>,
    ) -> T {
        let deadline = self.now() + PROGRESS_TIMEOUT;
        loop {
            if let Some(output) = reached(self) {
                return output;
            }
            assert!(
                self.now() < deadline,
                "4: no progress until {goal}\n{}",
                self.describe()
            );
            self.step();
        }
    }

    pub fn run_for(&mut self, time: Duration) {
        let end = self.now() + time;
        while self.now() < end {
            self.step();
        }
    }

    fn step(&mut self) {
        let now = self.now();
        let _span = tracing::info_span!("at", ?now).entered();
        let idle = self
            .network()
            .next_arrival()
            .unwrap_or(Duration::MAX)
            .saturating_sub(now);
        let time = up_to_ms(STEP_MS_MAX)
            .min(idle)
            .max(Duration::from_millis(2));
        for machine in &mut self.machines {
            machine.run_for(time);
        }
        assert_no_panic();
        self.network().advance(time);
        for client in &mut self.clients {
            client.step(now + time, self.has_load, &self.machines, &mut self.history);
        }
        if now.as_millis() / 50 != (now + time).as_millis() / 50 {
            self.count_replicas();
        }
        if now.as_secs() / LEASE_SECS != (now + time).as_secs() / LEASE_SECS {
            for machine in &self.machines {
                drop(machine.spawn(|_, storage| end_attempts(storage)));
            }
        }
    }

    fn count_replicas(&mut self) {
        for (host, machine) in self.machines.iter().enumerate() {
            match machine.replica(PLACED) {
                Ok(Some(_)) => _ = self.holders.insert(host),
                Ok(None) => _ = self.holders.remove(&host),
                Err(_) => {}
            }
        }
        assert!(
            self.holders.len() >= self.replicas_min,
            "10: only the machines {:?} have a replica\n{}",
            self.holders,
            self.describe()
        );
    }

    pub fn describe(&self) -> String {
        let mut lines = Vec::new();
        for host in self.hosts() {
            let Some(status) = self.machines[host].status() else {
                lines.push(format!("  machine {host} is down"));
                continue;
            };
            lines.push(format!(
                "  machine {host} is {:x}, in epoch {}: {:?}",
                status.node,
                status.epoch,
                status.problem()
            ));
            for (name, one) in status
                .nodes
                .get(&status.node)
                .iter()
                .flat_map(|node| &node.replicas)
            {
                lines.push(format!(
                    "    {name}: term {:x}, applied {} of {}, voters {:x?}, lag {:x?}",
                    one.term, one.applied, one.last, one.voter_sets, one.lag
                ));
            }
        }
        lines.join("\n")
    }
}
