//! A redo journal without fsync, separate from the WAL. The key-value store's write-back cache uses it, so that
//! acknowledged but uncommitted changes survive a process crash.
//!
//! An append is one write to the page cache. So a record survives the end of the process, and may be lost in a power
//! failure. Its owner commits the changes later, with the number of the last record, and after a crash replays the
//! records after that number.
//!
//! A journal is two files that are overwritten in turn, `_log/keys-HASH-0.journal` and `-1`. Each begins with the length of the database's
//! name, 1 byte, and the name. A record is: CRC-32 of the rest, seeded with the salt, 4 ‖ length of the content, 4 ‖ number, 8 ‖ content,
//! encrypted if the database is. Numbers are little-endian.
//!
//! Invariants:
//! 1. Records are numbered without gaps. Replay ends at the first one that is missing, so it yields a prefix of the changes.
//! 2. A file is overwritten only when all its records are committed.
//! 3. The files of an earlier run are removed, durably, before a record is appended: its number may be in them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use crate::database::Database;
use crate::error::{Error, Result, WRITE};
use crate::fs::{Backing, OpenMode};
use crate::journal_files::journal_path;
use crate::rows::seeded_crc;
use crate::sync::lock;

/// From this length on, appends go to the other file as soon as that may be overwritten.
const ROTATE_BYTES: u64 = 1 << 20;
/// The fixed part of a record.
const HEADER_BYTES: usize = 16;
/// The buffer capacity retained between appends.
const BUFFER_BYTES: usize = 64 << 10;

/// The journal of one database.
#[derive(Debug)]
pub struct Journal {
    database: Database,
    salt: u32,
    files: [Option<File>; 2],
    /// The index of the file being appended to.
    active: usize,
    /// The number of the last record.
    last: u64,
    buffer: Vec<u8>,
}

#[derive(Debug)]
struct File {
    backing: Arc<dyn Backing>,
    /// The offset of the next record.
    end: u64,
    /// The number of its last record.
    last: u64,
}

impl Journal {
    /// Opens a database's journal. Returns the records after `committed`, which the caller must commit before it
    /// appends. `salt` distinguishes the database from earlier ones of the same name.
    ///
    /// # Errors
    ///
    /// [`Error::Io`], [`Error::Encrypted`].
    pub fn open(database: &Database, salt: u32, committed: u64) -> Result<(Self, Vec<Vec<u8>>)> {
        let mut journal = Self {
            database: database.clone(),
            salt,
            files: [None, None],
            active: 0,
            last: committed,
            buffer: Vec::new(),
        };
        let mut records = BTreeMap::new();
        if lock(&database.store.journals.databases).contains(database.name()) {
            for side in 0..2 {
                let (folder, path) = (&*database.store.folder, journal_path(database.name(), side));
                let failed = |source| folder.error("read", &path, source);
                let bytes = folder.read_start(&path, u64::MAX).map_err(failed)?;
                let bytes = bytes.unwrap_or_default();
                let rest = bytes.get(1 + database.name().len()..).unwrap_or_default();
                let uncommitted = parse(rest, salt).filter(|(number, _)| *number > committed);
                records.extend(uncommitted.map(|(number, content)| (number, content.to_vec())));
            }
        }
        let (files, mut contents) = (&database.inner.files, Vec::new());
        while let Some(content) = records.remove(&(journal.last + 1)) {
            journal.last += 1;
            contents.push(if database.is_encrypted() {
                files.decrypt(&journal.associated(journal.last), &content)?
            } else {
                content
            });
        }
        Ok((journal, contents))
    }

    /// Returns the number of the last record.
    pub const fn last(&self) -> u64 {
        self.last
    }

    /// Appends a record, whose content `fill` writes. Records up to `committed` may be overwritten. Does nothing in an
    /// in-memory store.
    ///
    /// # Errors
    ///
    /// [`Error::Io`], for example on a full disk. The record is then not journaled.
    pub fn append(&mut self, committed: u64, fill: impl FnOnce(&mut Vec<u8>)) -> Result<()> {
        if self.database.store.wal.is_none() {
            return Ok(());
        }
        let number = self.last + 1;
        self.encode(number, fill)?;
        self.prepare(committed)?;
        if let Some(file) = &mut self.files[self.active] {
            if let Err(source) = file.backing.write(file.end, &self.buffer) {
                return Err(self.failed(WRITE, source));
            }
            file.end += self.buffer.len() as u64;
            file.last = number;
        }
        self.last = number;
        self.buffer.clear();
        self.buffer.shrink_to(BUFFER_BYTES);
        Ok(())
    }

    /// Removes the files. All records must be committed, or obsolete.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn remove(&mut self) -> Result<()> {
        self.files = [None, None];
        self.database.store.journals.remove(self.database.name())
    }

    fn encode(&mut self, number: u64, fill: impl FnOnce(&mut Vec<u8>)) -> Result<()> {
        self.buffer.clear();
        self.buffer.resize(HEADER_BYTES, 0);
        fill(&mut self.buffer);
        if self.database.is_encrypted() {
            let associated = self.associated(number);
            let keys = self.database.inner.files.keys()?;
            keys.encrypt(&associated, &mut self.buffer, HEADER_BYTES);
        }
        let length = u32::try_from(self.buffer.len() - HEADER_BYTES)
            .map_err(|_| self.failed(WRITE, io::ErrorKind::FileTooLarge.into()))?;
        self.buffer[4..8].copy_from_slice(&length.to_le_bytes());
        self.buffer[8..HEADER_BYTES].copy_from_slice(&number.to_le_bytes());
        let checksum = seeded_crc(self.salt, &self.buffer[4..]);
        self.buffer[..4].copy_from_slice(&checksum.to_le_bytes());
        Ok(())
    }

    /// Creates the active file if needed, and rotates it when due.
    fn prepare(&mut self, committed: u64) -> Result<()> {
        let (active, other) = (&self.files[self.active], &self.files[1 - self.active]);
        match active {
            Some(file)
                if file.end < ROTATE_BYTES
                    || other.as_ref().is_some_and(|other| other.last > committed) =>
            {
                return Ok(());
            }
            Some(_) => self.active = 1 - self.active,
            None if other.is_none() => self.remove()?,
            None => {}
        }
        let name = self.database.name();
        let start = 1 + name.len() as u64;
        if let Some(file) = &mut self.files[self.active] {
            file.end = start;
            return Ok(());
        }
        let registry = &self.database.store;
        lock(&registry.journals.databases).insert(name.to_owned());
        let header = [&name.len().to_le_bytes()[..1], name.as_bytes()].concat();
        let created = registry
            .folder
            .open(&journal_path(name, self.active), OpenMode::Create)
            .and_then(|backing| backing.write(0, &header).map(|()| backing));
        let backing = created.map_err(|source| self.failed("create", source))?;
        self.files[self.active] = Some(File {
            backing,
            end: start,
            last: 0,
        });
        Ok(())
    }

    /// Returns the associated data of an encrypted record.
    fn associated(&self, number: u64) -> Vec<u8> {
        let salt = self.salt.to_le_bytes();
        [&b"journal"[..], &salt, &number.to_le_bytes()].concat()
    }

    fn failed(&self, action: &'static str, source: io::Error) -> Error {
        let path = journal_path(self.database.name(), self.active);
        self.database.store.folder.error(action, &path, source)
    }
}

/// Returns the number and the content of each record, up to the first torn one.
fn parse(mut bytes: &[u8], salt: u32) -> impl Iterator<Item = (u64, &[u8])> {
    std::iter::from_fn(move || {
        let (stored, checked) = bytes.split_first_chunk()?;
        let (length, rest) = checked.split_first_chunk()?;
        let (number, rest) = rest.split_first_chunk()?;
        let (content, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        bytes = rest;
        let is_intact =
            seeded_crc(salt, &checked[..checked.len() - rest.len()]) == u32::from_le_bytes(*stored);
        is_intact.then_some((u64::from_le_bytes(*number), content))
    })
}
