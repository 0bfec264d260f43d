//! The loaded databases, which are made once and copied for each run.

use std::fs::{self, File};
use std::path::Path;
use std::time::Instant;

use tempfile::TempDir;

use crate::Result;

/// Returns a copy of the engine's loaded database in `folder`. Loads it first if it is not there.
pub fn loaded_copy(engine: &str, folder: &Path) -> Result<TempDir> {
    // A server opens the files of the embedded database.
    let loader = if engine == "client" {
        "embedded"
    } else {
        engine
    };
    let original = folder.join(loader);
    if !original.exists() {
        let (partial, start) = (tempfile::tempdir_in(folder)?, Instant::now());
        let database = crate::open(loader, partial.path())?;
        database.load()?;
        database.close()?;
        fs::rename(partial.path(), &original)?;
        eprintln!("loaded {loader} in {:.1?}", start.elapsed());
    }
    let copy = tempfile::tempdir_in(folder)?;
    copy_contents(&original, copy.path())?;
    Ok(copy)
}

fn copy_contents(source: &Path, target: &Path) -> Result {
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let copy = target.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            fs::create_dir(&copy)?;
            copy_contents(&entry.path(), &copy)?;
        } else {
            fs::copy(entry.path(), &copy)?;
            // Otherwise the first syncs of the run would write the copy.
            File::open(&copy)?.sync_all()?;
        }
    }
    Ok(())
}
