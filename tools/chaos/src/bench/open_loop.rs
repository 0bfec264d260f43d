//! Open-loop load: requests start on a schedule, regardless of responses. Latency counts from the scheduled start,
//! which avoids coordinated omission.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use bonsaidb::client::AsyncRemoteDatabase;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::measure::VALUE_BYTES;
use super::scenario::Document;

pub struct Request {
    pub is_write: bool,
    pub start: Instant,
    pub latency: Duration,
    /// With the document that a write has inserted.
    pub outcome: Result<Option<Document>>,
}

/// Inserts `per_second` small documents and reads as many random ones of `stored`, on each connection in turn, until `is_over`.
pub fn run(
    runtime: &Runtime,
    connections: &[AsyncRemoteDatabase],
    stored: &[Document],
    per_second: u32,
    is_over: impl Fn() -> bool,
) -> Vec<Request> {
    let (mut start, mut requests) = (Instant::now(), JoinSet::new());
    let turns = connections
        .iter()
        .flat_map(|database| [(database, true), (database, false)]);
    for (database, is_write) in turns.cycle().take_while(|_| !is_over()) {
        start += Duration::from_millis(500) / per_second;
        // The timers of the runtime would add up to a millisecond.
        sleep(start.saturating_duration_since(Instant::now()));
        let (database, document) = (database.clone(), stored[fastrand::usize(..stored.len())]);
        let request = async move {
            let outcome = if is_write {
                Document::insert(database, VALUE_BYTES).await.map(Some)
            } else {
                document.check(database).await.map(|()| None)
            };
            Request {
                is_write,
                start,
                latency: start.elapsed(),
                outcome,
            }
        };
        requests.spawn_on(request, runtime.handle());
    }
    runtime.block_on(requests.join_all())
}
