//! A helper that runs CPU-heavy work of an HTTP handler, such as converting large JSON, without stalling other tasks on
//! its Tokio thread.

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

/// The input size from which work delays other tasks noticeably.
const BLOCKING_BYTES_MIN: usize = 64 << 10;

/// Runs `work` on an input of `bytes`. For a large one, it first moves the thread's other tasks away.
pub fn run_cpu_bound<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    let is_multi_threaded = || {
        let runtime = Handle::try_current();
        runtime.is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
    };
    if bytes >= BLOCKING_BYTES_MIN && is_multi_threaded() {
        block_in_place(work)
    } else {
        work()
    }
}
