//! The workload definitions of the cluster benchmark.

use super::deployment::System;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, clap::ValueEnum)]
pub enum Workload {
    Write,
    WriteAtFollower,
    WriteInProcess,
    Read,
    ReadAtFollower,
    Spread,
    SpreadInProcess,
}

impl Workload {
    /// Those with ten databases come last, so that their heartbeats do not slow the others.
    const ALL: [Self; 7] = [
        Self::Write,
        Self::WriteAtFollower,
        Self::WriteInProcess,
        Self::Read,
        Self::ReadAtFollower,
        Self::Spread,
        Self::SpreadInProcess,
    ];

    /// Each workload with each of these numbers of clients, or by default with its own.
    pub fn rows(clients: &[u16]) -> impl Iterator<Item = (Self, usize)> {
        Self::ALL.into_iter().flat_map(move |workload| {
            let clients: &[u16] = match clients {
                [] if workload.databases() == 1 => &[1, 16, 64],
                [] => &[16],
                chosen => chosen,
            };
            clients
                .iter()
                .map(move |clients| (workload, usize::from(*clients)))
        })
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Write => "commits at the leader",
            Self::WriteAtFollower => "commits at a follower",
            Self::WriteInProcess => "commits in the process",
            Self::Read => "reads at the leader",
            Self::ReadAtFollower => "reads at a follower",
            Self::Spread => "commits at the leader, 10 databases",
            Self::SpreadInProcess => "commits in the process, 10 databases",
        }
    }

    pub fn databases(self) -> usize {
        match self {
            Self::Spread | Self::SpreadInProcess => 10,
            _ => 1,
        }
    }

    pub fn runs_on(self, system: System) -> bool {
        match system {
            System::Single => !self.is_at_follower(),
            System::Etcd => !self.is_in_process() && self.databases() == 1,
            System::Quorum | System::Leader => true,
        }
    }

    pub fn is_reading(self) -> bool {
        matches!(self, Self::Read | Self::ReadAtFollower)
    }

    pub fn is_at_follower(self) -> bool {
        matches!(self, Self::WriteAtFollower | Self::ReadAtFollower)
    }

    pub fn is_in_process(self) -> bool {
        matches!(self, Self::WriteInProcess | Self::SpreadInProcess)
    }
}
