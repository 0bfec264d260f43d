//! Concurrent and multipart uploads, which hide S3's latency per object.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::AmazonS3;
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutPayload};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::Error;

/// The limit on uploads in flight, both in objects and in MiB. A larger object is uploaded alone.
const IN_FLIGHT_MAX: u32 = 32;
const UNIT_BYTES: usize = 1 << 20;
/// The part size of multipart uploads. Each part is retried separately.
const PART_BYTES: usize = 8 << 20;
const PARTS_IN_FLIGHT_MAX: usize = 4;

/// Stores an object atomically.
pub(crate) async fn write(
    client: AmazonS3,
    path: Path,
    content: Bytes,
) -> Result<(), object_store::Error> {
    if content.len() <= PART_BYTES {
        client.put(&path, content.into()).await?;
        return Ok(());
    }
    let mut upload = client.put_multipart(&path).await?;
    let starts = (0..content.len()).step_by(PART_BYTES);
    let parts = starts.map(|start| {
        let end = content.len().min(start + PART_BYTES);
        upload.put_part(PutPayload::from(content.slice(start..end)))
    });
    let parts = stream::iter(parts.collect::<Vec<_>>());
    let sent = parts.buffer_unordered(PARTS_IN_FLIGHT_MAX);
    let mut stored = sent.try_for_each(|()| async { Ok(()) }).await;
    if stored.is_ok() {
        stored = upload.complete().await.map(drop);
    }
    if stored.is_err() {
        // Uploaded parts would otherwise stay, and be billed.
        let _ = upload.abort().await;
    }
    stored
}

/// The limiter of uploads in flight, and their first failure.
#[derive(Clone)]
pub(crate) struct Uploads {
    free: Arc<Semaphore>,
    failed: Arc<Mutex<Option<Error>>>,
}

impl Uploads {
    pub fn new() -> Self {
        Self {
            free: Arc::new(Semaphore::new(IN_FLIGHT_MAX as usize)),
            failed: Arc::default(),
        }
    }

    /// Waits for a permit to upload an object.
    pub async fn permit(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from(bytes.div_ceil(UNIT_BYTES)).unwrap_or(IN_FLIGHT_MAX);
        let free = Arc::clone(&self.free);
        free.acquire_many_owned(units.clamp(1, IN_FLIGHT_MAX))
            .await
            .ok()
    }

    /// Waits until all uploads have completed or failed.
    pub async fn finish(&self) {
        let _ = self.free.acquire_many(IN_FLIGHT_MAX).await;
    }

    pub fn fail(&self, error: Error) {
        self.failed().get_or_insert(error);
    }

    pub fn have_failed(&self) -> bool {
        self.failed().is_some()
    }

    /// Takes the first failure since the last call.
    pub fn take_failure(&self) -> Option<Error> {
        self.failed().take()
    }

    fn failed(&self) -> MutexGuard<'_, Option<Error>> {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
