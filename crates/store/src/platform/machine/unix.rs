//! The resources of the machine on Unix.

use std::io;
use std::time::Duration;

use rustix::process::{self, Resource, Rlimit};
use rustix::time::{ClockId, clock_gettime};

/// The step by which [`thread_cpu_time`] advances.
pub const CPU_TIME_RESOLUTION: Duration = Duration::from_micros(1);

/// The limit of open files that every macOS grants.
const OPEN_MAX: u64 = 10_240;

/// Returns the size of physical memory, if it is known.
#[cfg(not(target_os = "macos"))]
pub fn memory_bytes() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kibibytes.checked_mul(1024)
}

/// Returns the size of physical memory, if it is known.
#[cfg(target_os = "macos")]
pub fn memory_bytes() -> Option<u64> {
    use sysctl::{Ctl, Sysctl};

    Ctl::new("hw.memsize")
        .ok()?
        .value_string()
        .ok()?
        .parse()
        .ok()
}

/// Returns the processor time of this thread.
pub fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime)
        .try_into()
        .unwrap_or_default()
}

/// Lowers the priority of this thread. Only Linux has a niceness for each thread.
pub fn lower_thread_priority(niceness: i32) {
    if cfg!(target_os = "linux")
        && process::getpriority_process(None).is_ok_and(|present| present < niceness)
    {
        let _ = process::setpriority_process(None, niceness);
    }
}

/// Raises this process's limit of open files as far as it may.
///
/// # Errors
///
/// The refusal of the system.
pub fn raise_open_file_limit() -> io::Result<()> {
    let limit = process::getrlimit(Resource::Nofile);
    let set = |current| process::setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    // macOS reports no maximum, and may refuse an unlimited number.
    Ok(set(limit.maximum).or_else(|_| set(limit.current.map(|current| current.max(OPEN_MAX))))?)
}
