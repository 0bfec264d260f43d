//! The end of the WAL as an opening has found it, which may be only in the page cache.
//!
//! A killed process leaves its last write unsynced. After a failed sync, Linux even marks the pages as clean, so another
//! sync is not enough: they have to be written again. All earlier groups were durable before the last one was written.

use std::sync::Mutex;

use super::segment::{Header, path_of};
use crate::error::{Result, SYNC, WRITE};
use crate::fs::{Folder, OpenMode, WAL_FOLDER};
use crate::sync::lock;

/// The parts of the last segment that may not be durable.
#[derive(Debug)]
pub(super) struct Tail {
    pub header: Header,
    pub length: u64,
    /// The frames of the last group, and the offset after them.
    pub frames: Vec<u8>,
    pub end: u64,
}

/// The recovered tail, until it is durable. Meanwhile no segment is created or removed, and no checkpoint is written.
#[derive(Debug, Default)]
pub(super) struct UnsyncedTail(pub Mutex<Option<Tail>>);

impl UnsyncedTail {
    pub fn sync(&self, folder: &dyn Folder) -> Result<()> {
        let mut unsynced = lock(&self.0);
        let Some(tail) = &*unsynced else {
            return Ok(());
        };
        let path = &path_of(tail.header.id);
        let failed = |action| move |cause| folder.error(action, path, cause);
        let file = folder.open(path, OpenMode::Write).map_err(failed("open"))?;
        let written = file
            .resize(tail.length)
            .and_then(|()| file.write(0, &tail.header.encode()))
            .and_then(|()| file.write(tail.end - tail.frames.len() as u64, &tail.frames));
        // On a full disk, this is still enough after a kill.
        file.sync().map_err(failed(SYNC))?;
        written.map_err(failed(WRITE))?;
        folder.sync_folder(WAL_FOLDER)?;
        *unsynced = None;
        Ok(())
    }
}
