//! Access to the password hashers, for servers that store a hash in a transaction of their own.

use std::time::Instant;

use bonsaidb_core::connection::SensitiveString;

use crate::passwords::Account;
use crate::{AsyncStorage, Error, Result};

#[doc(hidden)]
impl AsyncStorage {
    /// Hashes a new password.
    pub async fn hash_password(&self, password: SensitiveString) -> Result<SensitiveString> {
        let hash = self.storage.state.auth.passwords.hash(password)?;
        hash.recv_async().await.map_err(|_| Error::TooManyLogins)?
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
