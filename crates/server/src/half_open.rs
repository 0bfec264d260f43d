//! Protection against connection floods: a bounded set of accepted connections that are idle or still in a handshake,
//! which evicts the oldest.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_engine::sync::lock;
use tokio::task::AbortHandle;

/// The limit per listener. A new connection evicts the oldest one.
const HALF_OPEN_MAX: usize = 1_024;

/// The half-open connections of a listener.
#[derive(Clone, Debug, Default)]
pub struct HalfOpen(Arc<Mutex<VecDeque<(AbortHandle, ActivityFlag)>>>);

/// A flag that exempts a connection from eviction while the protocol or a service handles it.
#[derive(Clone, Debug, Default)]
pub struct ActivityFlag(Arc<AtomicBool>);

impl ActivityFlag {
    /// Sets the flag.
    pub fn set_active(&self, is_active: bool) {
        self.0.store(is_active, Ordering::Relaxed);
    }
}

impl HalfOpen {
    /// Spawns the task of a new connection.
    pub fn begin<F: Future<Output = ()> + Send + 'static>(
        &self,
        connection: impl FnOnce(ActivityFlag) -> F,
    ) {
        let activity = ActivityFlag::default();
        let begun = tokio::spawn(connection(activity.clone()));
        let mut half_open = lock(&self.0);
        if half_open.len() >= HALF_OPEN_MAX {
            half_open.retain(|(task, ActivityFlag(is_active))| {
                !task.is_finished() && !is_active.load(Ordering::Relaxed)
            });
        }
        if half_open.len() >= HALF_OPEN_MAX
            && let Some((oldest, _)) = half_open.pop_front()
        {
            oldest.abort();
        }
        half_open.push_back((begun.abort_handle(), activity));
    }
}
