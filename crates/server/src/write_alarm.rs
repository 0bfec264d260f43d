//! Edge-triggered logging of write failures, such as a full disk: one message when the databases become unwritable, and
//! one when they recover.

use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_local::AsyncStorage;
use bonsaidb_local::statistics::Writing;

use crate::metrics::Outcome;

/// Whether the alarm is raised.
#[derive(Debug, Default)]
pub struct WriteAlarm(AtomicBool);

impl WriteAlarm {
    /// Updates the alarm. Returns a new problem, `Ok` on recovery, or `None` without a change.
    fn transition(&self, writing: Writing) -> Option<Result<(), &'static str>> {
        let problem = match writing {
            Writing::DiskFull => Some("the disk is full"),
            Writing::Failed => Some("the WAL could not be written: restart the server"),
            _ => None,
        };
        let was_raised = self.0.swap(problem.is_some(), Ordering::Relaxed);
        match problem {
            Some(problem) => (!was_raised).then_some(Err(problem)),
            None => was_raised.then_some(Ok(())),
        }
    }

    /// Checks the storage after a failed request, or while the alarm is raised, and logs a change.
    pub async fn observe(&self, storage: &AsyncStorage, outcome: Outcome) {
        if outcome == Outcome::Failed || self.0.load(Ordering::Relaxed) {
            let health = Box::pin(storage.health()).await;
            match self.transition(health.map_or(Writing::Possible, |health| health.writing)) {
                Some(Err(problem)) => tracing::error!("nothing can be written: {problem}"),
                Some(Ok(())) => tracing::info!("the storage is writable again"),
                None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_and_its_recovery_are_each_logged_once() {
        let alarm = WriteAlarm::default();
        assert_eq!(alarm.transition(Writing::Possible), None);
        assert!(alarm.transition(Writing::DiskFull).unwrap().is_err());
        assert_eq!(alarm.transition(Writing::DiskFull), None);
        assert_eq!(alarm.transition(Writing::Possible), Some(Ok(())));
        assert_eq!(alarm.transition(Writing::Possible), None);
    }
}
