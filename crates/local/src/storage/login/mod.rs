//! Proving an identity, by password or by token.
//!
//! A login has two steps with the hashing of a password between them, which takes long and on which async programs wait
//! without a thread.

#[cfg(feature = "password-hashing")]
mod password;
#[cfg(feature = "token-authentication")]
mod token;

use bonsaidb_core as core;
use bonsaidb_core::connection::Authentication;
#[cfg(feature = "token-authentication")]
use bonsaidb_core::connection::{AuthenticationMethod, SessionAuthentication};
#[cfg(feature = "token-authentication")]
use bonsaidb_core::permissions::bonsai::ServerAction;
#[cfg(feature = "token-authentication")]
use bonsaidb_core::permissions::bonsai::authentication_token_resource_name;

#[cfg(feature = "token-authentication")]
use super::Proof;
use crate::{Error, Storage};

/// A login that was begun.
pub(crate) enum Login {
    /// Nothing has to be waited for.
    #[cfg(feature = "token-authentication")]
    Proven(SessionAuthentication, Proof),
    #[cfg(feature = "password-hashing")]
    Password(password::PasswordLogin),
}

/// A login with all that is needed to end it.
pub(crate) enum Outcome {
    #[cfg(feature = "token-authentication")]
    Proven(SessionAuthentication, Proof),
    #[cfg(feature = "password-hashing")]
    Password(password::PasswordLogin, crate::passwords::Checked),
}

impl Login {
    /// Waits until the password is checked.
    #[allow(clippy::unnecessary_wraps)] // without passwords, there is nothing to wait for
    pub fn wait(self) -> Result<Outcome, Error> {
        match self {
            #[cfg(feature = "token-authentication")]
            Self::Proven(authentication, proof) => Ok(Outcome::Proven(authentication, proof)),
            #[cfg(feature = "password-hashing")]
            Self::Password(login) => {
                let checked = login.checked.recv();
                let checked = checked.map_err(|_| Error::TooManyLogins)??;
                Ok(Outcome::Password(login, checked))
            }
        }
    }

    /// Waits until the password is checked.
    #[cfg(feature = "async")]
    #[allow(clippy::unnecessary_wraps, clippy::unused_async)] // likewise
    pub async fn wait_async(self) -> Result<Outcome, Error> {
        match self {
            #[cfg(feature = "token-authentication")]
            Self::Proven(authentication, proof) => Ok(Outcome::Proven(authentication, proof)),
            #[cfg(feature = "password-hashing")]
            Self::Password(login) => {
                let checked = login.checked.recv_async().await;
                let checked = checked.map_err(|_| Error::TooManyLogins)??;
                Ok(Outcome::Password(login, checked))
            }
        }
    }
}

impl Storage {
    /// Begins a login.
    pub(crate) fn begin_login(&self, authentication: Authentication) -> Result<Login, Error> {
        self.await_lease(None)?;
        match authentication {
            #[cfg(feature = "password-hashing")]
            Authentication::Password { user, password } => self.begin_password(&user, password),
            #[cfg(feature = "token-authentication")]
            Authentication::Token {
                id,
                now,
                now_hash,
                algorithm,
            } => {
                let action = ServerAction::Authenticate(AuthenticationMethod::Token);
                self.check(authentication_token_resource_name(id), action)?;
                let challenge = self.challenge(id, now, &now_hash, algorithm)?;
                Ok(Login::Proven(challenge, Proof::default()))
            }
            #[cfg(feature = "token-authentication")]
            Authentication::TokenChallengeResponse(response) => {
                let (identity, proof) = self.answer(&response)?;
                Ok(Login::Proven(identity, proof))
            }
            #[allow(unreachable_patterns)] // what the core crate has and this one was built without
            _ => Err(core::Error::InvalidCredentials.into()),
        }
    }

    /// Begins the session of a login that has succeeded.
    pub(crate) fn finish_login(&self, outcome: Outcome) -> Result<Self, Error> {
        match outcome {
            #[cfg(feature = "token-authentication")]
            Outcome::Proven(authentication, proof) => self.begin_session(authentication, proof),
            #[cfg(feature = "password-hashing")]
            Outcome::Password(login, checked) => self.finish_password(login, checked),
        }
    }
}
