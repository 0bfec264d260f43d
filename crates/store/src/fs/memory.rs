//! The in-memory implementation of the storage engine's virtual file system, for tests and temporary databases.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, RwLock, Weak};

use bonsaidb_collections::IteratorExt;

use super::{Backing, EntryKind, Folder, OpenMode};
use crate::sync::lock;

/// Files grow by pieces of this size, so growing copies nothing.
const CHUNK_BYTES: usize = 64 * 1024;

/// A folder in memory. Its contents survive closing and reopening a store.
#[derive(Debug, Default)]
pub struct MemoryFolder {
    names: Mutex<Names>,
}

#[derive(Debug, Default)]
struct Names {
    files: BTreeMap<String, MemoryFile>,
    folders: BTreeSet<String>,
    /// The handles that hold a lock.
    locks: Vec<(OpenMode, Weak<MemoryFile>)>,
}

impl MemoryFolder {
    /// Creates an empty folder.
    pub fn new() -> Self {
        Self::default()
    }
}

fn not_found(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("no file named {path:?}"))
}

impl Folder for MemoryFolder {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        let mut names = lock(&self.names);
        if mode.replaces() || (mode == OpenMode::LockExclusive && !names.files.contains_key(path)) {
            names.files.insert(path.to_owned(), MemoryFile::default());
        }
        let file = Arc::new(
            names
                .files
                .get(path)
                .ok_or_else(|| not_found(path))?
                .clone(),
        );
        if mode.locks() {
            names.locks.retain(|(_, holder)| holder.strong_count() > 0);
            for (held, holder) in &names.locks {
                if let Some(holder) = holder.upgrade()
                    && Arc::ptr_eq(&holder.content, &file.content)
                    && held.conflicts_with(mode)
                {
                    return Err(io::ErrorKind::WouldBlock.into());
                }
            }
            names.locks.push((mode, Arc::downgrade(&file)));
        }
        Ok(file)
    }

    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>> {
        let names = lock(&self.names);
        if names.files.contains_key(path) {
            return Ok(Some(EntryKind::File));
        }
        Ok((path.is_empty() || names.folders.contains(path)).then_some(EntryKind::Folder))
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        let names = lock(&self.names);
        let prefix = if path.is_empty() {
            String::new()
        } else {
            format!("{path}/")
        };
        let all = names.files.keys().chain(&names.folders);
        Ok(all
            .filter_map(|name| name.strip_prefix(&prefix))
            .filter(|name| !name.is_empty() && !name.contains('/'))
            .map(str::to_owned)
            .collect_vec())
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        let mut names = lock(&self.names);
        for (end, _) in path.match_indices('/') {
            names.folders.insert(path[..end].to_owned());
        }
        if !path.is_empty() {
            names.folders.insert(path.to_owned());
        }
        Ok(())
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        match lock(&self.names).files.remove(path) {
            Some(_) => Ok(()),
            None => Err(not_found(path)),
        }
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        if !self.list(path)?.is_empty() {
            return Err(io::Error::from(io::ErrorKind::DirectoryNotEmpty));
        }
        if lock(&self.names).folders.remove(path) {
            Ok(())
        } else {
            Err(not_found(path))
        }
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut names = lock(&self.names);
        let file = names.files.remove(from).ok_or_else(|| not_found(from))?;
        names.files.insert(to.to_owned(), file);
        Ok(())
    }

    fn sync(&self, _path: &str) -> io::Result<()> {
        Ok(())
    }

    fn is_durable(&self) -> bool {
        false
    }

    fn locate(&self, path: &str) -> PathBuf {
        PathBuf::from("(memory)").join(path)
    }
}

#[derive(Clone, Debug, Default)]
struct MemoryFile {
    content: Arc<RwLock<Content>>,
}

/// Invariant: there are exactly as many chunks as `length` needs, and bytes at or past `length`
/// are zero.
#[derive(Debug, Default)]
struct Content {
    length: usize,
    chunks: Vec<Box<[u8]>>,
}

impl Content {
    fn resize(&mut self, length: usize) {
        if length < self.length {
            self.chunks.truncate(length.div_ceil(CHUNK_BYTES));
            let used = length % CHUNK_BYTES;
            if used > 0
                && let Some(last) = self.chunks.last_mut()
            {
                last[used..].fill(0);
            }
        } else {
            self.chunks.resize_with(length.div_ceil(CHUNK_BYTES), || {
                vec![0; CHUNK_BYTES].into_boxed_slice()
            });
        }
        self.length = length;
    }
}

impl Backing for MemoryFile {
    fn length(&self) -> io::Result<u64> {
        Ok(crate::sync::read(&self.content).length as u64)
    }

    fn read(&self, offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        let mut start = usize::try_from(offset).map_err(io::Error::other)?;
        let content = crate::sync::read(&self.content);
        if start.saturating_add(buffer.len()) > content.length {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof));
        }
        while !buffer.is_empty() {
            let within = start % CHUNK_BYTES;
            let count = buffer.len().min(CHUNK_BYTES - within);
            let (now, later) = buffer.split_at_mut(count);
            now.copy_from_slice(&content.chunks[start / CHUNK_BYTES][within..within + count]);
            buffer = later;
            start += count;
        }
        Ok(())
    }

    fn write(&self, offset: u64, mut bytes: &[u8]) -> io::Result<()> {
        let mut start = usize::try_from(offset).map_err(io::Error::other)?;
        let end = start.checked_add(bytes.len());
        let end = end.ok_or(io::ErrorKind::InvalidInput)?;
        let mut content = crate::sync::write(&self.content);
        if end > content.length {
            content.resize(end);
        }
        while !bytes.is_empty() {
            let within = start % CHUNK_BYTES;
            let count = bytes.len().min(CHUNK_BYTES - within);
            let (now, later) = bytes.split_at(count);
            content.chunks[start / CHUNK_BYTES][within..within + count].copy_from_slice(now);
            bytes = later;
            start += count;
        }
        Ok(())
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        let length = usize::try_from(length).map_err(io::Error::other)?;
        crate::sync::write(&self.content).resize(length);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncated_bytes_read_as_zeros_after_growing() {
        let file = MemoryFile::default();
        let end = CHUNK_BYTES as u64 + 10;
        file.write(CHUNK_BYTES as u64 - 2, &[7; 12]).unwrap();
        assert_eq!(file.length().unwrap(), end);
        file.resize(CHUNK_BYTES as u64 - 1).unwrap();
        file.resize(end).unwrap();
        let mut found = [9; 12];
        file.read(CHUNK_BYTES as u64 - 2, &mut found).unwrap();
        assert_eq!(found, [7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
    }

    #[test]
    fn reading_past_the_end_is_an_error() {
        let file = MemoryFile::default();
        file.write(0, &[1, 2, 3]).unwrap();
        let error = file.read(1, &mut [0; 3]).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }

    #[test]
    fn listing_shows_one_level() {
        let folder = MemoryFolder::new();
        folder.create_folder("a/b").unwrap();
        folder.open("a/file", OpenMode::Create).unwrap();
        folder.open("a/b/deep", OpenMode::Create).unwrap();
        let mut names = folder.list("a").unwrap();
        names.sort();
        assert_eq!(names, ["b", "file"]);
        assert_eq!(folder.list("").unwrap(), ["a"]);
    }
}
