//! The resources of the machine on Windows.

use std::io;
use std::time::Duration;

/// The step by which [`thread_cpu_time`] advances: one tick of the scheduler.
pub const CPU_TIME_RESOLUTION: Duration = Duration::from_micros(15_625);

/// Returns the size of physical memory, if it is known.
pub fn memory_bytes() -> Option<u64> {
    Some(winsafe::GlobalMemoryStatusEx().ok()?.ullTotalPhys)
}

/// Returns the processor time of this thread.
pub fn thread_cpu_time() -> Duration {
    let (_, _, kernel, user) = winsafe::HTHREAD::GetCurrentThread()
        .GetThreadTimes()
        .unwrap_or_default();
    // Both count in units of 100 ns.
    Duration::from_nanos(u64::from(kernel) + u64::from(user)) * 100
}

/// Leaves the priority as it is: Windows schedules strictly by priority, so a busy process would starve the thread.
pub fn lower_thread_priority(_niceness: i32) {}

/// Does nothing, since a process may have millions of handles.
///
/// # Errors
///
/// None on this system.
pub fn raise_open_file_limit() -> io::Result<()> {
    Ok(())
}
