//! The fingerprint of the password or token with which a session logged in. Comparing it with the stored account
//! detects that the credential has changed, expired or been revoked.

use std::time::{Duration, UNIX_EPOCH};

use bonsaidb_core::Result;
use bonsaidb_core::admin::{AuthenticationToken, User};
use bonsaidb_core::connection::{Connection, IdentityId};
use bonsaidb_core::document::Revision;
use bonsaidb_core::schema::SerializedCollection;
use serde::{Deserialize, Serialize};

/// The token or password that a session depends on, if any. It holds only fingerprints, so servers may store it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Proof {
    /// The id of a token.
    token: Option<u64>,
    /// The fingerprint of its verifier.
    #[serde(default)]
    verifier: u128,
    /// The expiry of the token, since the Unix epoch.
    #[serde(default)]
    pub(crate) expiry: Option<Duration>,
    password: Option<Password>,
    /// The chain of identities that led to this session. Each must remain allowed to assume the next.
    #[serde(default)]
    pub(crate) assumed_by: Vec<IdentityId>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Password {
    user: u64,
    /// The fingerprint of the password hash at login.
    hash: u128,
    /// The fingerprint of a replacement that this session has set.
    next: u128,
}

impl Proof {
    /// Returns the fingerprint of a user's password hash, or 0 without a password.
    #[must_use]
    pub fn password_fingerprint(user: &User) -> u128 {
        let hash = user.argon_hash.as_ref();
        hash.map_or(0, |hash| fingerprint(hash.as_str()))
    }

    /// Returns whether the session has replaced the password hash that it logged in with.
    #[must_use]
    pub fn has_changed_password(&self) -> bool {
        self.password.is_some_and(|one| one.hash != one.next)
    }

    /// Returns a proof that is valid while `user` has the password with the fingerprint `hash`.
    pub fn of_password_fingerprint(user: u64, hash: u128) -> Self {
        let next = hash;
        Self {
            password: Some(Password { user, hash, next }),
            ..Self::default()
        }
    }

    #[cfg(feature = "token-authentication")]
    pub(crate) fn of_token(id: u64, token: &AuthenticationToken) -> Self {
        Self {
            token: Some(id),
            verifier: fingerprint(&token.verifier()),
            expiry: token.expiry(),
            ..Self::default()
        }
    }

    /// Returns whether the user still has the password of this proof.
    pub(crate) fn matches_password(&self, user: &User) -> bool {
        let current = Self::password_fingerprint(user);
        self.password
            .is_some_and(|one| [one.hash, one.next].contains(&current))
    }

    /// Returns a proof that is valid while the user has the current hash, or `next`.
    #[cfg(feature = "password-hashing")]
    pub(crate) fn of_password(id: u64, user: &User, next: Option<&str>) -> Self {
        let hash = Self::password_fingerprint(user);
        let password = Password {
            user: id,
            hash,
            next: next.map_or(hash, fingerprint),
        };
        Self {
            password: Some(password),
            ..Self::default()
        }
    }

    /// Whether it is the password of this user.
    #[cfg(feature = "password-hashing")]
    pub(crate) fn is_password_of(&self, id: u64) -> bool {
        self.password.is_some_and(|password| password.user == id)
    }

    /// Whether the token and the password are unchanged, and the token has not expired.
    pub(crate) fn is_valid(&self, admin: &impl Connection) -> Result<bool> {
        if let Some(id) = self.token {
            let token = AuthenticationToken::get(&id, admin)?;
            return Ok(token
                .is_some_and(|token| fingerprint(&token.contents.verifier()) == self.verifier)
                && !has_expired(self.expiry));
        }
        let Some(Password { user, .. }) = self.password else {
            return Ok(true);
        };
        let user = User::get(&user, admin)?;
        Ok(user.is_some_and(|user| self.matches_password(&user.contents)))
    }
}

/// Whether there is an expiry, and the clock has reached it.
pub(crate) fn has_expired(expiry: Option<Duration>) -> bool {
    expiry.is_some_and(|expiry| UNIX_EPOCH.elapsed().is_ok_and(|now| now >= expiry))
}

fn fingerprint(hash: &str) -> u128 {
    let digest = Revision::new(hash.as_bytes()).sha256;
    digest.first_chunk().copied().map_or(0, u128::from_be_bytes)
}
