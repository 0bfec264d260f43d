//! Tickets: short-lived, single-use secrets that stand for a session in a URL, where a client cannot set headers.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::{Error, Result};
use bonsaidb_server::internal::{BearerSession, Principal, fingerprint, lock};
use data_encoding::BASE64URL_NOPAD;

const LIFETIME: Duration = Duration::from_secs(30);
/// The limits on unused tickets: in total, and per identity.
const TICKETS_MAX: usize = 10_000;
const TICKETS_PER_IDENTITY: usize = 256;

/// The unused tickets by fingerprint, each with its owner and time of issue.
#[derive(Debug, Default)]
pub(crate) struct Tickets(Mutex<HashMap<u128, (BearerSession, Principal, Instant)>>);

impl Tickets {
    /// Issues a ticket, or returns `None` at a limit.
    pub fn issue(&self, session: BearerSession) -> Result<Option<String>> {
        let secret = random_secret()?;
        let owner = Principal::of(session.storage.session().and_then(Session::identity));
        let (mut tickets, now) = (lock(&self.0), Instant::now());
        tickets.retain(|_, (_, _, issued)| now < *issued + LIFETIME);
        let own = tickets.values().filter(|(_, other, _)| *other == owner);
        if own.count() >= TICKETS_PER_IDENTITY || tickets.len() >= TICKETS_MAX {
            return Ok(None);
        }
        tickets.insert(fingerprint(&secret), (session, owner, now));
        Ok(Some(secret))
    }

    /// Consumes a ticket. The caller must check that its session is still valid.
    pub fn redeem(&self, secret: &str) -> Option<BearerSession> {
        let (session, _, issued) = lock(&self.0).remove(&fingerprint(secret))?;
        (issued.elapsed() < LIFETIME).then_some(session)
    }
}

/// Returns 256 random bits in URL-safe Base64.
pub(crate) fn random_secret() -> Result<String> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map_err(Error::no_entropy)?;
    Ok(BASE64URL_NOPAD.encode(&random))
}
