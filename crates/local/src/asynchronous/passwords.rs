//! Access to the password hashers, for servers that store a hash in a transaction of their own.

use std::time::Instant;

use bonsaidb_core::connection::{AsyncStorageConnection, SensitiveString};
use bonsaidb_core::schema::NamedReference;

use crate::auth::login::password::set_password_async;
use crate::passwords::Account;
use crate::{AsyncStorage, Error, Result};

#[doc(hidden)]
impl AsyncStorage {
    /// Hashes a new password.
    pub async fn hash_password(&self, password: SensitiveString) -> Result<SensitiveString> {
        let hash = self.storage.state.auth.passwords.hash(password)?;
        hash.recv_async().await.map_err(|_| Error::TooManyLogins)?
    }

    /// Sets the password of a user, unless it has changed since `login`, a session from that password. That one stays valid.
    pub async fn replace_password(
        &self,
        login: &Self,
        user: u64,
        password: SensitiveString,
    ) -> Result<()> {
        if !login.storage.proof().is_password_of(user) {
            return Err(bonsaidb_core::Error::InvalidCredentials.into());
        }
        let (admin, user) = (self.admin().await, NamedReference::Key(user));
        set_password_async(&login.storage.accounts(), &admin, user, password).await
    }

    /// Returns whether `hash` is that of `password`. The caller limits guessing.
    pub async fn matches_hash(
        &self,
        password: SensitiveString,
        hash: SensitiveString,
    ) -> Result<bool> {
        let passwords = &self.storage.state.auth.passwords;
        let checked = passwords.check(Instant::now(), None, password, Some(hash), true);
        Ok(checked
            .recv_async()
            .await
            .map_err(|_| Error::TooManyLogins)??
            .is_correct)
    }

    /// Ends the delay that failed logins have caused for a user.
    pub fn forget_failed_logins(&self, user: u64) {
        let passwords = &self.storage.state.auth.passwords;
        passwords.attempts.reset(Account::User(user));
    }
}
