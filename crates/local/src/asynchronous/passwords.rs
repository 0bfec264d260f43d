//! Access to the password hashers and the limiter, for servers.

use std::net::IpAddr;
use std::time::Instant;

use bonsaidb_core::connection::{AsyncStorageConnection, Authentication, SensitiveString};
use bonsaidb_core::schema::NamedReference;

use crate::auth::login::password::set_password_async;
use crate::limiter::{Account, Limiter};
use crate::passwords::PASSWORD_BYTES_MAX;
use crate::{AsyncStorage, Error, Result};

#[doc(hidden)]
impl AsyncStorage {
    /// Returns the limiter of the storage's clients.
    #[must_use]
    pub fn limiter(&self) -> &Limiter {
        &self.storage.state.auth.passwords.limiter
    }

    /// Returns the same handle for a client at `address`, by which failed logins are counted.
    pub fn for_address(&self, address: Option<IpAddr>) -> Self {
        self.storage.for_address(address).into_async()
    }

    /// Authenticates a client. A password login first waits for a permit of `address`, unless that is unknown.
    pub async fn authenticate_client(
        &self,
        address: Option<IpAddr>,
        authentication: Authentication,
    ) -> bonsaidb_core::Result<Self> {
        let storage = self.for_address(address);
        let is_hashed = matches!(
            &authentication,
            Authentication::Password { password, .. } if password.len() <= PASSWORD_BYTES_MAX
        );
        let Some(address) = address.filter(|_| is_hashed) else {
            return storage.authenticate(authentication).await;
        };
        let permit = self.limiter().login_permits(address).acquire_owned().await;
        // Cancelling does not release the permit early, since the login stays in the hashing queue.
        let login = tokio::spawn(async move {
            let _permit = permit;
            storage.authenticate(authentication).await
        });
        let panicked = |_| Err(bonsaidb_core::Error::internal("the login has panicked"));
        login.await.unwrap_or_else(panicked)
    }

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
        self.limiter().reset(Account::User(user));
    }
}
