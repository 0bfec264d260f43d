//! Tests of the claims in `docs/guide/desktop.md` that need a process of their own.

// These use libfaketime and `/proc`.
#[cfg(target_os = "linux")]
mod clock;
#[cfg(target_os = "linux")]
mod footprint;
mod instances;

use std::time::{Duration, SystemTime};

use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(title)]
struct Note {
    title: String,
    text: String,
    #[expires]
    until: Option<SystemTime>,
}

impl Note {
    fn expiring(hours: u32) -> Self {
        Self {
            title: hours.to_string(),
            text: String::new(),
            until: Some(SystemTime::now() + hours * HOUR),
        }
    }
}
