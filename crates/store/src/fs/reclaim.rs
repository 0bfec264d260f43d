//! Gradual deletion of large files. Freeing gigabytes at once would stall WAL syncs.

use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use super::Backing;

const STEP_BYTES: u64 = 2 << 20;
const PAUSE: Duration = Duration::from_millis(20);

/// Frees an unlinked file without readers, in the background. If that fails, or the process ends, closing frees the
/// rest.
pub(crate) fn reclaim(file: Arc<dyn Backing>) {
    if file.length().is_ok_and(|length| length > 8 * STEP_BYTES) {
        let thread = thread::Builder::new().name("bonsaidb-reclaim".to_owned());
        let _ = thread.spawn(move || shrink(&*file));
    }
}

fn shrink(file: &dyn Backing) -> io::Result<()> {
    // The file may have another hard link.
    if !file.is_unlinked() {
        return Ok(());
    }
    let mut length = file.length()?;
    while length > 0 {
        let allocated = file.allocated_bytes()?;
        length = length.saturating_sub(STEP_BYTES);
        file.resize(length)?;
        if file.allocated_bytes()? < allocated {
            file.sync()?;
            thread::sleep(PAUSE);
        }
    }
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use crate::fs::{DiskFolder, Folder, OpenMode};

    #[test]
    fn a_file_shrinks_only_when_it_is_unlinked() {
        let root = tempfile::tempdir().unwrap();
        let folder = DiskFolder::new(root.path());
        let file = folder.open("a", OpenMode::Create).unwrap();
        file.write(2 * STEP_BYTES, b"!").unwrap();
        std::fs::hard_link(folder.locate("a"), folder.locate("b")).unwrap();
        for (name, left) in [("a", 2 * STEP_BYTES + 1), ("b", 0)] {
            folder.remove(name).unwrap();
            shrink(&*file).unwrap();
            assert_eq!(file.length().unwrap(), left);
        }
    }
}
