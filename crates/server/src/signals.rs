//! Shutdown on process signals.

use std::io;
use std::time::Duration;

use bonsaidb_core::boxed;
#[cfg(unix)]
use tokio::signal::unix::{SignalKind, signal};

use crate::shutdown::Shutdown;

/// The time that clients get to finish after an interrupt.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Waits for a signal and shuts down, or returns when the server has shut down otherwise.
#[boxed]
pub(crate) async fn listen(shutdown: &Shutdown) -> io::Result<()> {
    #[cfg(unix)]
    let (mut interrupt, mut terminate, mut quit) = (
        signal(SignalKind::interrupt())?,
        signal(SignalKind::terminate())?,
        signal(SignalKind::quit())?,
    );
    #[cfg(unix)]
    let terminated = async {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = quit.recv() => {}
        }
    };
    #[cfg(windows)]
    let (mut interrupt, terminated) = (tokio::signal::windows::ctrl_c()?, std::future::pending());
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
        () = terminated => shutdown.end(None).await,
    }
    Ok(())
}
