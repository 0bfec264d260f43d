//! The manifest: the least that each database file must contain. It reveals a file that was replaced by an older one,
//! or whose last header write was lost, after the WAL has dropped its records.
//!
//! Invariants:
//! 1. An entry is written after the file state and the file name that it describes are durable. So a stale, damaged or
//!    missing entry only reveals less, and writing one needs no sync.
//! 2. The manifest is synced before the WAL drops records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bonsaidb_collections::{IteratorExt, LiteMap};

use crate::error::{Result, SYNC, WRITE};
use crate::fs::Folder;
use crate::ids::{StreamId, WalTime};

const PATH: &str = "_log/manifest";
const SLOT_BYTES: usize = 64;
const CHECKED_BYTES: usize = SLOT_BYTES - 4;
/// The limit on what is read: a million databases.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// The state of one database file. A later state is greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ManifestEntry {
    /// The time at which the file got its stream, or zero if that is unknown.
    pub created: WalTime,
    pub stream: StreamId,
    /// The last checkpointed record.
    pub records: u64,
    /// The number of bulk loads.
    pub imports: u64,
    /// Whether the WAL has lost records that the file may need.
    pub lacks_wal: bool,
}

impl ManifestEntry {
    /// Returns whether a file in the state `found` is outdated.
    pub fn is_ahead_of(&self, found: &Self) -> bool {
        if self.stream == found.stream {
            self.records > found.records || self.imports > found.imports
        } else {
            found.created != WalTime::default() && self.created > found.created
        }
    }

    fn encode(&self, name: u128) -> [u8; SLOT_BYTES] {
        let numbers = [
            self.created.segment,
            self.created.group,
            self.stream.0,
            self.records,
            self.imports,
        ];
        let mut slot = [0; SLOT_BYTES];
        slot[..16].copy_from_slice(&name.to_le_bytes());
        slot[16..56].copy_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
        slot[56] = self.lacks_wal.into();
        let checksum = crc32fast::hash(&slot[..CHECKED_BYTES]);
        slot[CHECKED_BYTES..].copy_from_slice(&checksum.to_le_bytes());
        slot
    }

    fn decode(slot: &[u8; SLOT_BYTES]) -> Option<(u128, Self)> {
        let name = u128::from_le_bytes(*slot.first_chunk()?);
        let [segment, group, stream, records, imports] = slot[16..]
            .as_chunks()
            .0
            .first_chunk()?
            .map(u64::from_le_bytes);
        let entry = Self {
            created: WalTime { segment, group },
            stream: StreamId(stream),
            records,
            imports,
            lacks_wal: slot[56] != 0,
        };
        (entry.encode(name) == *slot).then_some((name, entry))
    }
}

pub(crate) struct Manifest {
    folder: Arc<dyn Folder>,
    /// The slot and the entry for the hash of each name.
    entries: BTreeMap<u128, (usize, ManifestEntry)>,
    free_slots: BTreeSet<usize>,
    /// The slots that could not be written yet.
    unwritten: LiteMap<usize, [u8; SLOT_BYTES]>,
    needs_sync: bool,
}

impl Manifest {
    pub fn read(folder: &Arc<dyn Folder>) -> Result<Self> {
        let bytes = folder
            .read_start(PATH, FILE_BYTES_MAX)
            .map_err(|cause| folder.error("read", PATH, cause))?
            .unwrap_or_default();
        let (slots, mut entries) = (bytes.as_chunks().0, BTreeMap::new());
        for (slot, bytes) in slots.iter().enumerate() {
            // A loss of power can bring back the slot of a deleted database.
            if let Some((name, entry)) = ManifestEntry::decode(bytes)
                && entries.get(&name).is_none_or(|(_, other)| *other < entry)
            {
                entries.insert(name, (slot, entry));
            }
        }
        let mut free_slots = (0..slots.len()).collect_set();
        for (slot, _) in entries.values() {
            free_slots.remove(slot);
        }
        Ok(Self {
            folder: Arc::clone(folder),
            entries,
            free_slots,
            unwritten: LiteMap::new(),
            needs_sync: false,
        })
    }

    /// Removes a manifest that has an unreadable sector.
    pub fn discard(folder: &Arc<dyn Folder>) -> Result<Self> {
        // A lack of file descriptors or permissions is no damage.
        drop(folder.open_or_create(PATH)?);
        folder.remove_if_exists(PATH)?;
        Self::read(folder)
    }

    pub fn get(&self, name: &str) -> Option<ManifestEntry> {
        Some(self.entries.get(&hash(name))?.1)
    }

    /// Returns the last WAL segment that an entry names.
    pub fn last_segment(&self) -> u64 {
        self.entries
            .values()
            .map(|(_, entry)| entry.created.segment)
            .max()
            .unwrap_or(0)
    }

    /// Replaces or removes an entry. A failed write is repeated with the next one.
    pub fn set(&mut self, name: &str, entry: Option<ManifestEntry>) {
        if entry.is_none() && self.get(name).is_none() {
            return;
        }
        let name = hash(name);
        let slot = self.entries.remove(&name).map(|(slot, _)| slot);
        let slot = slot
            .or_else(|| self.free_slots.pop_first())
            .unwrap_or(self.entries.len());
        match entry {
            Some(entry) => _ = self.entries.insert(name, (slot, entry)),
            None => _ = self.free_slots.insert(slot),
        }
        self.unwritten.insert(
            slot,
            entry.map_or([0; SLOT_BYTES], |entry| entry.encode(name)),
        );
        self.needs_sync = true;
        let _ = self.write(false);
    }

    /// Makes all changes durable.
    pub fn sync(&mut self) -> Result<()> {
        if self.needs_sync {
            self.write(true)?;
            self.needs_sync = false;
        }
        Ok(())
    }

    fn write(&mut self, syncs: bool) -> Result<()> {
        let file = self.folder.open_or_create(PATH)?;
        for (slot, bytes) in &self.unwritten {
            file.write((slot * SLOT_BYTES) as u64, bytes)
                .map_err(|cause| self.folder.error(WRITE, PATH, cause))?;
        }
        self.unwritten.clear();
        if syncs {
            file.sync()
                .map_err(|cause| self.folder.error(SYNC, PATH, cause))?;
        }
        Ok(())
    }
}

fn hash(name: &str) -> u128 {
    twox_hash::XxHash3_128::oneshot(name.as_bytes())
}
