//! Making a database: in memory first, then its file as a whole.
//!
//! So it takes one sync of the file, whatever is put into it, and a crash leaves all of that or nothing.

use std::sync::Arc;

use crate::database::Database;
use crate::error::Error;
use crate::files::{DATA_FILE, Files, io_error};
use crate::folder::{Folder, MemoryFolder, OpenMode};
use crate::load::first_rows;
use crate::log::Log;
use crate::maintenance::suspend::OpenDatabases;
use crate::options::Options;
use crate::shared::Shared;
use crate::store::Store;

/// Creates a database file with the content that `fill` writes. Builds it in memory first, so that creation is atomic
/// and syncs the file once.
pub(crate) fn create<E: From<Error>>(
    shared: &Shared,
    name: &str,
    is_encrypted: bool,
    fill: impl FnOnce(&Database) -> Result<(), E>,
) -> Result<(), E> {
    let folder: Arc<dyn Folder> = Arc::new(MemoryFolder::new());
    let options = Options::default();
    let open = Arc::new(OpenDatabases::new(1, options.memory_bytes));
    let rows = first_rows(name, shared.log().map(Log::now).unwrap_or_default());
    Files::new(Arc::clone(&folder), name, open, None).create_in_memory(&rows)?;
    let store = Store::open(Arc::clone(&folder), options)?;
    fill(&store.database(name)?)?;
    store.close()?;
    let path = format!("{name}/{DATA_FILE}");
    let made = folder.open(&path, OpenMode::Read);
    let made = made.map_err(|source| io_error(&*folder, "open", &path, source))?;
    Ok(shared.files(name).create(&*made, is_encrypted)?)
}
