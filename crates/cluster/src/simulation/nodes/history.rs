//! The history of all requests of simulated clients, and its checker. The final ledger gives the order of the writes,
//! so linearizability is checked in one pass, without a search.

use std::collections::{BTreeMap, BTreeSet};

use super::workload::{Action, Outcome, Request, Version};

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct History {
    /// The beginning of each request, and its end with the outcome, in real-time order. Undecided requests have no end.
    events: Vec<(Request, Option<Outcome>)>,
    /// The events before this one overlap a forced failover, which may have undone them.
    linearizable_from: usize,
    /// The newest head of each database that a client has seen.
    pub heads: BTreeMap<&'static str, Version>,
    /// For each user whose revocation was acknowledged, the first mark after that.
    pub revoked: BTreeMap<usize, usize>,
}

impl History {
    pub fn begin(&mut self, database: &'static str, action: Action) -> Request {
        let request = Request {
            mark: self.events.len(),
            database,
            action,
        };
        self.events.push((request.clone(), None));
        request
    }

    pub fn end(&mut self, request: Request, outcome: Outcome) {
        match (&request.action, &outcome) {
            _ if request.mark < self.linearizable_from => {}
            (Action::Revoke(user), Outcome::Revoked) => {
                self.revoked.entry(*user).or_insert(self.events.len());
            }
            (Action::ReadAs(user), Outcome::Head(_)) => {
                let is_allowed = self
                    .revoked
                    .get(user)
                    .is_none_or(|since| request.mark < *since);
                assert!(
                    is_allowed,
                    "9: {request:?} has succeeded after the revocation"
                );
            }
            (_, Outcome::Head(Some(head))) => {
                let newest = self.heads.entry(request.database).or_insert(head.clone());
                if head.1.revision.id > newest.1.revision.id {
                    newest.clone_from(head);
                }
            }
            (
                Action::Read | Action::Query | Action::ReadInClosure(_) | Action::ReadSnapshot(_),
                Outcome::Head(None),
            )
            | (Action::AppendTo(_), Outcome::Conflict)
            | (Action::ReadAs(_), Outcome::Denied) => {}
            _ => panic!("8: {request:?} has the outcome {outcome:?}"),
        }
        self.events.push((request, Some(outcome)));
    }

    /// Suspends the checks that do not hold while two epochs are in use.
    pub fn begin_failover(&mut self) {
        self.linearizable_from = usize::MAX;
    }

    /// Resumes all checks, for later requests.
    pub fn end_failover(&mut self) {
        self.linearizable_from = self.events.len();
        self.heads.clear();
        self.revoked.clear();
    }

    /// The requests that have ended.
    pub fn outcomes(&self) -> impl Iterator<Item = (&Request, &Outcome)> {
        self.events
            .iter()
            .filter_map(|(request, outcome)| Some((request, outcome.as_ref()?)))
    }

    /// Checks the requests to a database against its ledger, and the marks in quarantine folders.
    pub fn check(&self, database: &str, ledger: &[usize], quarantined: &BTreeSet<usize>) {
        let mut positions = BTreeMap::new();
        for (mark, position) in ledger.iter().zip(1..) {
            assert!(
                positions.insert(*mark, position).is_none(),
                "7: write {mark} was applied twice"
            );
        }
        for (request, outcome) in self
            .outcomes()
            .filter(|(request, _)| request.database == database && request.is_append())
        {
            let is_applied = positions.contains_key(&request.mark);
            if request.mark >= self.linearizable_from {
                assert_eq!(
                    is_applied,
                    *outcome != Outcome::Conflict,
                    "3: the ledger contradicts {outcome:?} of {request:?}"
                );
            } else if *outcome != Outcome::Conflict {
                assert!(
                    is_applied || quarantined.contains(&request.mark),
                    "11: {request:?} is lost without a record"
                );
            }
        }
        self.check_order(database, &positions);
    }

    fn check_order(&self, database: &str, positions: &BTreeMap<usize, usize>) {
        let position_of = |(mark, _): &Version| {
            *positions
                .get(mark)
                .expect("8: a client has seen a write that is lost")
        };
        // The length of the ledger that the ended requests prove: now, and at the beginning of each request.
        let (mut length, mut lengths) = (0, BTreeMap::new());
        for (request, outcome) in &self.events {
            if request.database != database || request.mark < self.linearizable_from {
                continue;
            }
            let before = *lengths.entry(request.mark).or_insert(length);
            if let Some(&position) = positions.get(&request.mark) {
                assert!(
                    position > before,
                    "8: {request:?} has taken effect before it began"
                );
                if let Action::AppendTo(expected) = &request.action {
                    assert_eq!(
                        position,
                        position_of(expected) + 1,
                        "8: {request:?} has missed a conflict"
                    );
                }
            }
            // A closure derives the revision from the head that it has read.
            if let Some(Outcome::Head(Some(head))) = outcome {
                assert_eq!(
                    head.1.revision.id as usize + 1,
                    position_of(head),
                    "14: {request:?} has missed a write"
                );
            }
            let seen = match (&request.action, outcome) {
                (_, Some(Outcome::Head(head))) => head.as_ref().map_or(0, position_of),
                // The expected version existed before the request, so a conflict proves that it has a successor.
                (Action::AppendTo(expected), Some(Outcome::Conflict)) => {
                    before.max(position_of(expected) + 1)
                }
                _ => continue,
            };
            assert!(
                seen >= before,
                "8: {request:?} has read position {seen}, after {before}"
            );
            assert!(
                seen <= positions.len(),
                "8: {request:?} was refused without a conflict"
            );
            length = length.max(seen);
        }
    }
}
