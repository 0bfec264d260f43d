//! The durability setting of the key-value store: journal each change at once, or flush lazily after a number of
//! changes or a delay.

use std::time::Duration;

use bonsaidb_collections::{IteratorExt, sort_by_key};

/// The policy for flushing the key-value store to disk.
///
/// Changes are visible at once, and no operation waits for a sync. By default, each change is journaled before it is
/// acknowledged, so only a power loss can cost the last ones. [Lazy](Self::lazy) persistence has no journal and is
/// several times faster, but loses unflushed changes unless the storage is closed or dropped.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct KeyValuePersistence(Option<Vec<PersistenceThreshold>>);

/// A number of changes, and the time that must have passed since the last flush.
#[derive(Copy, Clone, Debug)]
#[must_use]
pub struct PersistenceThreshold {
    /// The minimum number of unflushed changes.
    pub number_of_changes: usize,
    /// The minimum time since the last flush.
    pub duration: Duration,
}

impl KeyValuePersistence {
    /// Journals each change, so that it survives a crash of the process, and starts a flush at once.
    pub const fn immediate() -> Self {
        Self(None)
    }

    /// Flushes when one of `rules` holds, when the storage closes, or under memory pressure.
    pub fn lazy<II: IntoIterator<Item = PersistenceThreshold>>(rules: II) -> Self {
        let mut rules = rules.into_iter().collect_vec();
        sort_by_key(&mut rules, |rule| rule.number_of_changes);
        Self(Some(rules))
    }

    /// Returns whether a flush is due.
    pub fn should_commit(
        &self,
        number_of_changes: usize,
        elapsed_since_last_commit: Duration,
    ) -> bool {
        let wait = self.wait_after(number_of_changes);
        wait.is_some_and(|wait| wait <= elapsed_since_last_commit)
    }

    #[doc(hidden)]
    pub const fn is_immediate(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the delay from the last flush to the next, or `None` if no rule applies.
    pub(crate) fn wait_after(&self, number_of_changes: usize) -> Option<Duration> {
        if number_of_changes == 0 {
            return None;
        }
        let Some(rules) = &self.0 else {
            return Some(Duration::ZERO);
        };
        let reached = rules
            .iter()
            .take_while(|rule| rule.number_of_changes <= number_of_changes);
        reached.map(|rule| rule.duration).min()
    }
}

impl PersistenceThreshold {
    /// Returns a threshold of `number_of_changes`, without a delay.
    pub const fn after_changes(number_of_changes: usize) -> Self {
        Self {
            number_of_changes,
            duration: Duration::ZERO,
        }
    }

    /// Sets the minimum time since the last flush.
    pub const fn and_duration(mut self, duration: Duration) -> Self {
        self.duration = duration;
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_holds_decides() {
        let seconds = Duration::from_secs;
        let rule = PersistenceThreshold::after_changes;
        let lazy = KeyValuePersistence::lazy([
            rule(100),
            rule(10).and_duration(seconds(1)),
            rule(1).and_duration(seconds(60)),
        ]);
        for (changes, elapsed, expected) in [
            (0, 1_000, false),
            (1, 59, false),
            (1, 60, true),
            (9, 2, false),
            (10, 0, false),
            (10, 1, true),
            (100, 0, true),
        ] {
            assert_eq!(lazy.should_commit(changes, seconds(elapsed)), expected);
        }
        let immediate = KeyValuePersistence::default();
        assert!(!immediate.should_commit(0, seconds(9)) && immediate.should_commit(1, seconds(0)));
        let never = KeyValuePersistence::lazy([]);
        assert!(!never.should_commit(usize::MAX, seconds(u64::MAX)));
    }
}
