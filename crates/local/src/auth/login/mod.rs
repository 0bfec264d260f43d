//! Logins by password or token.
//!
//! A login has two steps. The password is hashed between them, which an async caller awaits without holding a thread.

#[cfg(feature = "password-hashing")]
pub mod password;
#[cfg(feature = "token-authentication")]
pub mod token;

use bonsaidb_core as core;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{Authentication, SessionAuthentication};
use bonsaidb_core::document::CollectionDocument;

use super::{Accounts, Auth, Proof, SessionHandle};
use crate::Result;
use crate::host::Host;
use crate::sync::lock;

/// The identity and the proof of a valid login, and its user if the password has a new hash to store.
pub type Verified = (
    SessionAuthentication,
    Proof,
    Option<CollectionDocument<User>>,
);

/// A login between its two steps.
pub enum Login {
    /// A step of the token protocol, which needs no hashing.
    #[cfg(feature = "token-authentication")]
    Token(SessionAuthentication, Proof),
    #[cfg(feature = "password-hashing")]
    Password(password::PasswordLogin),
}

impl Login {
    /// Authorizes the attempt, and verifies a token or queues the password.
    pub fn begin(
        accounts: &Accounts<'_, impl Host>,
        authentication: Authentication,
    ) -> Result<Self> {
        match authentication {
            #[cfg(feature = "password-hashing")]
            Authentication::Password { user, password } => {
                password::begin(accounts, &user, password)
            }
            #[cfg(feature = "token-authentication")]
            Authentication::Token {
                id,
                now,
                now_hash,
                algorithm,
            } => {
                let challenge = token::challenge(accounts, id, now, &now_hash, algorithm)?;
                Ok(Self::Token(challenge, Proof::default()))
            }
            #[cfg(feature = "token-authentication")]
            Authentication::TokenChallengeResponse(response) => {
                let (identity, proof) = token::verify_response(accounts, &response)?;
                Ok(Self::Token(identity, proof))
            }
            #[allow(unreachable_patterns)] // The core crate may have more features than this one.
            _ => Err(core::Error::InvalidCredentials.into()),
        }
    }

    /// Awaits the password hash, so that [`verify`](Self::verify) need not block for it.
    #[cfg(feature = "async")]
    #[allow(clippy::unused_async)] // without passwords
    pub async fn hashed(mut self) -> Self {
        match &mut self {
            #[cfg(feature = "token-authentication")]
            Self::Token(..) => {}
            #[cfg(feature = "password-hashing")]
            Self::Password(login) => login.result = login.checked.recv_async().await.ok(),
        }
        self
    }

    /// Fails unless the credentials are valid.
    #[allow(unused_variables, clippy::unnecessary_wraps)] // without passwords
    pub fn verify(self, accounts: &Accounts<'_, impl Host>) -> Result<Verified> {
        match self {
            #[cfg(feature = "token-authentication")]
            Self::Token(authentication, proof) => Ok((authentication, proof, None)),
            #[cfg(feature = "password-hashing")]
            Self::Password(login) => password::verify(accounts, login),
        }
    }
}

/// Counts and logs the result of a login. A token challenge is no result yet.
pub fn count(auth: &Auth, result: &core::Result<SessionHandle>) {
    use core::Error::{InvalidCredentials, PermissionDenied, TooManyLogins, UserNotFound};
    match result {
        Ok(session) if session.session().identity().is_none() => {}
        Ok(_) => lock(&auth.logins).ok += 1,
        Err(error @ (InvalidCredentials | PermissionDenied(_) | TooManyLogins | UserNotFound)) => {
            lock(&auth.logins).refused += 1;
            tracing::info!(%error, "authentication was refused");
        }
        Err(_) => lock(&auth.logins).failed += 1,
    }
}
