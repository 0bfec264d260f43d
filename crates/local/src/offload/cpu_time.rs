//! The measurement of the CPU time that a request uses, including its work on blocking threads, for the server's
//! per-client CPU quotas.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bonsaidb_store::platform::machine::{CPU_TIME_RESOLUTION, thread_cpu_time};

/// Receives the processor time of blocking work.
pub trait CpuMeter: Send + Sync {
    /// Adds time that was spent.
    fn add(&self, time: Duration);
}

/// Reading the processor time is a system call, so it is read at most this often, and shorter polls count by the clock.
const SAMPLE_INTERVAL: Duration = Duration::from_micros(250);

thread_local! {
    static CURRENT: RefCell<Option<Arc<dyn CpuMeter>>> = const { RefCell::new(None) };
    /// The last reading of the processor time of this thread.
    static BASELINE: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) };
}

/// Restores the outer meter, also after a panic.
struct Scope(Option<Arc<dyn CpuMeter>>);

impl Drop for Scope {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// Calls `poll`, and adds its time to `meter`. The blocking work that it starts reports there too, also if its caller stops waiting.
pub fn with_cpu_meter<T>(meter: &Arc<dyn CpuMeter>, poll: impl FnOnce() -> T) -> T {
    let _scope = Scope(CURRENT.replace(Some(Arc::clone(meter))));
    let start = Instant::now();
    let (_, before) = BASELINE
        .get()
        .filter(|(at, _)| start.saturating_duration_since(*at) < SAMPLE_INTERVAL)
        .unwrap_or_else(|| {
            let baseline = (start, thread_cpu_time());
            BASELINE.set(Some(baseline));
            baseline
        });
    let done = poll();
    let elapsed = start.elapsed();
    // A long poll may have been preempted.
    let spent = (elapsed > SAMPLE_INTERVAL.max(CPU_TIME_RESOLUTION)).then(thread_cpu_time);
    meter.add(spent.map_or(elapsed, |now| elapsed.min(now.saturating_sub(before))));
    done
}

fn current_meter() -> Option<Arc<dyn CpuMeter>> {
    CURRENT.try_with(|meter| meter.borrow().clone()).ok()?
}

/// Wraps work that is about to move to another thread.
pub(super) fn metered<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let meter = current_meter();
    move || {
        let Some(meter) = meter else { return work() };
        let before = thread_cpu_time();
        let done = work();
        meter.add(thread_cpu_time().saturating_sub(before));
        done
    }
}

/// Wraps a future that is about to move to another task.
pub(crate) fn metered_task<F: Future>(future: F) -> impl Future<Output = F::Output> {
    let (meter, mut future) = (current_meter(), Box::pin(future));
    std::future::poll_fn(move |context| match &meter {
        Some(meter) => with_cpu_meter(meter, || future.as_mut().poll(context)),
        None => future.as_mut().poll(context),
    })
}
