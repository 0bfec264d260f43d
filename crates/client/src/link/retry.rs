//! The retry loop of one request: after a lost connection, a failover, or a refusal for overload.
//!
//! Invariants:
//! 1. All attempts of a write have one number, so it is applied at most once.
//! 2. A request that only its own server can deduplicate waits for that server, even if the client has left it.
//! 3. An error says that nothing was written only if no earlier attempt is undecided.

use std::future::pending;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::internal::request::Effect;
use bonsaidb_wire::runtime::Instant;
use bonsaidb_wire::{ClusterOptions, Envelope, Identity, TypesHeader, WriteNumber, encode};

use super::dialer::{BACKOFF, random};
use super::{Connected, Link, PreparedCall};
use crate::connection::{Connection, ConnectionGuard, Failure, disconnected};
use crate::deadline::pause;
use crate::write_slots::WriteSlot;
use crate::{Error, Result};

/// The time for which a request is retried while no server can execute it.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that a request waits for the only server to return from an announced shutdown.
const RESTART_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of lost connections per address after which a request fails.
const RETRIES_MAX: usize = 2;

/// Sends a request by `call` until it succeeds, or a retry cannot help.
pub(super) async fn run<A, F>(
    link: &Arc<Link>,
    prepared: &PreparedCall<'_>,
    deadline: Instant,
    call: impl Fn(Arc<ConnectionGuard>, Vec<u8>) -> F,
) -> Result<A>
where
    F: Future<Output = Result<A, Failure>>,
{
    let slot = if prepared.effect == Effect::Read {
        None
    } else {
        Some(link.write_slots.begin().await)
    };
    let mut retry = Retry {
        link,
        prepared,
        deadline,
        write: slot.as_ref().map(WriteSlot::number),
        first_server: None,
        reconnect_by: None,
        give_up_at: None,
        backoff: BACKOFF.0,
        losses: 0,
        describes_types: false,
    };
    // The oldest attempt on a server that the client has left. A long request may still complete there first.
    let mut hedged = None;
    loop {
        let outcome = tokio::select! {
            biased;
            response = success(&mut hedged) => return Ok(response),
            outcome = retry.attempt(&call) => outcome?,
        };
        match outcome {
            Outcome::Response(response) => return Ok(response),
            Outcome::Left(attempt) if prepared.may_hedge => {
                hedged.get_or_insert(attempt);
            }
            Outcome::Left(_) | Outcome::Again => {}
        }
    }
}

/// Waits for the response to an attempt. If there is none or it fails, this never returns.
async fn success<A>(attempt: &mut Option<impl Future<Output = Result<A, Failure>> + Unpin>) -> A {
    if let Some(attempt) = attempt
        && let Ok(response) = attempt.await
    {
        return response;
    }
    *attempt = None;
    pending().await
}

/// The end of one attempt.
enum Outcome<A, F> {
    Response(A),
    /// The client has left the server, on which the attempt is still in flight.
    Left(Pin<Box<F>>),
    Again,
}

struct Retry<'a> {
    link: &'a Arc<Link>,
    prepared: &'a PreparedCall<'a>,
    deadline: Instant,
    write: Option<WriteNumber>,
    /// The server that got the first undecided attempt.
    first_server: Option<Identity>,
    /// The deadline for the only server to return.
    reconnect_by: Option<Instant>,
    /// The end of the retries in the present outage.
    give_up_at: Option<Instant>,
    backoff: Duration,
    /// The number of lost connections.
    losses: usize,
    /// Whether a server has asked for the description of the types.
    describes_types: bool,
}

impl Retry<'_> {
    async fn attempt<A, F>(
        &mut self,
        call: impl Fn(Arc<ConnectionGuard>, Vec<u8>) -> F,
    ) -> Result<Outcome<A, F>>
    where
        F: Future<Output = Result<A, Failure>>,
    {
        let connection = self.connect().await?;
        let request = connection.unless_retired(self.encode(&connection)).await;
        let result = match request.unwrap_or(Err(Failure::Unsent)) {
            Ok(request) if self.link.can_fail_over() && self.may_move() => {
                let mut attempt = Box::pin(call(Arc::clone(&connection), request));
                let Some(result) = connection.unless_retired(&mut attempt).await else {
                    self.first_server.get_or_insert(connection.server().await?);
                    return Ok(Outcome::Left(attempt));
                };
                result
            }
            Ok(request) => call(Arc::clone(&connection), request).await,
            Err(failure) => Err(failure),
        };
        let failure = match result {
            Ok(response) => return Ok(Outcome::Response(response)),
            Err(failure) => failure,
        };
        self.recover(&connection, failure).await?;
        Ok(Outcome::Again)
    }

    /// Whether another node can take a retry.
    const fn may_move(&self) -> bool {
        self.prepared.effect.is_retryable_elsewhere(true)
    }

    /// Returns the current connection, and waits for a server to return if that may help.
    async fn connect(&mut self) -> Connected {
        let link = self.link;
        loop {
            if !link.can_fail_over() && link.has_shut_down() {
                self.limit_reconnect(RESTART_TIMEOUT);
            }
            let error = match link.connection_until(self.reconnect_by).await {
                Ok(connection) => {
                    self.reconnect_by = None;
                    return Ok(connection);
                }
                Err(error) => error,
            };
            let is_outage = link.can_fail_over() && error.is_unreachable();
            if !(is_outage || self.first_server.is_some())
                || link.is_closed()
                || !self.back_off().await
            {
                return Err(if is_outage {
                    core::Error::unavailable(format!("no server can be reached: {error}")).into()
                } else if self.write.is_some() && self.first_server.is_some() {
                    // An earlier attempt may have been written.
                    disconnected()
                } else {
                    error
                });
            }
        }
    }

    /// Sets the deadline for the only server to return. It is well before the timeout, so that the error names the cause.
    fn limit_reconnect(&mut self, time: Duration) {
        let now = Instant::now();
        let limit = now + time.min(self.deadline.saturating_duration_since(now) / 2);
        self.reconnect_by = Some(
            self.reconnect_by
                .map_or(limit, |earlier| earlier.min(limit)),
        );
    }

    /// Pauses before a retry. Returns false if no time is left for one.
    async fn back_off(&mut self) -> bool {
        let (now, time) = (Instant::now(), self.backoff);
        if now >= *self.give_up_at.get_or_insert(now + RETRY_TIMEOUT)
            || now + time >= self.reconnect_by.unwrap_or(self.deadline)
        {
            return false;
        }
        self.backoff = BACKOFF.1.min(time * 2);
        pause(&self.link.runtime, time).await;
        true
    }

    /// Prepares the next attempt, or returns the error of the request.
    async fn recover(&mut self, connection: &Connection, failure: Failure) -> Result<()> {
        let link = self.link;
        match failure {
            Failure::Unsent => return Ok(()),
            Failure::UnknownTypes if self.describes_types => return Err(failure.into()),
            Failure::UnknownTypes => {
                self.describes_types = true;
                return Ok(());
            }
            Failure::Lost => {
                if !link.can_fail_over() {
                    self.limit_reconnect(if connection.has_shut_down() {
                        RESTART_TIMEOUT
                    } else {
                        RETRY_TIMEOUT
                    });
                } else if self.may_move() {
                    link.fail_over(connection);
                }
                (self.losses, self.give_up_at) = (self.losses + 1, None);
                if self.losses > RETRIES_MAX * link.options.connectors.len() {
                    return Err(disconnected()); // This request may be what crashes the servers.
                }
            }
            // A custom API may pass this error on after it has written.
            Failure::Final(Error::Core(error @ core::Error::Overloaded { retry_after, .. }))
                if self.prepared.database.is_some() =>
            {
                return self.await_capacity(retry_after, error).await;
            }
            Failure::Final(Error::Core(error))
                if error.is_unavailable() && link.can_fail_over() =>
            {
                link.fail_over(connection);
                if !(self.may_move() && self.back_off().await) {
                    return Err(error.into());
                }
            }
            Failure::Final(error) => return Err(error),
        }
        self.first_server.get_or_insert(connection.server().await?);
        Ok(())
    }

    /// Waits for one to two times the server's hint, so that refused requests do not return together.
    async fn await_capacity(&mut self, hint: Duration, refusal: core::Error) -> Result<()> {
        let (hint, [jitter]) = (hint.clamp(BACKOFF.0, RETRY_TIMEOUT), random()?);
        let time = hint + hint * u32::from(jitter) / 256;
        if Instant::now() + time >= self.deadline {
            let undecided = |_| {
                core::Error::unavailable(
                    "the database is overloaded, and an earlier attempt may have been written",
                )
            };
            return Err(self.first_server.map_or(refusal, undecided).into());
        }
        self.give_up_at = None;
        pause(&self.link.runtime, time).await;
        Ok(())
    }

    /// Encodes one attempt.
    async fn encode(&self, connection: &Arc<Connection>) -> Result<Vec<u8>, Failure> {
        let Self {
            prepared,
            write,
            first_server,
            ..
        } = *self;
        let has_cluster_options = self.link.has_cluster_options(prepared);
        if let Some(first) = first_server
            && !(has_cluster_options || prepared.effect.is_retryable_elsewhere(false))
            && connection.server().await.map_err(Failure::Final)? != first
        {
            // The server has restarted, and does not know the outcome.
            return Err(Failure::Final(disconnected()));
        }
        let session = match prepared.session {
            Some(session) => session
                .number_on(connection)
                .await
                .map_err(Failure::Final)?,
            None => 0,
        };
        if session == 0 && prepared.session.is_some() && first_server.is_some() && write.is_some() {
            // Without its session, the client may neither learn the outcome nor retry.
            return Err(if connection.is_closed() {
                Failure::Lost
            } else {
                Failure::Final(disconnected())
            });
        }
        let left = self.deadline.saturating_duration_since(Instant::now());
        let cluster = has_cluster_options.then(|| ClusterOptions {
            level: prepared.level,
            bookmark: self.link.bookmarks.of(prepared.database),
            first_server,
        });
        let types = prepared.types.as_deref();
        let types = types.map(|types| TypesHeader::new(types, self.describes_types));
        let envelope = Envelope {
            types: (types.transpose()).map_err(|error| Failure::Final(error.into()))?,
            session,
            timeout_ms: u32::try_from(left.as_millis()).unwrap_or(u32::MAX),
            write,
            cluster,
            ..Envelope::new(prepared.database, &prepared.operation)
        };
        encode(&envelope).map_err(|error| Failure::Final(error.into()))
    }
}
