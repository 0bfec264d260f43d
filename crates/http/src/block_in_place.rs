//! Work that takes long and waits for nothing.

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

/// From how many bytes on a document keeps a thread long enough for others to notice.
const LONG: usize = 64 << 10;

/// Works on this many bytes. Other tasks of the thread go on elsewhere if that takes long.
pub fn at_work<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    let has_others = || {
        let runtime = Handle::try_current();
        runtime.is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
    };
    if bytes >= LONG && has_others() {
        block_in_place(work)
    } else {
        work()
    }
}
