//! Helpers that read and search the files of a folder.

use std::collections::BTreeMap;

use bonsaidb_store::{EntryKind, Folder};

/// Returns the paths and types of all entries in `folder` and below it.
pub fn entries(folder: &dyn Folder) -> Vec<(String, EntryKind)> {
    let mut found = Vec::new();
    let mut paths = vec![String::new()];
    while let Some(path) = paths.pop() {
        for name in folder.list(&path).expect("a folder that can be read") {
            let path = format!("{path}/{name}").trim_start_matches('/').to_owned();
            let kind = folder.kind(&path).expect("an entry that can be read");
            if kind == Some(EntryKind::Folder) {
                paths.push(path.clone());
            }
            found.extend(kind.map(|kind| (path, kind)));
        }
    }
    found
}

/// Returns all files in `folder` and those below it, by their paths.
pub fn contents(folder: &dyn Folder) -> BTreeMap<String, Vec<u8>> {
    let files = entries(folder)
        .into_iter()
        .filter(|(_, kind)| *kind == EntryKind::File);
    let read = |(path, _): (String, _)| {
        let content = folder.read_start(&path, u64::MAX);
        Some((path, content.expect("a file that can be read")?))
    };
    files.filter_map(read).collect()
}

/// Returns the paths of the files that have `marker` somewhere.
pub fn files_with(folder: &dyn Folder, marker: impl AsRef<[u8]>) -> Vec<String> {
    let marker = marker.as_ref();
    let mut files = contents(folder);
    files.retain(|_, content| memchr::memmem::find(content, marker).is_some());
    files.into_keys().collect()
}
