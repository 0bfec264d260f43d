//! Idempotency tokens, which make it safe to retry a write.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The idempotency key of one write of one client.
///
/// If the connection fails before the response arrives, the client retries with the same token. The write is applied at
/// most once, and a retry gets the original result.
///
/// A client has one slot per write in flight. It reuses a slot, with a greater number, once the slot's last write has a
/// definite result: success, or any error but a connection error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WriteToken {
    /// The client's random id, which it keeps for as long as it may retry.
    pub client: [u8; 16],
    /// The client's slot.
    pub slot: u16,
    /// The sequence number within the slot.
    pub number: u64,
}

impl WriteToken {
    /// The retention time of results. A later retry would count as a new write, so clients stop retrying earlier.
    pub const RETENTION: Duration = Duration::from_secs(15 * 60);

    /// Returns the token of the request with this digest. Its attempts may have different operations, as with a default of the time.
    #[doc(hidden)]
    pub const fn of_request(digest: [u8; 16]) -> Self {
        Self {
            client: digest,
            slot: u16::MAX,
            number: u64::MAX,
        }
    }

    #[doc(hidden)]
    pub fn is_of_request(&self) -> bool {
        *self == Self::of_request(self.client)
    }
}
