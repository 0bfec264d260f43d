//! Three servers that take over from each other: the leader is killed, or stands still, every few seconds. What writes, reads
//! and subscribes meanwhile is written as for one server, and goes on.
//!
//! ```text
//! cargo run --example cluster [SECONDS]
//! ```

#[cfg(feature = "network")]
mod servers;

#[cfg(feature = "network")]
use servers::main;

/// Servers are behind a feature, so that the other examples build fast. Cargo does not turn one on for an example.
#[cfg(not(feature = "network"))]
fn main() -> std::io::Result<()> {
    let status = std::process::Command::new(env!("CARGO"))
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .args(["run", "--features", "network", "--example", "cluster"])
        .args((!cfg!(debug_assertions)).then_some("--release"))
        .arg("--")
        .args(std::env::args().skip(1))
        .status()?;
    std::process::exit(status.code().unwrap_or(1))
}
