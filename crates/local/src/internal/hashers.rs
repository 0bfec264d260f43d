//! [`Hashers`]: the password hashers, for servers that store a hash in a transaction of their own.

use std::sync::Arc;
use std::time::Instant;

use bonsaidb_core::connection::{AsyncStorageConnection, SensitiveString};
use bonsaidb_core::schema::NamedReference;

use crate::auth::login::password::set_password_async;
use crate::passwords::Passwords;
use crate::{AsyncStorage, Error, Result};

/// The password hashers of a storage.
#[derive(Clone, Copy, Debug)]
pub struct Hashers<'a>(pub &'a AsyncStorage);

impl<'a> Hashers<'a> {
    fn passwords(self) -> &'a Arc<Passwords> {
        &self.0.as_blocking().state.auth.passwords
    }

    /// Calibrates hashing in the background, which would otherwise delay the first password by seconds. Only the first
    /// call does so, and returns true.
    pub fn prepare(self) -> bool {
        self.passwords().prepare()
    }

    /// Hashes a new password.
    pub async fn hash_password(self, password: SensitiveString) -> Result<SensitiveString> {
        let hash = self.passwords().hash(password)?;
        hash.recv_async().await.map_err(|_| Error::TooManyLogins)?
    }

    /// Sets the password of a user, unless it has changed since `login`, a session from that password. That one stays valid.
    pub async fn replace_password(
        self,
        login: &AsyncStorage,
        user: u64,
        password: SensitiveString,
    ) -> Result<()> {
        if !login.as_blocking().proof().is_password_of(user) {
            return Err(bonsaidb_core::Error::InvalidCredentials.into());
        }
        let (admin, user) = (self.0.admin().await, NamedReference::Key(user));
        set_password_async(&login.as_blocking().accounts(), &admin, user, password).await
    }

    /// Returns whether `hash` is that of `password`. The caller limits guessing.
    pub async fn matches_hash(
        self,
        password: SensitiveString,
        hash: SensitiveString,
    ) -> Result<bool> {
        let passwords = self.passwords();
        let checked = passwords.check(Instant::now(), None, password, Some(hash), true);
        Ok(checked
            .recv_async()
            .await
            .map_err(|_| Error::TooManyLogins)??
            .is_correct)
    }
}
