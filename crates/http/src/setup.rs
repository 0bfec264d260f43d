//! First-run setup: the one-time secret that creates the first administrator.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use bonsaidb_core::Result;
use bonsaidb_core::connection::{AsyncStorageConnection, SensitiveString};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::staff_async;
use bonsaidb_server::internal::{fingerprint, lock};

use crate::tickets::random_secret;

const LIFETIME: Duration = Duration::from_secs(30 * 60);

/// The fingerprint of the secret, and its time of issue.
#[derive(Debug, Default)]
pub(crate) struct Setup(Mutex<Option<(u128, Instant)>>);

impl Setup {
    /// Issues the secret, or returns `None` if there are staff accounts.
    pub async fn begin(&self, storage: &AsyncStorage) -> Result<Option<String>> {
        if has_operators(storage).await? {
            return Ok(None);
        }
        let secret = random_secret()?;
        *lock(&self.0) = Some((fingerprint(&secret), Instant::now()));
        Ok(Some(secret))
    }

    pub async fn is_pending(&self, storage: &AsyncStorage) -> bool {
        // A user may have been created in another way.
        if self.expected().is_some() && has_operators(storage).await.unwrap_or(true) {
            *lock(&self.0) = None;
        }
        self.expected().is_some()
    }

    /// Creates the first administrator, and returns its id. Returns `None` if the secret is invalid, or there are staff accounts.
    pub async fn complete(
        &self,
        storage: &AsyncStorage,
        secret: &str,
        username: &str,
        password: SensitiveString,
    ) -> Result<Option<u64>> {
        if self.expected() != Some(fingerprint(secret)) {
            return Ok(None);
        }
        let created = storage.create_first_administrator(username, password);
        let created = created.await?;
        *lock(&self.0) = None;
        Ok(created)
    }

    fn expected(&self) -> Option<u128> {
        let (expected, issued) = (*lock(&self.0))?;
        (issued.elapsed() < LIFETIME).then_some(expected)
    }
}

async fn has_operators(storage: &AsyncStorage) -> Result<bool> {
    let admin = storage.admin().await;
    Ok(!staff_async(&admin, 1).await?.is_empty())
}
