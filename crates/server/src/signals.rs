//! Shutdown on process signals.

use std::io;
use std::time::Duration;

use bonsaidb_core::internal::boxed;

use crate::platform;
use crate::shutdown::Shutdown;

/// The time that clients get to finish after an interrupt.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Waits for a signal and shuts down, or returns when the server has shut down otherwise.
#[boxed]
pub(crate) async fn listen(shutdown: &Shutdown) -> io::Result<()> {
    let mut interrupt = platform::interrupts()?;
    let interrupted = async {
        tokio::select! {
            _ = interrupt.recv() => {}
            () = shutdown.closed() => return,
        }
        tracing::info!("clients have 30 seconds to finish; another signal disconnects them");
        tokio::select! {
            () = shutdown.end(Some(GRACE_PERIOD)) => {}
            _ = interrupt.recv() => shutdown.end(None).await,
        }
    };
    tokio::select! {
        () = interrupted => {}
        terminated = platform::terminated() => {
            terminated?;
            shutdown.end(None).await;
        }
    }
    Ok(())
}
