//! The memory and processor time of servers, from `/proc`.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};

use super::server::Server;

/// The unit of times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

pub struct Usage {
    pub cpu: Duration,
    pub rss_mib: u32,
    pub peak_rss_mib: u32,
}

impl Usage {
    pub fn of(server: &Server) -> Result<Self> {
        let process = server.process_id()?;
        let status = fs::read_to_string(format!("/proc/{process}/status"))?;
        let mib = |name| {
            let kib = status
                .split_whitespace()
                .skip_while(|word| *word != name)
                .nth(1);
            anyhow::Ok(kib.context("a server has ended")?.parse::<u32>()? / 1024)
        };
        Ok(Self {
            cpu: cpu_time(&[process])?,
            rss_mib: mib("VmRSS:")?,
            peak_rss_mib: mib("VmHWM:")?,
        })
    }

    pub fn reset_peak(server: &Server) -> Result<()> {
        Ok(fs::write(
            format!("/proc/{}/clear_refs", server.process_id()?),
            "5",
        )?)
    }
}

/// The user and system time that these processes have used together.
pub fn cpu_time(process_ids: &[u32]) -> Result<Duration> {
    let mut ticks = 0;
    for process in process_ids {
        let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
        let (_, fields) = stat.rsplit_once(')').context("a process has no name")?;
        for user_or_system in fields.split_whitespace().skip(11).take(2) {
            ticks += user_or_system.parse::<u32>()?;
        }
    }
    Ok(TICK * ticks)
}
