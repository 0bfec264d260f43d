//! Logins by password take turns for each address, so that one client cannot keep the threads that hash from all others.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncStorageConnection, Authentication};
use bonsaidb_local::{AsyncStorage, Storage};
use tokio::sync::Semaphore;

use crate::outcomes::to_the_end;
use crate::sync::lock;

/// How many logins of an address may be under way at once.
const CONCURRENT_MAX: usize = 4;

/// The turns of the addresses that are logging in.
#[derive(Debug, Default)]
pub struct LoginLimiter(Mutex<HashMap<IpAddr, Weak<Semaphore>>>);

impl LoginLimiter {
    /// Logs in; by a password, when it is the turn of `address`. Clients whose address is not known do not wait for each other.
    pub async fn authenticate(
        &self,
        address: Option<IpAddr>,
        storage: &AsyncStorage,
        authentication: Authentication,
    ) -> Result<AsyncStorage, Error> {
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
        // A client that gives up does not get its turn back early: the login has its place in the queue of the storage.
        let login = to_the_end(async move {
            let _permit = permit;
            storage.authenticate(authentication).await
        });
        let panicked = || Err(Error::internal("the login has panicked"));
        login.await.unwrap_or_else(panicked)
    }

    fn of(&self, address: IpAddr) -> Arc<Semaphore> {
        // One site can have 65,536 networks of version 6, which would fill the queue of the storage.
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

/// Returns the address by which the limits count a client. There is none for a local socket, or if a router does not tell.
pub(crate) fn counted_address(address: SocketAddr) -> Option<IpAddr> {
    let is_socket = address.port() == 0 && address.ip().is_loopback();
    (!is_socket && !address.ip().is_unspecified()).then(|| network(address.ip()))
}

/// Returns the same handle, whose failed logins count for `address`.
pub(crate) fn for_address(storage: &AsyncStorage, address: Option<IpAddr>) -> AsyncStorage {
    storage.as_blocking().for_address(address).into_async()
}

/// A client has many addresses of version 6, which share their first half.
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
