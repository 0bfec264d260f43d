//! The snapshot of a database on another node, as a backup reads it. All methods block.

use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::internal::request::change::Change;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_engine::Error;
use bonsaidb_engine::kv::Entry;
use bonsaidb_local::internal::{Presence, SnapshotInfo, SnapshotReader, Visitor};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::Result;
use crate::NodeId;
use crate::backup_protocol::{BATCH_BYTES, BackupRequest, Batch, Failure, Row, SnapshotRead};
use crate::forwarding::Forwarder;
use crate::mesh::{Call, encode};
use crate::protocol::PeerRequest;
use crate::tasks::block_on;

/// Detects a hanging disk. The failure detector notices a dead node much sooner.
const BATCH_TIMEOUT: Duration = Duration::from_secs(300);

/// The stream of items that answers a request. It holds one batch.
pub(super) struct Response {
    node: NodeId,
    call: Call,
    batch: Batch,
    read_bytes: usize,
}

impl Response {
    pub fn of(forwarder: &Forwarder, node: NodeId, request: BackupRequest) -> Result<Self> {
        let request = PeerRequest::Backup(request);
        let call = forwarder
            .node
            .mesh
            .send(node, request.lane(), encode(&request)?);
        Ok(Self {
            node,
            call: wait(forwarder, node, call)?,
            batch: Batch::default(),
            read_bytes: 0,
        })
    }

    pub fn next<T: DeserializeOwned>(&mut self, forwarder: &Forwarder) -> Result<Option<T>> {
        while self.read_bytes == self.batch.items.len() {
            match &self.batch.end {
                None => {}
                Some(Ok(())) => return Ok(None),
                Some(Err(Failure::Damage(text))) => return Err(damaged(self.node, text)),
                Some(Err(Failure::Other(text))) => return Err(failed(self.node, text)),
            }
            (self.batch, self.read_bytes) = (wait(forwarder, self.node, self.call.receive())?, 0);
        }
        let (item, rest) = postcard::take_from_bytes(&self.batch.items[self.read_bytes..])
            .map_err(core::Error::protocol)?;
        self.read_bytes = self.batch.items.len() - rest.len();
        Ok(Some(item))
    }

    fn first<T: DeserializeOwned>(&mut self, forwarder: &Forwarder) -> Result<T> {
        self.next(forwarder)?
            .ok_or_else(|| failed(self.node, "the response is empty"))
    }
}

/// Blocks for a response while its node is up.
fn wait<T>(
    forwarder: &Forwarder,
    node: NodeId,
    response: impl Future<Output = std::io::Result<T>>,
) -> Result<T> {
    let begun = Instant::now();
    let is_lost = || forwarder.peers.is_down(node) || begun.elapsed() > BATCH_TIMEOUT;
    block_on(
        forwarder
            .node
            .ticker
            .abort_if(is_lost, async { Ok(response.await?) }),
    )
    .map_err(|_| failed(node, "it does not respond"))
}

fn failed(node: NodeId, text: &str) -> Error {
    core::Error::unavailable(format!("node {node:016x}: {text}")).into()
}

fn damaged(node: NodeId, text: &str) -> Error {
    Error::damaged(format!("node {node:016x} ({text})"))
}

pub(super) struct RemoteSnapshot {
    forwarder: Arc<Forwarder>,
    /// The call that keeps the snapshot open.
    open: Response,
    id: u64,
    info: SnapshotInfo,
}

impl RemoteSnapshot {
    pub fn open(
        forwarder: &Arc<Forwarder>,
        node: NodeId,
        group: u64,
        is_stale: bool,
    ) -> Result<Self> {
        let mut open = Response::of(forwarder, node, BackupRequest::Open { group, is_stale })?;
        let (id, info) = open.first(forwarder)?;
        Ok(Self {
            forwarder: Arc::clone(forwarder),
            open,
            id,
            info,
        })
    }

    fn send(&self, read: SnapshotRead) -> Result<Response> {
        Response::of(
            &self.forwarder,
            self.open.node,
            BackupRequest::Read(self.id, read),
        )
    }

    fn get<T: DeserializeOwned>(&self, read: SnapshotRead) -> Result<T> {
        self.send(read)?.first(&self.forwarder)
    }

    fn visit<T: DeserializeOwned>(
        &self,
        read: SnapshotRead,
        mut visit: impl FnMut(T) -> Result<()>,
    ) -> Result<()> {
        let mut response = self.send(read)?;
        while let Some(item) = response.next(&self.forwarder)? {
            visit(item)?;
        }
        Ok(())
    }

    fn visit_rows<K: DeserializeOwned, V: DeserializeOwned>(
        &self,
        read: SnapshotRead,
        mut visit: impl FnMut(K, Result<V>) -> Result<()>,
    ) -> Result<()> {
        self.visit(read, |(key, value): Row<K, V>| {
            visit(key, value.map_err(|text| damaged(self.open.node, &text)))
        })
    }
}

/// Splits keys into requests.
fn batches(keys: &[Vec<u8>]) -> impl Iterator<Item = Vec<Vec<u8>>> {
    let mut bytes = 0;
    let is_last = move |key: &Vec<u8>| {
        bytes = bytes % BATCH_BYTES + key.len();
        bytes >= BATCH_BYTES
    };
    keys.split_inclusive(is_last).map(<[_]>::to_vec)
}

impl SnapshotReader for RemoteSnapshot {
    fn info(&self) -> &SnapshotInfo {
        &self.info
    }

    fn visit_documents(
        &self,
        collection: &CollectionName,
        visit: &mut dyn FnMut(Page) -> Result<()>,
    ) -> Result<()> {
        self.visit(SnapshotRead::Documents(collection.clone()), visit)
    }

    fn visit_keys(&self, visit: Visitor<'_, Entry>) -> Result<()> {
        self.visit_rows(SnapshotRead::Keys, |key: Vec<u8>, value: Result<Bytes>| {
            visit(&key, value.and_then(|value| Entry::decode(&key, &value)))
        })
    }

    fn visit_values(&self, keys: &[Vec<u8>], visit: Visitor<'_, Option<Vec<u8>>>) -> Result<()> {
        let mut visit = |key: Vec<u8>, value: Result<Option<Bytes>>| {
            visit(&key, value.map(|value| value.map(Bytes::into_vec)))
        };
        batches(keys).try_for_each(|keys| self.visit_rows(SnapshotRead::Values(keys), &mut visit))
    }

    fn presence(&self, keys: &[Vec<u8>]) -> Result<Vec<Presence>> {
        let states = batches(keys).map(|keys| self.get(SnapshotRead::Presence(keys)));
        Ok(states.collect::<Result<Vec<Vec<_>>>>()?.concat())
    }

    fn visit_history(
        &self,
        visit: &mut dyn FnMut(u64, Result<Vec<u8>>) -> Result<()>,
    ) -> Result<()> {
        self.visit_rows(SnapshotRead::History, |id, changes| {
            visit(id, changes.map(Bytes::into_vec))
        })
    }

    fn transactions_after(&self, id: u64) -> Result<Change> {
        self.get(SnapshotRead::TransactionsAfter(id))
    }

    fn marks(&self, repository: &str) -> Result<Vec<u8>> {
        self.get(SnapshotRead::Marks(repository.to_owned()))
    }

    fn write_marks(&self, repository: &str, marks: &[u8]) -> Result<()> {
        self.visit(
            SnapshotRead::WriteMarks(repository.to_owned(), marks.to_vec()),
            Ok,
        )
    }
}
