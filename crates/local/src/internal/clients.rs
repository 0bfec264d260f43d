//! [`Clients`]: the logins of remote clients, which are limited by address.

use std::net::IpAddr;

use bonsaidb_core::connection::{AsyncStorageConnection, Authentication};

use crate::AsyncStorage;
use crate::limiter::{Account, Limiter};
use crate::passwords::PASSWORD_BYTES_MAX;

/// The remote clients of a storage.
#[derive(Clone, Copy, Debug)]
pub struct Clients<'a>(pub &'a AsyncStorage);

impl<'a> Clients<'a> {
    /// Returns their limiter.
    pub fn limiter(self) -> &'a Limiter {
        &self.0.as_blocking().state.auth.passwords.limiter
    }

    /// Returns the same handle for a client at `address`, by which failed logins are counted. Sessions that it begins
    /// keep the address.
    pub fn for_address(self, address: Option<IpAddr>) -> AsyncStorage {
        let mut storage = self.0.to_blocking();
        storage.client_address = address;
        storage.into_async()
    }

    /// Authenticates a client. A password login first waits for a permit of `address`, unless that is unknown.
    pub async fn authenticate(
        self,
        address: Option<IpAddr>,
        authentication: Authentication,
    ) -> bonsaidb_core::Result<AsyncStorage> {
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

    /// Ends the delay that failed logins have caused for a user.
    pub fn forget_failed_logins(self, user: u64) {
        self.limiter().reset(Account::User(user));
    }
}
