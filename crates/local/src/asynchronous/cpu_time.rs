//! Processor time that async operations spend on blocking threads, for servers that share it among clients.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

/// Receives the processor time of blocking work.
pub trait CpuMeter: Send + Sync {
    /// Adds time that was spent.
    fn add(&self, time: Duration);
}

thread_local! {
    static CURRENT: RefCell<Option<Arc<dyn CpuMeter>>> = const { RefCell::new(None) };
}

/// Restores the outer meter, also after a panic.
struct Scope(Option<Arc<dyn CpuMeter>>);

impl Drop for Scope {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// Has the blocking work that `poll` starts report to `meter`, also if its caller stops waiting.
pub fn with_cpu_meter<T>(meter: Arc<dyn CpuMeter>, poll: impl FnOnce() -> T) -> T {
    let _scope = Scope(CURRENT.replace(Some(meter)));
    poll()
}

/// Wraps work that is about to move to another thread.
pub(super) fn metered<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let meter = CURRENT.with_borrow(Clone::clone);
    move || {
        let Some(meter) = meter else { return work() };
        let before = thread_cpu_time();
        let done = work();
        meter.add(thread_cpu_time().saturating_sub(before));
        done
    }
}

/// Returns the processor time of this thread. It is zero on systems that do not tell.
fn thread_cpu_time() -> Duration {
    #[cfg(any(target_os = "linux", target_os = "macos"))]
    return rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime)
        .try_into()
        .unwrap_or_default();
    #[cfg(not(any(target_os = "linux", target_os = "macos")))]
    Duration::ZERO
}
