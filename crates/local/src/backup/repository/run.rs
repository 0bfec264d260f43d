//! The data format of incremental backups: key-sorted lists of changes (*runs*, as in an LSM tree), with their writer,
//! reader and k-way merge.
//!
//! Content-defined chunking cuts a run into objects, by the hash of the last key. An unchanged key range therefore
//! yields the same objects, which are deduplicated.

use std::vec;

use bonsaidb_engine::changeset::{self, Changeset, KEYS, State, split_key};
use bonsaidb_store::varint;
use serde::{Deserialize, Serialize};

use super::archive::{Archive, Damage, ObjectId, object_error};
use super::dedup::DedupWriter;
use super::history;
use super::manifest::StoredDatabase;
use crate::{Error, Result};

/// The target size of an object. A reader holds one object per run in memory.
const OBJECT_BYTES: u64 = 1 << 20;
/// The minimum size of all objects but the last.
const OBJECT_BYTES_MIN: usize = 64 << 10;
/// The size at which an object ends at any key.
const OBJECT_BYTES_MAX: usize = 4 << 20;

/// The descriptor of a stored run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Run {
    /// The object that lists the data objects, in order.
    pub list: ObjectId,
    pub changes: u64,
    pub bytes: u64,
    /// The last included transaction.
    pub transaction: u64,
}

impl Run {
    /// Returns the ids of the data objects.
    pub fn objects(&self, archive: Archive<'_>) -> Result<Vec<ObjectId>> {
        let list = archive.load(self.list)?;
        let (names, rest) = list.as_chunks::<32>();
        if !rest.is_empty() {
            return Err(object_error(self.list, Damage::Corrupt));
        }
        Ok(names.iter().copied().map(ObjectId).collect())
    }
}

/// Whether this change is a chunk boundary. The probability is its size divided by the target size.
fn is_chunk_boundary(length: usize, key: &[u8], value_bytes: usize) -> bool {
    let bytes = (key.len() + value_bytes) as u64;
    let is_chosen = u64::from(crc32fast::hash(key)) * OBJECT_BYTES < bytes << 32;
    length >= OBJECT_BYTES_MAX || length >= OBJECT_BYTES_MIN && is_chosen
}

/// Writes a run.
pub(super) struct RunWriter<'a, 'b> {
    dedup: &'a mut DedupWriter<'b>,
    list: Vec<u8>,
    changes: u64,
    bytes: u64,
    object: Changeset,
}

impl<'a, 'b> RunWriter<'a, 'b> {
    pub fn new(dedup: &'a mut DedupWriter<'b>) -> Self {
        Self {
            dedup,
            list: Vec::new(),
            changes: 0,
            bytes: 0,
            object: Changeset::default(),
        }
    }

    /// Adds a change, whose key is not less than the last one.
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<()> {
        self.object.push(key, value);
        self.changes += 1;
        let value_bytes = value.map_or(0, <[u8]>::len);
        if is_chunk_boundary(self.object.bytes.len(), key, value_bytes) {
            self.store()?;
        }
        Ok(())
    }

    fn store(&mut self) -> Result<()> {
        let name = self.dedup.store(&self.object.bytes)?;
        self.list.extend_from_slice(&name.0);
        self.bytes += self.object.bytes.len() as u64;
        self.object.clear();
        Ok(())
    }

    /// Finishes the run. Returns `None` if it is empty.
    pub fn finish(mut self, transaction: u64) -> Result<Option<Run>> {
        if self.changes == 0 {
            return Ok(None);
        }
        if !self.object.bytes.is_empty() {
            self.store()?;
        }
        Ok(Some(Run {
            list: self.dedup.store(&self.list)?,
            changes: self.changes,
            bytes: self.bytes,
            transaction,
        }))
    }
}

/// A key and its value, or `None` for a tombstone.
pub(super) type Change = (Vec<u8>, Option<Vec<u8>>);

/// Reads the changes of a run, in their order.
pub(super) struct RunReader<'a> {
    archive: Archive<'a>,
    run: Run,
    objects: vec::IntoIter<ObjectId>,
    /// The current object, and the offset in it.
    name: ObjectId,
    object: Vec<u8>,
    read: usize,
    /// The previous key, for prefix decompression.
    key: Vec<u8>,
    changes: u64,
}

impl<'a> RunReader<'a> {
    pub fn new(archive: Archive<'a>, run: &Run) -> Result<Self> {
        Ok(Self {
            archive,
            run: run.clone(),
            objects: run.objects(archive)?.into_iter(),
            name: run.list,
            object: Vec::new(),
            read: 0,
            key: Vec::new(),
            changes: 0,
        })
    }

    pub fn next(&mut self) -> Result<Option<Change>> {
        while self.read == self.object.len() {
            let Some(name) = self.objects.next() else {
                let is_complete = self.changes == self.run.changes;
                let end = is_complete.then_some(None);
                return end.ok_or_else(|| object_error(self.run.list, Damage::Corrupt));
            };
            (self.name, self.read) = (name, 0);
            self.object = self.archive.load(name)?;
            self.key.clear();
        }
        let mut rest = &self.object[self.read..];
        let Some(value) = changeset::decode_next(&mut rest, &mut self.key) else {
            return Err(self.damaged());
        };
        let change = (self.key.clone(), value.map(<[u8]>::to_vec));
        self.read = self.object.len() - rest.len();
        self.changes += 1;
        Ok(Some(change))
    }

    /// Returns the error for a malformed object.
    fn damaged(&self) -> Error {
        object_error(self.name, Damage::Corrupt)
    }
}

/// Returns the revision number and the contents in the value of a document.
pub(super) fn split_document(mut value: &[u8]) -> Option<(u32, &[u8])> {
    Some((u32::try_from(varint::split(&mut value)?).ok()?, value))
}

/// A key and its state.
pub(super) type Row = (Vec<u8>, State<Vec<u8>>);

/// One input of a merge.
struct Layer<'a> {
    reader: RunReader<'a>,
    /// For a history run: the target transaction, and the last key returned.
    until: Option<(u64, Vec<u8>)>,
    next: Option<Row>,
}

impl Layer<'_> {
    fn advance(&mut self) -> Result<()> {
        self.next = None;
        while let Some((key, value)) = self.reader.next()? {
            let Some((until, last)) = &mut self.until else {
                self.next = Some((key, value.into()));
                break;
            };
            let Some((transaction, before)) = value.as_deref().and_then(history::split) else {
                return Err(self.reader.damaged());
            };
            // The first transaction after the target has the right before-image.
            if transaction > *until && *last != key {
                last.clone_from(&key);
                self.next = Some((key, before.map(<[u8]>::to_vec)));
                break;
            }
        }
        // The documents of a history run have no revision numbers, and are given 0.
        if let (Some(_), Some((key, State::Value(value)))) = (&self.until, &mut self.next)
            && split_key(key).is_some_and(|(container, _)| container != KEYS)
        {
            value.insert(0, 0);
        }
        Ok(())
    }
}

/// A merge of runs, in key order.
pub(super) struct MergeReader<'a> {
    /// Later layers override earlier ones.
    layers: Vec<Layer<'a>>,
}

impl<'a> MergeReader<'a> {
    /// Reads a database of a backup, or with `until` its state after that transaction.
    pub fn new(
        archive: Archive<'a>,
        database: &StoredDatabase,
        until: Option<u64>,
    ) -> Result<Self> {
        let runs = database.runs.iter().map(|run| (run, None));
        let history = database.history.iter().flat_map(|history| &history.runs);
        let history = history.rev().map(|run| (run, until));
        let layers = runs.chain(history.filter(|(_, until)| until.is_some()));
        Self::of_layers(archive, layers)
    }

    /// Reads some runs of a database.
    pub fn of(archive: Archive<'a>, runs: &[Run]) -> Result<Self> {
        Self::of_layers(archive, runs.iter().map(|run| (run, None)))
    }

    fn of_layers<'b>(
        archive: Archive<'a>,
        layers: impl Iterator<Item = (&'b Run, Option<u64>)>,
    ) -> Result<Self> {
        let layers = layers.map(|(run, until)| {
            let mut layer = Layer {
                reader: RunReader::new(archive, run)?,
                until: until.map(|transaction| (transaction, Vec::new())),
                next: None,
            };
            layer.advance().map(|()| layer)
        });
        Ok(Self {
            layers: layers.collect::<Result<_, _>>()?,
        })
    }

    /// Returns the next key, which may have been deleted.
    pub fn next(&mut self) -> Result<Option<Row>> {
        let next = self
            .layers
            .iter()
            .filter_map(|layer| Some(&layer.next.as_ref()?.0));
        let Some(key) = next.min().cloned() else {
            return Ok(None);
        };
        let mut last = State::Absent;
        for layer in &mut self.layers {
            if let Some((_, state)) = layer.next.take_if(|next| next.0 == key) {
                last = state;
                layer.advance()?;
            }
        }
        Ok(Some((key, last)))
    }
}
