//! Tests of several processes on one folder. Two openings in one process meet as two processes do.

pub mod child;
mod commands;
mod crossings;
mod faults;
mod guests;
#[cfg(unix)] // Their proxy is a Unix socket.
mod lost_responses;
mod processes;
mod releases;

use std::fmt::{Debug, Display};
use std::path::Path;

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

type Result<T = ()> = anyhow::Result<T>;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
#[index(votes)]
struct Task {
    title: String,
    votes: u64,
}

fn task(title: &str) -> Task {
    Task {
        title: title.to_owned(),
        votes: 0,
    }
}

fn shared(folder: impl AsRef<Path>) -> StorageConfiguration {
    StorageConfiguration::new(folder).shared(true)
}

fn open(folder: impl AsRef<Path>) -> Result<Database> {
    Ok(Database::open::<Task>(
        shared(folder).lock_wait(std::time::Duration::from_secs(60)),
    )?)
}

#[track_caller]
fn fails_with<T: Debug>(part: &str, result: std::result::Result<T, impl Display>) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(part), "{message}");
}
