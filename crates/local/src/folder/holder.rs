//! The file `lock_holder`, which names the process that writes to a folder, for the error of another one that tries to open it.
//!
//! It is only advice: it is not synced, and all errors are ignored. The process locks it, so a file that a crash has left names nobody.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::{env, process};

use bonsaidb_store::{Backing, Folder, OpenMode};

use crate::sync::lock;

/// No database can have this name.
const FILE: &str = "lock_holder";

/// The greatest length of the file.
const FILE_BYTES_MAX: usize = 1_024;

/// The record of this process in a folder. Dropping it removes the file.
pub struct LockHolder {
    folder: Arc<dyn Folder>,
    process_id: u32,
    file: Mutex<Option<Arc<dyn Backing>>>,
    is_removed: AtomicBool,
}

impl LockHolder {
    /// Records this process, which has the exclusive lock of the folder.
    pub fn record(folder: Arc<dyn Folder>) -> Self {
        let (process_id, program) = (process::id(), program().unwrap_or_default());
        let text = format!("{process_id}\n{program}\n");
        let file = folder.open(FILE, OpenMode::LockExclusive).ok();
        if let Some(file) = &file {
            // A file that a crash has left may be longer.
            let _ = file
                .write(0, text.as_bytes())
                .and_then(|()| file.resize(text.len() as u64));
        }
        Self {
            folder,
            process_id,
            file: Mutex::new(file),
            is_removed: AtomicBool::new(false),
        }
    }

    /// Whether this process still has the folder.
    #[cfg(feature = "shared")]
    pub fn is_held(&self) -> bool {
        !self.is_removed.load(Ordering::Acquire)
    }

    /// Removes the file. This must precede the release of the folder's lock, after which the file is another process's.
    pub fn remove(&self) {
        self.is_removed.store(true, Ordering::Release);
        // A child of `fork` leaves the file of its parent. Windows removes no locked file, so it is closed first.
        let is_closed = process::id() == self.process_id && lock(&self.file).take().is_some();
        if is_closed {
            let _ = self.folder.remove_if_exists(FILE);
        }
    }
}

impl Drop for LockHolder {
    fn drop(&mut self) {
        self.remove();
    }
}

/// Returns the file name of this program.
pub fn program() -> Option<String> {
    Some(
        env::current_exe()
            .ok()?
            .file_name()?
            .to_string_lossy()
            .into_owned(),
    )
}

/// Returns the id and the program of the process that has recorded itself, if it still has the folder open.
pub fn read(folder: &dyn Folder) -> Option<(u32, Option<String>)> {
    if folder.open(FILE, OpenMode::LockShared).err()?.kind() != ErrorKind::WouldBlock {
        return None;
    }
    let file = folder.open(FILE, OpenMode::Read).ok()?;
    let mut buffer = [0; FILE_BYTES_MAX];
    let bytes = buffer.get_mut(..usize::try_from(file.length().ok()?).ok()?)?;
    file.read(0, bytes).ok()?;
    let (id, rest) = str::from_utf8(bytes).ok()?.split_once('\n')?;
    let program = rest.strip_suffix('\n');
    let program = program.filter(|name| !name.is_empty() && !name.contains(char::is_control));
    Some((id.parse().ok()?, program.map(str::to_owned)))
}
