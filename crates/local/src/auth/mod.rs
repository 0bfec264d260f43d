//! Authentication and accounts: users, groups and roles in the admin database, logins, and the sessions that they start.

mod accounts;
pub mod grants;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
pub mod login;
mod proof;
pub mod references;
mod sessions;
pub mod staff;
mod subscriptions;
pub mod users;

use std::sync::Mutex;

pub use accounts::Accounts;
pub use proof::Proof;
pub use sessions::{AccountStore, Principal, SessionHandle, Sessions};
pub use subscriptions::Subscriptions;

/// The in-memory authentication state of a storage.
pub struct Auth {
    pub sessions: Sessions,
    pub logins: Mutex<Logins>,
    /// The limits of end users, once sign-up is enabled.
    #[cfg(feature = "access")]
    pub limits: std::sync::OnceLock<bonsaidb_engine::usage::Limits>,
    #[cfg(feature = "password-hashing")]
    pub passwords: std::sync::Arc<crate::passwords::Passwords>,
}

#[cfg(feature = "password-hashing")]
impl Drop for Auth {
    fn drop(&mut self) {
        self.passwords.stop();
    }
}

/// The numbers of logins, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Logins {
    /// Logins that started a session.
    pub ok: u64,
    /// Logins refused for wrong credentials, a missing permission, or the rate limit.
    pub refused: u64,
    /// Logins that failed with another error.
    pub failed: u64,
}
