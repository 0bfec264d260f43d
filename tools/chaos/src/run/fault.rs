//! The kinds of faults, and the record of those that were injected.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use clap::ValueEnum;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Fault {
    /// Partition a minority from the other nodes
    Partition,
    /// Break the link between the leader and one follower
    PartialPartition,
    /// Drop what one node sends to the others, or what it receives from them
    OneWayPartition,
    /// Raise the round trip between all nodes to as much as 400 ms
    Delay,
    /// Delay each packet by a random time
    Jitter,
    /// Delay one direction of one link
    SlowLink,
    /// Delay all links of one node
    SlowNode,
    /// Drop up to a tenth of all packets
    Loss,
    /// Pause the leader until it is replaced, and resume it in isolation
    DeposedLeader,
    /// Pause a minority with SIGSTOP
    Pause,
    /// Pause all followers, so that the lease of the leader lapses
    PauseFollowers,
    /// Kill a minority with SIGKILL
    Kill,
    /// Kill all nodes
    KillAll,
    /// Delay the syncs of some nodes
    SlowDisk,
    /// Block all syncs of one node
    HungDisk,
    /// Move all wall clocks by up to a day, then kill the leader
    Clock,
    /// Transfer the leadership to a follower
    Promote,
    /// Switch to one leader, and back to a quorum
    Mode,
    /// Restart one node after the other with a new release
    Upgrade,
    /// Move the database between nodes twice, and back to all
    Move,
    /// The same, while nodes are killed or paused
    BrokenMove,
}

impl Fault {
    pub fn needs_namespaces(self) -> bool {
        self.is_impairment()
            || matches!(
                self,
                Self::Partition
                    | Self::PartialPartition
                    | Self::OneWayPartition
                    | Self::DeposedLeader
            )
    }

    /// Whether it only slows the network. Such a fault also accompanies others.
    pub fn is_impairment(self) -> bool {
        matches!(
            self,
            Self::Delay | Self::Jitter | Self::SlowLink | Self::SlowNode | Self::Loss
        )
    }

    /// Whether every request of a client with all addresses must succeed during it.
    pub fn is_transparent(self) -> bool {
        self.is_impairment()
            || matches!(
                self,
                Self::Upgrade | Self::Mode | Self::Promote | Self::Move
            )
    }
}

/// The record of faults that the checks need.
#[derive(Default)]
pub struct Timeline {
    pub faults: Vec<(Fault, Range<Duration>)>,
    /// The number of faults that an impairment has accompanied.
    pub combined: usize,
    /// The time from each kill of the leader to the first acknowledged write, without impairments.
    pub failovers: Vec<Duration>,
}

impl Timeline {
    pub fn summarize(&mut self) -> String {
        let mut lines = vec![format!(
            "{} faults, {} of them on an impaired network",
            self.faults.len(),
            self.combined
        )];
        let mut counts = BTreeMap::<_, usize>::new();
        for (fault, _) in &self.faults {
            *counts.entry(fault).or_default() += 1;
        }
        let counts = counts
            .iter()
            .map(|(fault, count)| format!("{fault:?}={count}"));
        lines.push(format!("totals: {}", counts.collect::<Vec<_>>().join(" ")));
        let times = &mut self.failovers;
        times.sort_unstable();
        if let Some(longest) = times.last() {
            let (kills, median) = (times.len(), times[times.len() / 2]);
            lines.push(format!(
                "{kills} failovers: median {median:.2?}, longest {longest:.2?}"
            ));
        }
        lines.join("\n        ")
    }
}
