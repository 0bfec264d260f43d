//! The linearizability check of one object, with Porcupine. A history is linearizable if that of each object is.

use std::time::Duration;

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};

use super::history::{Call, Event, Outcome};

/// The search is exponential in the number of concurrent operations.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(10);

/// The sequential specification.
#[derive(Clone, Debug)]
struct Number;

impl Model for Number {
    type State = u64;
    type Op = (Call, Outcome);
    type Metadata = ();

    fn init() -> u64 {
        0
    }

    fn step(&state: &u64, (call, outcome): &Self::Op) -> (bool, u64) {
        let (succeeds, next) = match *call {
            Call::Read => (true, state),
            Call::CompareAndSet { old, .. } if old != state => (false, state),
            Call::Write(new) | Call::CompareAndSet { new, .. } => (true, new),
            Call::Add(amount) => (true, state + amount),
        };
        let is_legal = match *outcome {
            Outcome::Done => succeeds,
            Outcome::Value(value) => succeeds && value == next,
            Outcome::Conflict(value) => !succeeds && value == state,
            Outcome::Unknown(_) => true,
        };
        (is_legal, next)
    }
}

pub fn check(events: &[&Event]) -> CheckResult {
    let nanoseconds = |time: Duration| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
    // An operation with an unknown outcome that no client observed can be ordered last. Leaving it out halves the search.
    let relevant = events.iter().filter(|event| {
        !event.is_unknown() || events.iter().any(|other| observes(other, event.call))
    });
    let operations = relevant.map(|event| Operation::<Number> {
        client_id: None,
        call_time: nanoseconds(event.begin),
        return_time: if event.is_unknown() {
            i64::MAX
        } else {
            nanoseconds(event.end)
        },
        op: (event.call, event.outcome.clone()),
        metadata: None,
    });
    check_operations_timeout(&operations.collect::<Vec<_>>(), SEARCH_TIME_MAX)
}

/// Whether an event shows that `call` took effect.
fn observes(event: &Event, call: Call) -> bool {
    let shows = |value| match call {
        Call::Read => false,
        Call::Write(new) | Call::CompareAndSet { new, .. } => value == new,
        Call::Add(amount) => value & amount != 0,
    };
    matches!(event.outcome, Outcome::Value(value) | Outcome::Conflict(value) if shows(value))
        || matches!(event.call, Call::CompareAndSet { old, .. } if shows(old))
}

#[cfg(test)]
mod tests {
    use super::Call::{Add, CompareAndSet, Read, Write};
    use super::Outcome::{Conflict, Done, Value};
    use super::*;
    use crate::run::history::{Kind, Object};

    const UNKNOWN: Outcome = Outcome::Unknown(String::new());

    /// Checks operations that begin 10 seconds apart and each take `seconds`.
    fn accepts(seconds: u64, operations: &[(Call, Outcome)]) -> bool {
        let events = operations
            .iter()
            .zip(0..)
            .map(|((call, outcome), number)| Event {
                pinned: None,
                object: Object {
                    kind: Kind::Key,
                    key: 0,
                },
                call: *call,
                outcome: outcome.clone(),
                begin: Duration::from_secs(number * 10),
                end: Duration::from_secs(number * 10 + seconds),
            });
        let events = events.collect::<Vec<_>>();
        check(&events.iter().collect::<Vec<_>>()) == CheckResult::Ok
    }

    #[test]
    fn a_stale_read_is_rejected() {
        let history = [(Write(1), Done), (Write(2), Done), (Read, Value(1))];
        assert!(!accepts(1, &history));
        assert!(accepts(15, &history), "the read overlaps the write");
    }

    #[test]
    fn a_doubled_increment_is_rejected() {
        for outcome in [Value(1), UNKNOWN] {
            assert!(accepts(1, &[(Add(1), outcome.clone()), (Add(4), Value(5))]));
            assert!(!accepts(1, &[(Add(1), outcome), (Add(4), Value(6))]));
        }
    }

    #[test]
    fn a_stale_conflict_is_rejected() {
        let set = CompareAndSet { old: 0, new: 3 };
        let history = |outcome| [(Write(1), Done), (Write(2), Done), (set, outcome)];
        assert!(accepts(1, &history(Conflict(2))));
        assert!(!accepts(1, &history(Conflict(1))));
        assert!(!accepts(1, &history(Done)));
    }

    #[test]
    fn an_indeterminate_write_may_apply_late_but_never_reverts() {
        let history = |a, b| [(Write(1), UNKNOWN), (Read, Value(a)), (Read, Value(b))];
        assert!(accepts(1, &history(0, 0)));
        assert!(accepts(1, &history(0, 1)));
        assert!(!accepts(1, &history(1, 0)));
    }
}
