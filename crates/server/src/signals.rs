//! Shutdown on process signals.

use std::io;
use std::time::Duration;

use bonsaidb_core::internal::boxed;

use crate::platform;
use crate::shutdown::Shutdown;

/// The time that clients get to finish after an interrupt.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Waits for a signal and shuts down, or returns when the server has shut down otherwise. With `drains`, SIGTERM is as graceful as SIGINT.
#[boxed]
pub(crate) async fn listen(shutdown: &Shutdown, drains: bool) -> io::Result<()> {
    let mut interrupt = platform::interrupts()?;
    let is_graceful = tokio::select! {
        _ = interrupt.recv() => true,
        may_wait = platform::terminated() => may_wait? && drains,
        () = shutdown.closed() => return Ok(()),
    };
    if is_graceful {
        tracing::info!("clients have 30 seconds to finish; another signal disconnects them");
        tokio::select! {
            () = shutdown.end(Some(GRACE_PERIOD)) => return Ok(()),
            _ = interrupt.recv() => {}
            _ = platform::terminated() => {}
        }
    }
    shutdown.end(None).await;
    Ok(())
}
