//! The resources of the machine and the process: memory, processor time and open files.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub use self::unix::*;
#[cfg(windows)]
pub use self::windows::*;

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn the_size_of_memory_is_known() {
        assert!((1 << 28..1 << 46).contains(&memory_bytes().unwrap()));
    }

    #[test]
    fn processor_time_counts_work_and_not_sleep() {
        let (start, before) = (Instant::now(), thread_cpu_time());
        std::thread::sleep(Duration::from_millis(200));
        let target = before + Duration::from_millis(100);
        assert!(thread_cpu_time() < target);
        while thread_cpu_time() < target {
            assert!(start.elapsed() < Duration::from_secs(60));
        }
        assert!(start.elapsed() > Duration::from_millis(250));
    }
}
