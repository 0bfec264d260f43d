//! Helpers for running commands and for retrying.

use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

/// The timeout of any step in a cluster without faults.
pub const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs a command and returns what it prints. Fails when the command does.
pub fn output(command: &mut Command) -> Result<String> {
    let output = command.output();
    let output = output.with_context(|| format!("cannot run {command:?}"))?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    let status = output.status;
    ensure!(status.success(), "{command:?}: {status}\n{printed}{errors}");
    Ok(printed.into_owned())
}

/// Repeats an attempt until it succeeds, for at most [`RETRY_TIMEOUT`].
pub fn retry<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let begin = Instant::now();
    loop {
        match attempt() {
            Err(_) if begin.elapsed() < RETRY_TIMEOUT => sleep(Duration::from_millis(100)),
            result => return result.with_context(|| format!("gave up after {RETRY_TIMEOUT:?}")),
        }
    }
}
