//! The timeouts of connections between nodes, in ticks.
//!
//! A pause of this process counts as one tick, however long it is. So a starved node does not blame its peers.

use std::io::{self, ErrorKind};
use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

pub(super) const TICK: Duration = Duration::from_millis(250);

/// The silence after which the dialer pings.
pub(super) const PING_TICKS: u32 = 2;
/// The silence after which a connection is suspect, and the dialer tries to open another.
pub(super) const SUSPECT_TICKS: u32 = 5;
/// The silence after which both sides close a connection, even if the peer's kernel responds.
pub(super) const SILENCE_TICKS: u32 = 60;
/// The wait for the peer's kernel: a name lookup and one round trip.
pub(super) const CONNECT_TICKS: u32 = 8;
/// The wait for the peer's process: TLS and the hello.
pub(super) const HANDSHAKE_TICKS: u32 = 60;
/// The time that a non-member may stay connected.
pub(super) const JOIN_TICKS: u32 = 240;

/// Runs `work` with a timeout.
pub(super) async fn within<T>(
    ticks: u32,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let mut work = pin!(work);
    for _ in 0..ticks {
        if let Ok(result) = timeout(TICK, &mut work).await {
            return result;
        }
    }
    Err(ErrorKind::TimedOut.into())
}
