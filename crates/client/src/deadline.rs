//! Request and connect timeouts. Their timers run on the client's async runtime, so they also work for callers outside
//! of any runtime.

use std::future::Future;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::networking;
use bonsaidb_wire::runtime::{Handle, sleep};

use crate::Result;

/// Waits on the clock of `runtime`.
pub(crate) fn pause(runtime: &Handle, time: Duration) -> impl Future<Output = ()> + use<> {
    let _context = runtime.enter();
    sleep(time)
}

/// Fails with a request timeout after `time`.
pub(crate) async fn within<T>(
    runtime: &Handle,
    time: Duration,
    response: impl Future<Output = Result<T>>,
) -> Result<T> {
    let timeout = pause(runtime, time);
    tokio::select! {
        biased;
        response = response => response,
        () = timeout => Err(core::Error::Networking(networking::Error::RequestTimeout).into()),
    }
}
