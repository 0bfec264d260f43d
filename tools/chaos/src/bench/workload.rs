//! The workload definitions of the cluster benchmark.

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

    /// Each workload with each of its numbers of clients.
    pub fn rows() -> impl Iterator<Item = (Self, usize)> {
        Self::ALL.into_iter().flat_map(|workload| {
            let clients: &[usize] = match workload {
                Self::Write | Self::WriteAtFollower | Self::WriteInProcess => &[1, 16, 64],
                Self::Read | Self::ReadAtFollower => &[1, 16],
                Self::Spread | Self::SpreadInProcess => &[16],
            };
            clients.iter().map(move |clients| (workload, *clients))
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
