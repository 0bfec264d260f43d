//! Helpers that read and search the files of a folder.

use std::collections::BTreeMap;
use std::io;

use bonsaidb_store::{Folder, OpenMode};

/// Returns all files in `folder` and those below it, by their paths.
pub fn contents(folder: &dyn Folder) -> BTreeMap<String, Vec<u8>> {
    let mut found = BTreeMap::new();
    let mut paths = vec![String::new()];
    while let Some(path) = paths.pop() {
        for name in folder.list(&path).expect("a folder that can be read") {
            let path = format!("{path}/{name}").trim_start_matches('/').to_owned();
            match read(folder, &path) {
                Ok(content) => drop(found.insert(path, content)),
                // Then it is a folder.
                Err(_) => paths.push(path),
            }
        }
    }
    found
}

/// Returns the paths of the files that have `marker` somewhere.
pub fn files_with(folder: &dyn Folder, marker: impl AsRef<[u8]>) -> Vec<String> {
    let marker = marker.as_ref();
    let mut files = contents(folder);
    files.retain(|_, content| memchr::memmem::find(content, marker).is_some());
    files.into_keys().collect()
}

fn read(folder: &dyn Folder, path: &str) -> io::Result<Vec<u8>> {
    let file = folder.open(path, OpenMode::Read)?;
    let length = usize::try_from(file.length()?).map_err(io::Error::other)?;
    let mut content = vec![0; length];
    file.read(0, &mut content)?;
    Ok(content)
}
