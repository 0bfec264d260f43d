//! The log lines and the counter of leader changes. The loss of a node changes many leaders at once, so lines beyond a
//! rate limit have the level `debug`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use tokio::time::Instant;

use crate::{NodeId, lock};

const LINES_MAX: usize = 20;
const PERIOD: Duration = Duration::from_secs(10);

/// The leader changes of all groups of a node.
#[derive(Default)]
pub(crate) struct LeaderChanges {
    count: AtomicU64,
    /// The start of the current period, and the number of lines in it.
    lines: Mutex<Option<(Instant, usize)>>,
}

impl LeaderChanges {
    /// The number of elections that have replaced a known leader, also with itself.
    pub fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    fn admits_line(&self, database: &str) -> bool {
        if database == ADMIN_DATABASE_NAME {
            return true;
        }
        let mut period = lock(&self.lines);
        period.take_if(|(begun, _)| begun.elapsed() > PERIOD);
        let (_, lines) = period.get_or_insert_with(|| (Instant::now(), 0));
        *lines += 1;
        if *lines == LINES_MAX + 1 {
            tracing::info!("more leaders change: see `cluster status`, or the log level `debug`");
        }
        *lines <= LINES_MAX
    }
}

/// The reason that a leader is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Loss {
    #[error("its heartbeats do not arrive within the election timeout of {0:.1?}")]
    Silent(Duration),
    #[error("its node refuses connections")]
    Refused,
    #[error("no quorum responds to it within the election timeout of {0:.1?}")]
    NoQuorum(Duration),
    #[error("it or its quorum does not sync the log: see the disks")]
    NoProgress,
    #[error("it transfers its leadership")]
    Transfer,
    #[error("a new term has begun: see the logs of the old and the new leader")]
    NewTerm,
}

/// The leader of one group, as it was last logged.
pub(super) struct LeaderLog {
    changes: Arc<LeaderChanges>,
    database: String,
    /// A term and its leader.
    known: Option<(u64, NodeId)>,
    is_lost: bool,
}

impl LeaderLog {
    pub fn new(changes: &Arc<LeaderChanges>, database: &str) -> Self {
        Self {
            changes: Arc::clone(changes),
            database: database.to_owned(),
            known: None,
            is_lost: false,
        }
    }

    /// Logs what has changed. `is_live` says that the leader was heard with a quorum.
    pub fn observe(
        &mut self,
        term: u64,
        leader: Option<NodeId>,
        is_live: bool,
        loss: Option<Loss>,
    ) {
        if let Some((known_term, _)) = self.known
            && let Some(loss) = (term > known_term).then_some(Loss::NewTerm).or(loss)
            && !std::mem::replace(&mut self.is_lost, true)
        {
            self.write("leader lost", Some(loss));
        }
        let Some(leader) = leader else {
            return;
        };
        let former = self.known.replace((term, leader));
        if former != self.known {
            self.changes
                .count
                .fetch_add(former.is_some().into(), Ordering::Relaxed);
            self.is_lost = false;
            self.write("leader elected", None);
        } else if is_live && loss.is_none() && std::mem::take(&mut self.is_lost) {
            self.write("leader is back", None);
        }
    }

    fn write(&self, message: &str, loss: Option<Loss>) {
        let (term, node) = self.known.unwrap_or_default();
        let (node, reason) = (format!("{node:016x}"), loss.map(|loss| loss.to_string()));
        if !self.changes.admits_line(&self.database) {
            tracing::debug!(
                db.namespace = self.database,
                node,
                term,
                reason,
                "{message}"
            );
        } else if matches!(loss, None | Some(Loss::Transfer | Loss::NewTerm)) {
            tracing::info!(
                db.namespace = self.database,
                node,
                term,
                reason,
                "{message}"
            );
        } else {
            tracing::warn!(
                db.namespace = self.database,
                node,
                term,
                reason,
                "{message}"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_change_makes_one_line_and_lines_are_limited() {
        let changes = Arc::default();
        let mut log = LeaderLog::new(&changes, "notes");
        for (term, leader, loss, expected) in [
            (1, Some(7), None, (1, 0)),
            (1, Some(7), Some(Loss::NoProgress), (2, 0)),
            (1, Some(7), None, (3, 0)),
            (2, None, None, (4, 0)),
            (3, Some(8), None, (5, 1)),
        ] {
            log.observe(term, leader, true, loss);
            log.observe(term, leader, true, loss);
            assert_eq!((lock(&changes.lines).unwrap().1, changes.count()), expected);
        }
        let admitted = (0..1_000).filter(|_| changes.admits_line("notes"));
        assert_eq!(admitted.count(), LINES_MAX - 5);
        assert!(changes.admits_line(ADMIN_DATABASE_NAME));
        tokio::time::sleep(PERIOD * 2).await;
        assert!(changes.admits_line("notes"));
    }
}
