//! Shutdown on process signals.

use std::io;
use std::time::Duration;

use bonsaidb_core::boxed;

use crate::shutdown::Shutdown;

/// The time that clients get to finish after an interrupt.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// Waits for a signal and shuts down, or returns when the server has shut down otherwise.
#[boxed]
pub(crate) async fn listen(shutdown: &Shutdown) -> io::Result<()> {
    let mut signals = Signals::new()?;
    let signal = tokio::select! {
        signal = signals.next() => signal,
        () = shutdown.over() => return Ok(()),
    };
    if signal == Signal::Interrupt {
        tracing::info!("clients have 30 seconds to finish; another signal cuts them off");
        tokio::select! {
            () = shutdown.end(Some(GRACE_PERIOD)) => return Ok(()),
            _ = signals.next() => {}
        }
    }
    shutdown.end(None).await;
    Ok(())
}

/// The kind of a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Signal {
    /// Shut down gracefully.
    Interrupt,
    /// Shut down at once.
    Terminate,
}

#[cfg(unix)]
struct Signals {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
    quit: tokio::signal::unix::Signal,
}

#[cfg(unix)]
impl Signals {
    pub fn new() -> io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            quit: signal(SignalKind::quit())?,
        })
    }

    pub async fn next(&mut self) -> Signal {
        tokio::select! {
            _ = self.interrupt.recv() => Signal::Interrupt,
            _ = self.terminate.recv() => Signal::Terminate,
            _ = self.quit.recv() => Signal::Terminate,
        }
    }
}

#[cfg(not(unix))]
struct Signals;

#[cfg(not(unix))]
impl Signals {
    pub const fn new() -> io::Result<Self> {
        Ok(Self)
    }

    pub async fn next(&mut self) -> Signal {
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await; // No signal can arrive.
        }
        Signal::Interrupt
    }
}
