//! What a session was proven with. When that does not count any more, the session may do nothing.

use bonsaidb_core::Error;
use bonsaidb_core::admin::{AuthenticationToken, User};
use bonsaidb_core::document::Revision;
use bonsaidb_core::schema::SerializedCollection;
use serde::{Deserialize, Serialize};

use crate::Database;

/// The token or the password that a session depends on, if any. It tells neither, so servers may store it.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Proof {
    /// The id of a token.
    token: Option<u64>,
    password: Option<Password>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Password {
    user: u64,
    /// What stands for the hash that the user had.
    hash: u128,
    /// The same for the hash that the session itself puts in its place.
    next: u128,
}

impl Proof {
    #[cfg(feature = "token-authentication")]
    pub(super) const fn of_token(id: u64) -> Self {
        Self {
            token: Some(id),
            password: None,
        }
    }

    /// It counts while the user has the hash of now, or `next`.
    #[cfg(feature = "password-hashing")]
    pub(super) fn of_password(id: u64, user: &User, next: Option<&str>) -> Self {
        let hash = password_of(user);
        let password = Password {
            user: id,
            hash,
            next: next.map_or(hash, fingerprint),
        };
        Self {
            token: None,
            password: Some(password),
        }
    }

    /// Whether it is the password of this user.
    #[cfg(feature = "password-hashing")]
    pub(super) fn is_password_of(&self, id: u64) -> bool {
        self.password.is_some_and(|password| password.user == id)
    }

    /// Whether the token is still there, and the password still the same.
    pub(super) fn counts(&self, admin: &Database) -> Result<bool, Error> {
        if let Some(id) = self.token {
            return Ok(AuthenticationToken::get(&id, admin)?.is_some());
        }
        let Some(Password { user, hash, next }) = self.password else {
            return Ok(true);
        };
        let user = User::get(&user, admin)?;
        Ok(user.is_some_and(|user| [hash, next].contains(&password_of(&user.contents))))
    }
}

fn password_of(user: &User) -> u128 {
    let hash = user.argon_hash.as_ref();
    hash.map_or(0, |hash| fingerprint(hash.as_str()))
}

fn fingerprint(hash: &str) -> u128 {
    let digest = Revision::new(hash.as_bytes()).sha256;
    digest.first_chunk().copied().map_or(0, u128::from_be_bytes)
}
