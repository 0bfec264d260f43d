//! The logger of `serve`: text or JSON on standard error.

use std::io;

use clap::ValueEnum;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, fmt};

/// The log format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Log {
    /// Human-readable text.
    Text,
    /// A line of JSON for each event.
    Json,
}

impl Log {
    /// Installs the logger, unless the program has one. `RUST_LOG` sets the levels.
    pub fn install(self) {
        let wanted = wanted_levels();
        let targets = Targets::new()
            .with_default(wanted.default_level().unwrap_or(LevelFilter::INFO))
            // `bonsaidb-cluster` logs the relevant Raft events itself.
            .with_target("openraft", LevelFilter::OFF)
            .with_targets(wanted);
        let log = fmt::layer().with_writer(io::stderr);
        let all = tracing_subscriber::registry();
        let _ = match self {
            Self::Text => {
                // This also turns on escape sequences in a Windows console.
                let log = log.with_ansi(console::colors_enabled_stderr());
                all.with(log.with_filter(targets)).try_init()
            }
            Self::Json => {
                let log = log.json().flatten_event(true);
                all.with(log.with_filter(targets)).try_init()
            }
        };
    }
}

/// Reads `RUST_LOG`, such as `warn,bonsaidb_server=debug`.
fn wanted_levels() -> Targets {
    let text = std::env::var("RUST_LOG").unwrap_or_default();
    if text.is_empty() {
        return Targets::new();
    }
    text.parse::<Targets>().unwrap_or_else(|error| {
        eprintln!("RUST_LOG is ignored: {error}");
        Targets::new()
    })
}
