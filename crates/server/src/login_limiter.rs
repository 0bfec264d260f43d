//! A per-address concurrency limit on password logins, so that one client cannot occupy all hashing threads.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_core::connection::{AsyncStorageConnection, Authentication};
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::sync::lock;
use bonsaidb_local::{AsyncStorage, Storage};
use tokio::sync::Semaphore;

use crate::detached::run_to_completion;

/// The maximum number of concurrent logins per address.
const CONCURRENT_MAX: usize = 4;

/// A semaphore for each address with a login in progress.
#[derive(Debug, Default)]
pub struct LoginLimiter(Mutex<HashMap<IpAddr, Weak<Semaphore>>>);

impl LoginLimiter {
    /// Authenticates. A password login first waits for a permit of `address`, unless that is unknown.
    pub async fn authenticate(
        &self,
        address: Option<IpAddr>,
        storage: &AsyncStorage,
        authentication: Authentication,
    ) -> Result<AsyncStorage> {
        let storage = &for_address(storage, address);
        let is_hashed = matches!(
            &authentication,
            Authentication::Password { password, .. } if password.len() <= Storage::PASSWORD_BYTES_MAX
        );
        let Some(address) = address.filter(|_| is_hashed) else {
            return storage.authenticate(authentication).await;
        };
        let permit = self.of(address).acquire_owned().await;
        let storage = storage.clone();
        // Cancelling does not release the permit early, since the login stays in the hashing queue.
        let login = run_to_completion(async move {
            let _permit = permit;
            storage.authenticate(authentication).await
        });
        let panicked = || Err(Error::internal("the login has panicked"));
        login.await.unwrap_or_else(panicked)
    }

    fn of(&self, address: IpAddr) -> Arc<Semaphore> {
        // Count IPv6 by /48: one site can have 65,536 networks, which would fill the hashing queue.
        let address = match address {
            IpAddr::V6(address) => Ipv6Addr::from(u128::from(address) >> 80 << 80).into(),
            IpAddr::V4(_) => address,
        };
        let mut all = lock(&self.0);
        if let Some(permits) = all.get(&address).and_then(Weak::upgrade) {
            return permits;
        }
        if all.len().is_power_of_two() {
            all.retain(|_, permits| permits.strong_count() > 0);
        }
        let permits = Arc::new(Semaphore::new(CONCURRENT_MAX));
        all.insert(address, Arc::downgrade(&permits));
        permits
    }
}

/// Returns the address for rate limits, or `None` for a Unix socket or an unknown peer.
pub fn rate_limit_address(address: SocketAddr) -> Option<IpAddr> {
    let is_socket = address.port() == 0 && address.ip().is_loopback();
    (!is_socket && !address.ip().is_unspecified()).then(|| network(address.ip()))
}

/// Returns the same handle, whose failed logins count for `address`.
pub(crate) fn for_address(storage: &AsyncStorage, address: Option<IpAddr>) -> AsyncStorage {
    storage.as_blocking().for_address(address).into_async()
}

/// Reduces an IPv6 address to its /64 prefix, since one client controls all addresses in it.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let first = u128::from(address) >> 64 << 64;
            Ipv6Addr::from(first).into()
        }
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_logins_of_an_address_wait_for_each_other_and_for_no_others() {
        let permits = LoginLimiter::default();
        let take = |address: &str| permits.of(address.parse().unwrap()).try_acquire_owned();
        let taken = [(); CONCURRENT_MAX].map(|()| take("2001:db8::1").unwrap());
        assert!(take("2001:db8::2").is_err());
        assert!(take("10.0.0.1").is_ok());
        drop(taken);
        assert!(take("2001:db8::2").is_ok());
    }
}
