//! A file wrapper that syncs in small steps, so that bulk writes do not delay WAL syncs on the same disk.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::Backing;

const SYNC_BYTES: usize = 512 << 10;

#[derive(Debug)]
pub(crate) struct IncrementalSync {
    file: Arc<dyn Backing>,
    unsynced_bytes: AtomicUsize,
}

impl IncrementalSync {
    pub(crate) fn new(file: Arc<dyn Backing>) -> Self {
        Self {
            file,
            unsynced_bytes: AtomicUsize::new(0),
        }
    }
}

impl Backing for IncrementalSync {
    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read(offset, buffer)
    }

    fn will_need(&self, bytes: std::ops::Range<u64>) {
        self.file.will_need(bytes);
    }

    fn write(&self, mut offset: u64, bytes: &[u8]) -> io::Result<()> {
        for chunk in bytes.chunks(SYNC_BYTES) {
            if self.unsynced_bytes.load(Ordering::Relaxed) >= SYNC_BYTES {
                // A write that reports a full disk is repeated, which would hide a failed sync.
                self.sync().map_err(io::Error::other)?;
            }
            self.file.write(offset, chunk)?;
            self.unsynced_bytes
                .fetch_add(chunk.len(), Ordering::Relaxed);
            offset += chunk.len() as u64;
        }
        Ok(())
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        self.file.resize(length)
    }

    fn sync(&self) -> io::Result<()> {
        self.unsynced_bytes.store(0, Ordering::Relaxed);
        self.file.sync()
    }

    fn is_unlinked(&self) -> bool {
        self.file.is_unlinked()
    }
}
