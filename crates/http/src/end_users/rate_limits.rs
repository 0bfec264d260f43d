//! The hourly limits of sign-ups, mail and links, which the storage's limiter counts.

use std::hash::Hash;
use std::net::IpAddr;
use std::time::Instant;

use bonsaidb_local::internal::{Clients, Limiter};

use super::EndUsers;
use crate::problem::{Problem, Result};

/// The kind of event that a limit counts.
#[derive(Clone, Copy, Debug, Hash)]
pub enum Counter {
    NameChecks,
    SignUps,
    MailRequests,
    Claims,
    Mails,
    AccountMails,
    UnverifiedLogins,
    LinkUses,
    Resets,
    ApplicationMails,
    #[cfg(feature = "oidc")]
    ProviderLogins,
}

impl EndUsers {
    /// Counts an event of `subject`, or fails with 429 if it is beyond the `hourly` limit.
    pub(super) fn admit(&self, counter: Counter, subject: impl Hash, hourly: u32) -> Result<()> {
        let limiter = Clients(&self.server.storage).limiter();
        if limiter.admit((counter, subject), hourly, Instant::now()) {
            return Ok(());
        }
        let detail = "there were too many such requests: try again in an hour";
        Err(Problem::new(429, "too-many-requests", detail))
    }

    /// Counts an event of a client's site. All unknown addresses count as one.
    pub(super) fn admit_address(
        &self,
        counter: Counter,
        address: Option<IpAddr>,
        hourly: u32,
    ) -> Result<()> {
        self.admit(counter, address.map(Limiter::site_of), hourly)
    }

    /// Takes back an event that was admitted.
    pub(super) fn refund(&self, counter: Counter, subject: impl Hash) {
        let limiter = Clients(&self.server.storage).limiter();
        limiter.refund((counter, subject), Instant::now());
    }
}
