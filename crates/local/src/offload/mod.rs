//! Helpers that run blocking work of async callers on Tokio's blocking pool.

mod cpu_time;
mod scheduler;

pub(crate) use cpu_time::metered_task;
pub use cpu_time::{CpuMeter, with_cpu_meter};
pub(crate) use scheduler::{Scheduler, key_queue_of};
use tokio::runtime::Handle;

/// Runs `work` on a blocking thread of the current runtime, and charges its processor time to the caller's [`CpuMeter`].
///
/// # Errors
///
/// That of `work`, or [`Error::TaskJoin`](crate::Error::TaskJoin) if it panics.
pub async fn run_blocking<T: Send + 'static, E: From<crate::Error> + Send + 'static>(
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, E> {
    offload(&Handle::current(), work).await
}

/// Runs `work` on a thread where it may block.
pub(crate) async fn offload<T: Send + 'static, E: From<crate::Error> + Send + 'static>(
    runtime: &Handle,
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, E> {
    let done = spawn_blocking(runtime, Box::new(|| Box::new(work()))).await;
    *done
        .map_err(crate::Error::from)?
        .downcast()
        .expect("the work returns this type")
}

type Outcome = Box<dyn std::any::Any + Send>;

/// Tokio compiles 5 kB of code for each type of task, so all operations share one.
fn spawn_blocking(
    runtime: &Handle,
    work: Box<dyn FnOnce() -> Outcome + Send>,
) -> tokio::task::JoinHandle<Outcome> {
    #[cfg(feature = "instrument")]
    let work = {
        let caller = tracing::Span::current();
        move || caller.in_scope(work)
    };
    #[cfg(feature = "replication")]
    if let Some(simulator) = bonsaidb_store::environment::simulator() {
        let (sender, outcome) = tokio::sync::oneshot::channel();
        simulator.spawn(Box::new(|| drop(sender.send(work()))));
        return runtime.spawn(async { outcome.await.expect("simulated work does not panic") });
    }
    runtime.spawn_blocking(cpu_time::metered(work))
}
