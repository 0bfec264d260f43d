//! Random fault injection for the Raft simulation tests: crashes, partitions and disk failures, with writes before,
//! during and after each.

use std::time::Duration;

use bonsaidb_testkit::disk::Faults;
use tokio::time::Instant;

use super::cluster::Cluster;
use super::node::Node;
use super::runtime::{below, chance, number, pick, up_to_ms};

#[derive(Clone, Copy, Debug)]
enum Fault {
    Crash,
    CrashAll,
    /// The power fails in the middle of some later use of the disk.
    TornWrite,
    Restart,
    FullDisk,
    /// A voter loses its disk, and a new node takes its place.
    Wipe,
    Isolate,
    /// Each direction of each link may be cut.
    PartialCut,
    /// A cut that outlasts the lease of the leader, and mostly ends before an election.
    Lapse,
    BadNetwork,
    ChangeMembers,
    TransferLeadership,
}

const FAULTS: [Fault; 12] = [
    Fault::Crash,
    Fault::CrashAll,
    Fault::TornWrite,
    Fault::Restart,
    Fault::FullDisk,
    Fault::Wipe,
    Fault::Isolate,
    Fault::PartialCut,
    Fault::Lapse,
    Fault::BadNetwork,
    Fault::ChangeMembers,
    Fault::TransferLeadership,
];

/// Runs and checks a history with the given number of faults. A replayed seed prints a trace.
pub(super) async fn run(faults: usize) -> Cluster {
    let mut cluster = Cluster::start(|_| ()).await;
    cluster.suffer(faults).await;
    cluster
}

impl Cluster {
    /// Injects random faults between writes, and checks all replicas.
    pub async fn suffer(&mut self, faults: usize) {
        let is_replay = std::env::var_os("BONSAIDB_SEED").is_some();
        let begin = Instant::now();
        for _ in 0..faults {
            self.work(&[2, 10]).await;
            let fault = pick(&FAULTS);
            let node = self.leader().filter(|_| chance(60));
            let node = node.unwrap_or_else(|| below(self.nodes.len()));
            if is_replay {
                let (state, id) = (self.describe(), self.nodes[node].id);
                eprintln!("{state}\n{:?}: {fault:?}, node {id}", begin.elapsed());
            }
            if chance(20) {
                self.pass(up_to_ms(5_000)).await; // The group may quiesce.
            }
            self.inject(fault, node).await;
            self.work(&[3, 30, 300, 1_500]).await;
            if chance(50) {
                self.heal().await;
                self.work(&[10, 300]).await;
            }
        }
        self.finish().await;
    }

    /// Writes a few times, with pauses of up to one of these lengths.
    async fn work(&mut self, pauses_ms: &[u64]) {
        for _ in 0..=below(3) {
            self.write(1 + below(5));
            if chance(50) {
                self.maintain().await;
            }
            self.pass(up_to_ms(pick(pauses_ms))).await;
        }
    }

    async fn inject(&mut self, fault: Fault, node: usize) {
        let new_id = self.ids().last().unwrap() + 1;
        match fault {
            // With other voters, the loss of a disk may leave no quorum.
            Fault::Wipe if !self.has_other_members => self.wipe(node).await,
            Fault::Crash | Fault::Wipe => self.crash(node).await,
            Fault::CrashAll => {
                self.nodes
                    .iter()
                    .filter(|node| node.up.is_some())
                    .for_each(|node| node.folder.power_off());
                self.heal().await;
            }
            Fault::TornWrite => self.nodes[node].set_faults(Faults {
                power_off_at_call: Some(1 + number() % pick(&[6, 60])),
                ..Faults::default()
            }),
            Fault::Restart => {
                self.nodes[node].stop(&mut self.history).await;
                self.nodes[node].start(&self.network).await;
            }
            Fault::FullDisk => self.nodes[node].set_faults(Faults {
                room_bytes: Some(below(pick(&[1, 3_000, 60_000]))),
                ..Faults::default()
            }),
            Fault::Isolate => self.isolate(node),
            Fault::PartialCut => {
                for from in self.ids() {
                    let partitions = self.ids().into_iter().filter(|_| chance(35));
                    self.network
                        .links()
                        .partitions
                        .extend(partitions.map(|to| (from, to)));
                }
            }
            Fault::Lapse => {
                self.isolate(self.leader().unwrap_or(node));
                self.pass(Duration::from_millis(550) + up_to_ms(150)).await;
                self.network.heal();
                self.load(3, 1).await;
            }
            Fault::BadNetwork => {
                let mut links = self.network.links();
                links.loss_percent = below(20);
                links.delay_ms_max = pick(&[2, 30, 120]);
            }
            Fault::ChangeMembers => {
                if self.nodes.len() < 5 && chance(40) {
                    let mut added = Node::empty(new_id);
                    added.start(&self.network).await;
                    self.nodes.push(added);
                    self.has_other_members = true;
                }
                let mut voters = self.ids();
                voters.retain(|id| *id == self.nodes[node].id || chance(60));
                self.change_members(voters);
            }
            Fault::TransferLeadership => {
                if let Some(leader) = self.leader()
                    && let Some(up) = &mut self.nodes[leader].up
                {
                    up.has_transferred_leadership = true;
                    let group = up.groups[0].clone();
                    let to = pick(&Vec::from_iter(group.members().1));
                    tokio::spawn(async move { group.transfer_leadership(to).await });
                }
            }
        }
    }
}
