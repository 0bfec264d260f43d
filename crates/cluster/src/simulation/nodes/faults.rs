//! Random histories of whole nodes: faults and the commands of an operator, which overlap under load.

use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_testkit::disk::Faults;

use super::machine::Machine;
use super::workload::{EVERYWHERE, Ledger, PLACED};
use super::world::World;
use crate::Mode;
use crate::simulation::runtime::{below, chance, number, pick, up_to_ms};

const MACHINES_MAX: usize = 5;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    PowerLoss,
    PowerLossOfAll,
    /// The power fails in the middle of some later use of the disk.
    TornWrite,
    FullDisk,
    Stop,
    Stall,
    Isolate,
    /// Each direction of each link may be cut.
    PartialCut,
    BrokenConnections,
    BadNetwork,
}

const FAULTS: [Fault; 11] = [
    Fault::Kill,
    Fault::PowerLoss,
    Fault::PowerLossOfAll,
    Fault::TornWrite,
    Fault::FullDisk,
    Fault::Stop,
    Fault::Stall,
    Fault::Isolate,
    Fault::PartialCut,
    Fault::BrokenConnections,
    Fault::BadNetwork,
];

#[derive(Clone, Copy, Debug)]
enum Command {
    Move,
    Promote,
    SetMode,
    Join,
    Remove,
    /// Deletes a database without clients, and creates it again.
    Recreate,
}

const COMMANDS: [Command; 7] = [
    Command::Recreate,
    Command::Move,
    Command::Move,
    Command::Promote,
    Command::SetMode,
    Command::Join,
    Command::Remove,
];

impl World {
    /// Starts a cluster of a random size and placement, under load.
    pub fn random() -> Self {
        let mut world = Self::start(pick(&[3, 3, 4]));
        world.place(&world.some_hosts(1 + below(3)));
        world.has_load = true;
        world
    }

    /// Injects faults, each perhaps while a command is under way.
    pub fn disturb(&mut self, faults: usize) {
        let mut may_remove = true;
        for _ in 0..faults {
            if chance(60) {
                self.command(pick(&COMMANDS), &mut may_remove);
            }
            self.inject_random_fault();
        }
    }

    pub fn inject_random_fault(&mut self) {
        self.has_load = chance(85); // Otherwise groups quiesce.
        self.run_for(up_to_ms(if self.has_load {
            pick(&[100, 600])
        } else {
            4_000
        }));
        let leader = self.leader(pick(&[ADMIN_DATABASE_NAME, EVERYWHERE, PLACED]));
        self.inject(
            pick(&FAULTS),
            leader
                .filter(|_| chance(60))
                .unwrap_or_else(|| pick(&self.hosts())),
        );
        self.has_load = true;
        self.run_for(up_to_ms(pick(&[300, 2_000, 5_000])));
        if chance(70) {
            tracing::info!("healing");
            self.heal();
            self.run_for(up_to_ms(2_000));
        }
    }

    /// Begins a forced failover, during which the power of its machine fails.
    pub fn interrupt_failover(&mut self, host: usize) {
        let machine = &self.machines[host];
        let task = machine
            .spawn(|node, _| async move { node.force_failover().await })
            .unwrap();
        self.inject(Fault::TornWrite, host);
        self.run_until("the failover ends", |_| task.is_finished().then_some(()));
        self.restart(host);
    }

    /// Up to `count` random machines that have joined.
    pub fn some_hosts(&self, count: usize) -> Vec<usize> {
        let mut hosts = self.hosts();
        hosts.retain(|host| self.machines[*host].id.is_some());
        hosts.sort_by_cached_key(|_| number());
        hosts.truncate(count);
        hosts
    }

    fn inject(&mut self, fault: Fault, host: usize) {
        tracing::info!(now = ?self.now(), ?fault, host);
        let machine = &mut self.machines[host];
        match fault {
            Fault::Kill => machine.kill(),
            Fault::PowerLoss => machine.power_off(),
            Fault::PowerLossOfAll => {
                self.machines.iter_mut().for_each(Machine::power_off);
                self.heal();
            }
            Fault::TornWrite => machine.set_faults(Faults {
                power_off_at_sync: Some(1 + number() % pick(&[4, 30])),
                ..Faults::default()
            }),
            Fault::FullDisk => machine.set_faults(Faults {
                room_bytes: Some(below(pick(&[1, 3_000, 60_000]))),
                ..Faults::default()
            }),
            Fault::Stop => {
                if let Some(stopped) = machine.spawn(|node, _| async move { node.stop().await }) {
                    self.run_until("a node stops", |_| stopped.is_finished().then_some(()));
                }
                self.machines[host].kill();
            }
            Fault::Stall => machine.stall(Duration::from_millis(500) + up_to_ms(3_000)),
            Fault::Isolate => self.isolate(&[host]),
            Fault::PartialCut => {
                for from in self.hosts() {
                    let cut = self.hosts().into_iter().filter(|_| chance(35));
                    self.network().cuts.extend(cut.map(|to| (from, to)));
                }
            }
            Fault::BrokenConnections => {
                for _ in 0..=below(8) {
                    self.network().reset(host);
                    self.run_for(up_to_ms(300));
                }
            }
            Fault::BadNetwork => {
                let mut network = self.network();
                (network.loss_percent, network.delay_ms_max) = (below(10), pick(&[4, 40, 200]));
            }
        }
    }

    /// Gives a command to a random node, which may refuse it. One node at most is removed, so that three remain.
    fn command(&mut self, command: Command, may_remove: &mut bool) {
        let (host, hosts) = (pick(&self.hosts()), self.some_hosts(MACHINES_MAX));
        tracing::info!(now = ?self.now(), ?command, host, ?hosts);
        let (machine, target) = (&self.machines[host], self.machines[hosts[0]].id.unwrap());
        match command {
            Command::Move => {
                let policy = self.policy(&hosts[..self.replicas_min]);
                machine.spawn(|node, _| async move { node.place(PLACED, policy).await });
            }
            Command::Promote => {
                machine.spawn(|node, _| async move { node.promote(target).await });
            }
            Command::Recreate => {
                machine.spawn(|_, storage| async move {
                    for _ in 0..2 {
                        let _ = storage.delete_database("scratch").await;
                        let _ = storage.create_database::<Ledger>("scratch", true).await;
                    }
                });
            }
            Command::SetMode => {
                let mode = pick(&[Mode::Leader, Mode::Quorum]);
                machine.spawn(|node, _| async move { node.set_mode(mode).await });
            }
            Command::Remove if hosts.len() > 3 && std::mem::take(may_remove) => {
                machine.spawn(|node, _| async move { node.remove(target).await });
            }
            Command::Join | Command::Remove if self.machines.len() < MACHINES_MAX => {
                self.join(host);
            }
            Command::Join | Command::Remove => {}
        }
    }
}
