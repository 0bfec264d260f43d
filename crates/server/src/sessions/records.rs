//! The stored records of sessions. Each is keyed by the fingerprint of its secret, which itself is never stored.

use std::time::{Duration, UNIX_EPOCH};

use aws_lc_rs::digest;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::IdentityReference;
use bonsaidb_core::schema::Collection;
use bonsaidb_local::internal::Proof;
use serde::{Deserialize, Serialize};

/// The time after which an HTTP session ends, unless it is used.
pub const WEB_SESSION_LIFETIME: Duration = Duration::from_secs(14 * 24 * 60 * 60);

/// A session of the wire protocol, which its client can resume on another connection.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "sessions", authority = "bonsaidb", primary_key = u128)]
pub(crate) struct StoredSession {
    #[natural_id]
    #[serde(rename = "secret")]
    pub secret_hash: u128,
    pub identity: IdentityReference<'static>,
    /// The cluster node that owns the session, and expires it.
    #[serde(default)]
    pub node: Option<u64>,
    /// The token or password on which the session depends.
    #[serde(default)]
    pub proof: Proof,
}

/// A session from a password login over HTTP.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "web-sessions", authority = "bonsaidb", primary_key = u128)]
pub(crate) struct WebSession {
    #[natural_id]
    #[serde(rename = "secret")]
    pub secret_hash: u128,
    pub user: u64,
    /// The fingerprint of the user's password hash at login.
    #[serde(rename = "password")]
    pub password_fingerprint: u128,
    /// The expiry, in seconds since the Unix epoch.
    #[serde(rename = "ends")]
    pub expires_at: u64,
}

impl WebSession {
    pub fn new(secret: &str, id: u64, user: &User) -> Self {
        Self {
            secret_hash: fingerprint(secret),
            user: id,
            password_fingerprint: Proof::password_fingerprint(user),
            expires_at: now() + WEB_SESSION_LIFETIME.as_secs(),
        }
    }

    pub fn proof(&self) -> Proof {
        Proof::of_password_fingerprint(self.user, self.password_fingerprint)
    }

    pub fn is_expired(&self) -> bool {
        now() >= self.expires_at
    }
}

/// Returns the first 128 bits of the SHA-256 hash of a secret.
pub fn fingerprint(secret: impl AsRef<[u8]>) -> u128 {
    let digest = digest::digest(&digest::SHA256, secret.as_ref());
    let first = digest.as_ref().first_chunk().copied();
    first.map_or(0, u128::from_be_bytes)
}

/// Returns the seconds since the Unix epoch.
pub(super) fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
