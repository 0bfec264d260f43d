#!/usr/bin/env bash
# openraft 0.10.0-alpha.37, with pipelined appends: when a follower acknowledges an entry, the leader also counts a later empty append
# (the commit notification) as acknowledged, though it has no response. The follower's time in `metrics.heartbeat` is then the
# sending time of that later request: 100 ms below, where the last request that node 3 answered was sent at 0 ms.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
mkdir src
cat >Cargo.toml <<'TOML'
[package]
name = "finding"
edition = "2021"

[dependencies]
futures-util = "=0.3.34"
openraft = "=0.10.0-alpha.37"
openraft-macros = "=0.10.0-alpha.37"
openraft-rt = "=0.10.0-alpha.37"
openraft-rt-tokio = "=0.10.0-alpha.37"
openraft-memstore = "=0.10.0-alpha.37"
tokio = { version = "=1.54.1", features = ["macros", "rt", "test-util"] }

[profile.dev]
debug = false
TOML
cat >src/main.rs <<'RUST'
use std::{collections::BTreeSet, future::Future, io::Cursor, sync::OnceLock, time::Duration};

use futures_util::{Stream, StreamExt};
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::async_runtime::WatchReceiver;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft::network::{v2::RaftNetworkV2, RPCOption};
use openraft::{raft::*, Config, Instant as _, RaftNetworkFactory};
use openraft_memstore::{ClientRequest, IntoMemClientRequest, TypeConfig as C};
use tokio::time::{sleep, Instant};

type Rpc<T> = Result<T, RPCError<C>>;
static START: OnceLock<Instant> = OnceLock::new();

/// A follower that accepts everything, in order. The round trip is 100 ms to node 2, and 300 ms to node 3.
struct Follower(u64);

impl RaftNetworkFactory<C> for Follower {
    type Network = Self;

    async fn new_client(&mut self, node: u64, _: &()) -> Self {
        Self(node)
    }
}

impl RaftNetworkV2<C> for Follower {
    type SnapshotData = Cursor<Vec<u8>>;

    fn stream_append<S>(&mut self, requests: S, _: RPCOption) -> BoxFuture<'_, Rpc<BoxStream<'_, Rpc<StreamAppendResult<C>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<C>> + Send + Unpin + 'static,
    {
        let node = self.0;
        let responses = requests.map(move |request| async move {
            let report = |event| {
                if let (3, Some(start)) = (node, START.get()) {
                    println!("{:?}: {event} an append of {} entries", start.elapsed(), request.entries.len());
                }
            };
            report("node 3 is sent");
            sleep(Duration::from_millis(if node == 2 { 100 } else { 300 })).await;
            report("node 3 has answered");
            Ok(Ok(request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)))
        });
        Box::pin(async { Ok(responses.buffered(8).boxed()) })
    }

    async fn vote(&mut self, request: VoteRequest<C>, _: RPCOption) -> Rpc<VoteResponse<C>> {
        Ok(VoteResponse::new(request.vote, None, true))
    }

    async fn append_entries(&mut self, _: AppendEntriesRequest<C>, _: RPCOption) -> Rpc<AppendEntriesResponse<C>> {
        unreachable!()
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<C>,
        _: SnapshotOf<C, Self::SnapshotData>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        unreachable!()
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    let config = Config { enable_tick: false, heartbeat_interval: 10_000, election_timeout_min: 60_000, election_timeout_max: 120_000, ..Config::default() };
    let (log, machine) = openraft_memstore::new_mem_store();
    let raft = Raft::new(1, config.validate().unwrap().into(), Follower(1), log, machine).await.unwrap();
    raft.initialize(BTreeSet::from([1, 2, 3])).await.unwrap();
    sleep(Duration::from_secs(3)).await;
    let start = START.get_or_init(Instant::now);
    raft.client_write(ClientRequest::make_request("a", 1)).await.unwrap();
    sleep(Duration::from_millis(201)).await;
    let acknowledged = raft.metrics().borrow_watched().heartbeat.as_ref().unwrap()[&3].unwrap();
    println!("{:?}: metrics.heartbeat of node 3 is {:?}", start.elapsed(), start.elapsed() - acknowledged.elapsed());
}
RUST
cargo run --quiet | tee seen
diff - seen <<'SEEN'
0ns: node 3 is sent an append of 1 entries
100ms: node 3 is sent an append of 0 entries
300ms: node 3 has answered an append of 1 entries
301ms: metrics.heartbeat of node 3 is 100ms
SEEN
