//! Cluster-wide settings and the maintenance window.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Replicas;
use crate::error::refused;
use crate::timing::ELECTION_TIMEOUT;
use crate::{Error, Result};

const DAY_MINUTES: u64 = 24 * 60;

/// The cluster-wide settings for placing and moving databases, and for detecting failures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[serde(default)]
pub struct Settings {
    /// The replication factor of databases whose [policy](crate::PlacementPolicy) has none, unless their name begins
    /// with `_`. Defaults to all.
    pub replicas: Replicas,
    /// The label that names a node's failure domain. Replicas are spread over its values. Defaults to `zone`.
    pub spread_by: String,
    /// The window for automatic balancing. Defaults to none.
    pub maintenance: Option<Hours>,
    /// After this time, other nodes take over the replicas and the vote of a missing one. Defaults to 15 minutes.
    pub replace_after: Option<Duration>,
    /// The rate limit of each node for snapshots, in each direction. Defaults to 50 MB/s; the minimum is 1 MB/s.
    pub copy_bytes_per_second: u64,
    /// The silence after which a leader is replaced, from 0.5 to 60 seconds. Defaults to 1.2 seconds. Each node adds four
    /// times the round trip that it measures, and lengthens its other timeouts in proportion.
    pub election_timeout: Duration,
    /// Turns on automatic failover in [leader mode](crate::Mode::Leader): after the leader has been missing for this
    /// time, the most advanced reachable node takes over. Defaults to `None`; the minimum is one second.
    ///
    /// **It can lose acknowledged writes**, like a [forced failover](crate::Node::force_failover), whose rules for ids
    /// apply. It also covers each database that has a single voter by its own policy, and never a quorum.
    ///
    /// The time runs while all of this holds. [`Status::pending_failovers`](crate::Status::pending_failovers) names
    /// what does not.
    ///
    /// - At least half of all nodes reach each other, and none of them hears the leader.
    /// - One of them has complete replicas, and has heard the leader since its own start.
    ///
    /// The most advanced node has the longest log of `_admin`, and then the most entries in the other databases.
    ///
    /// A returning leader steps down, with one exception. If it may have writes that its successor lacks, no client has
    /// written to the successor, and no node has followed it, the old leader takes over again.
    pub failover_after: Option<Duration>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            replicas: Replicas::All,
            spread_by: "zone".to_owned(),
            maintenance: None,
            replace_after: Some(Duration::from_secs(15 * 60)),
            copy_bytes_per_second: 50_000_000,
            election_timeout: ELECTION_TIMEOUT,
            failover_after: None,
        }
    }
}

/// A daily time window in UTC. Its text form is `22:00-04:30`; the whole day is `00:00-24:00`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hours {
    from_minute: u64,
    to_minute: u64,
}

impl Hours {
    pub(crate) fn contains(self, unix_seconds: u64) -> bool {
        let minute = unix_seconds / 60 % DAY_MINUTES;
        if self.from_minute < self.to_minute {
            (self.from_minute..self.to_minute).contains(&minute)
        } else {
            !(self.to_minute..self.from_minute).contains(&minute)
        }
    }
}

impl FromStr for Hours {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let minute = |time: &str| {
            let (hour, minute) = time.split_once(':')?;
            let (hour, minute) = (hour.parse::<u8>().ok()?, minute.parse::<u8>().ok()?);
            Some(u64::from(hour) * 60 + u64::from(minute))
                .filter(|sum| minute < 60 && *sum <= DAY_MINUTES)
        };
        let (from, to) = text.split_once('-').unwrap_or_default();
        match (minute(from), minute(to)) {
            (Some(from_minute @ ..DAY_MINUTES), Some(to_minute)) if from_minute != to_minute => {
                Ok(Self {
                    from_minute,
                    to_minute,
                })
            }
            _ => refused("expected two times of day in UTC, as in 22:00-04:30"),
        }
    }
}

impl fmt::Display for Hours {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = |minute: u64| format!("{:02}:{:02}", minute / 60, minute % 60);
        write!(f, "{}-{}", time(self.from_minute), time(self.to_minute))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hours_may_span_midnight() {
        let within = |text: &str| {
            let hours = text.parse::<Hours>().unwrap();
            assert_eq!(hours.to_string(), text);
            (0..24)
                .filter(|hour| hours.contains((48 + hour) * 3_600))
                .collect::<Vec<_>>()
        };
        assert_eq!(within("02:00-04:00"), [2, 3]);
        assert_eq!(within("22:30-01:01"), [0, 1, 23]);
        assert_eq!(within("00:00-24:00").len(), 24);
        for wrong in ["", "2-4", "02:00-02:00", "02:60-04:00", "01:00-24:01"] {
            wrong.parse::<Hours>().unwrap_err();
        }
    }
}
