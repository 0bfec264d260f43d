//! The serving side of a backup that another node makes: it keeps snapshots open, and streams their contents from a
//! blocking thread. That node has authorized the backup.

use std::collections::BTreeMap;
use std::io;
use std::mem::take;
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_local::internal::{LocalSnapshot, SnapshotReader};
use futures_util::future::join;
use serde::Serialize;
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::Result;
use crate::backup_protocol::{BATCH_BYTES, BackupRequest, Batch, Failure, Row, SnapshotRead};
use crate::forwarding::Forwarder;
use crate::mesh::{Responder, encode};
use crate::tasks::{Offload, POLL_INTERVAL, block_on};
use crate::{lock, random};

/// The snapshots by their random ids. The call that has opened one owns it.
pub(crate) type OpenSnapshots = Mutex<BTreeMap<u64, Weak<LocalSnapshot>>>;

impl Forwarder {
    /// Executes a request. Returns the last batch of the response, and pushes those before it.
    pub async fn serve_backup(
        self: &Arc<Self>,
        request: BackupRequest,
        responder: &Responder,
    ) -> crate::Result<Vec<u8>> {
        let (batches, mut queue) = mpsc::channel(1);
        let executed = self.offload(move |this| {
            let mut output = Output {
                items: Vec::new(),
                batches,
            };
            let (opened, end) = match this.execute_backup(request, &mut output) {
                Ok(opened) => (opened, Ok(())),
                Err(error) if error.is_damage() => (None, Err(Failure::Damage(error.to_string()))),
                Err(error) => (None, Err(Failure::Other(error.to_string()))),
            };
            Ok((opened, output.batch(Some(end))?))
        });
        let pushed = async move {
            while let Some(batch) = queue.recv().await {
                responder.push(batch).await?;
            }
            io::Result::Ok(())
        };
        let (executed, pushed) = join(executed, pushed).await;
        let (opened, last) = executed?;
        if let Some(snapshot) = opened {
            // A push fails once the caller has cancelled, or its connection is gone.
            while responder.push(encode(&Batch::default())?).await.is_ok() {
                sleep(POLL_INTERVAL * 4).await;
            }
            // It may be the last holder of memtables, which take a while to free.
            self.offload(move |_| {
                drop(snapshot);
                Ok(())
            })
            .await?;
        }
        pushed?;
        Ok(last)
    }

    /// Returns the snapshot that the request has opened.
    fn execute_backup(
        &self,
        request: BackupRequest,
        output: &mut Output,
    ) -> Result<Option<Arc<LocalSnapshot>>> {
        match request {
            BackupRequest::Open { group, is_stale } => {
                let snapshot = Arc::new(self.local_snapshot(group, is_stale)?);
                let id = u64::from_le_bytes(random()?);
                let mut open = lock(&self.backup_snapshots);
                open.retain(|_, snapshot| snapshot.strong_count() > 0);
                open.insert(id, Arc::downgrade(&snapshot));
                drop(open);
                output.push(&(id, &snapshot.info))?;
                output.flush().map(|()| Some(snapshot))
            }
            BackupRequest::Read(id, request) => {
                let snapshot = lock(&self.backup_snapshots)
                    .get(&id)
                    .and_then(Weak::upgrade);
                let snapshot =
                    snapshot.ok_or_else(|| io::Error::other("the snapshot is closed"))?;
                read(&snapshot, request, output).map(|()| None)
            }
            BackupRequest::TrimHistory { group, last } => {
                self.trim_as_leader(group, last).map(|()| None)
            }
        }
    }
}

fn read(snapshot: &LocalSnapshot, request: SnapshotRead, output: &mut Output) -> Result<()> {
    match request {
        SnapshotRead::Documents(collection) => {
            snapshot.visit_documents(&collection, &mut |page| output.push(&page))
        }
        SnapshotRead::Keys => snapshot.visit_keys(&mut |key, entry| {
            output.push_row(key, entry.map(|entry| Bytes::from(entry.encode(None))))
        }),
        SnapshotRead::Values(keys) => snapshot.visit_values(&keys, &mut |key, value| {
            output.push_row(key, value.map(|value| value.map(Bytes::from)))
        }),
        SnapshotRead::Presence(keys) => output.push(&snapshot.presence(&keys)?),
        SnapshotRead::History => {
            snapshot.visit_history(&mut |id, changes| output.push_row(id, changes.map(Bytes::from)))
        }
        SnapshotRead::TransactionsAfter(id) => output.push(&snapshot.transactions_after(id)?),
        SnapshotRead::Marks(repository) => output.push(&snapshot.marks(&repository)?),
        SnapshotRead::WriteMarks(repository, marks) => snapshot.write_marks(&repository, &marks),
    }
}

/// The writer of a response. It blocks under back-pressure.
struct Output {
    items: Vec<u8>,
    batches: mpsc::Sender<Vec<u8>>,
}

impl Output {
    fn push(&mut self, item: &impl Serialize) -> Result<()> {
        self.items.extend(encode(item)?);
        if self.items.len() >= BATCH_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    /// Sends the damage of one value in its place. Any other error ends the response.
    fn push_row(&mut self, key: impl Serialize, value: Result<impl Serialize>) -> Result<()> {
        let row: Row<_, _> = match value {
            Err(error) if error.is_damaged_data() => (key, Err(error.to_string())),
            value => (key, Ok(value?)),
        };
        self.push(&row)
    }

    fn flush(&mut self) -> Result<()> {
        let batch = self.batch(None)?;
        block_on(self.batches.send(batch)).map_err(|_| bonsaidb_store::Error::Cancelled.into())
    }

    fn batch(&mut self, end: Option<Result<(), Failure>>) -> io::Result<Vec<u8>> {
        let items = take(&mut self.items).into();
        encode(&Batch { items, end })
    }
}
