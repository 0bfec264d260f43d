//! Simulated clients. Each has one request at a time, and sends it to a random node. After a failure or a timeout it
//! retries on another node with the same idempotency token, while the first attempt may still run.

use std::time::Duration;

use bonsaidb_core::internal::request::RequestContext;
use bonsaidb_core::internal::request::write::WriteToken;
use tokio::task::JoinHandle;

use super::history::History;
use super::machine::Machine;
use super::workload::{Action, DATABASES, Outcome, Request, USERS};
use crate::simulation::runtime::{below, chance, pick, try_join, up_to_ms};

pub(super) struct Client {
    token: WriteToken,
    request: Option<(Request, RequestContext)>,
    /// The machine that runs the request, and its task.
    attempt: Option<(usize, JoinHandle<bonsaidb_core::Result<Outcome>>)>,
    /// The end of its pause, or the timeout of its attempt.
    wakes_at: Duration,
}

impl Client {
    pub fn new(number: u8) -> Self {
        let token = WriteToken {
            client: [number; 16],
            slot: 0,
            number: 0,
        };
        Self {
            token,
            request: None,
            attempt: None,
            wakes_at: Duration::ZERO,
        }
    }

    pub fn is_idle(&self) -> bool {
        self.request.is_none()
    }

    /// Collects a response, and sends the next attempt when it is due. New requests begin only under load.
    pub fn step(
        &mut self,
        now: Duration,
        has_load: bool,
        machines: &[Machine],
        history: &mut History,
    ) {
        if let Some((host, task)) = &mut self.attempt
            && let Some(result) = try_join(task)
        {
            tracing::debug!(host, request = ?self.request.as_ref().unwrap().0, ?result);
            let machine = &machines[*host];
            match result {
                // The process runs on for a moment after its disk has lost power.
                _ if !machine.is_up() => {}
                Ok(Ok(outcome)) => history.end(self.request.take().unwrap().0, outcome),
                Ok(Err(error)) => assert!(
                    error.is_unavailable() || machine.had_disk_fault,
                    "5: {:?} has failed on machine {host}: {error:?}",
                    self.request
                ),
                Err(_killed) => {}
            }
            (self.attempt, self.wakes_at) = (None, now + up_to_ms(pick(&[0, 50, 1_000])));
        }
        if now < self.wakes_at {
            return;
        }
        self.request = match self.request.take() {
            // Without a token, the write stays undecided.
            Some((request, context)) if request.is_append() && context.token.is_none() => None,
            Some((request, context)) => Some((
                request,
                RequestContext {
                    is_retry: true,
                    ..context
                },
            )),
            None => has_load.then(|| self.next_request(history)),
        };
        self.attempt = self.request.clone().and_then(|(request, context)| {
            let host = below(machines.len());
            Some((
                host,
                machines[host].spawn(|_, storage| request.execute(storage, context))?,
            ))
        });
        self.wakes_at = now
            + up_to_ms(if self.attempt.is_some() {
                pick(&[200, 3_000])
            } else {
                100
            });
    }

    fn next_request(&mut self, history: &mut History) -> (Request, RequestContext) {
        let (database, revoked) = (pick(&DATABASES), history.revoked.len());
        let pause = up_to_ms(pick(&[0, 30, 400]));
        let action = match (below(100), history.heads.get(database)) {
            (..5, _) if revoked < USERS => Action::Revoke(revoked),
            (..15, _) => Action::ReadAs(revoked.saturating_sub(1)),
            (..23, _) => Action::Query,
            (..38, _) => Action::Read,
            (..42, _) => Action::ReadInClosure(pause),
            (..47, _) => Action::ReadSnapshot(pause),
            (..58, _) => Action::AppendInClosure(pause),
            (..79, Some(head)) => Action::AppendTo(head.clone()),
            _ => Action::Append,
        };
        self.token.number += 1;
        // Each attempt of a closure is a write of its own.
        let has_token = chance(75) && !matches!(action, Action::AppendInClosure(_));
        let token = has_token.then_some(self.token);
        (
            history.begin(database, action),
            RequestContext {
                token,
                ..RequestContext::default()
            },
        )
    }
}
