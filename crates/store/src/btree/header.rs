//! The header of a database file: two slots for B+ tree roots, a bit that switches between them to commit atomically,
//! and the flag for an unclean shutdown.
//!
//! A commit is written to the spare slot, and takes effect once one bit is flipped.

use super::page::{Checksum, PageRef, checksum};
use crate::fs::Backing;
use crate::ids::WalTime;

const MAGIC: [u8; 9] = *b"BonsaiDb\n";
const FLAGS: usize = 9;
const SECOND_SLOT: u8 = 1;
const DIRTY: u8 = 2;
const ALWAYS_SET: u8 = 4;
/// The WAL segment and group, and their checksum.
const WAL_TIME: usize = 16;
const SLOTS: usize = 64;
pub(super) const SLOT_BYTES: usize = 128;
/// The first byte of a slot.
const SLOT_TAG: u8 = 0x80;

/// Returns whether these are the first bytes of a database file.
pub(crate) fn has_header(start: &[u8]) -> bool {
    start.starts_with(&MAGIC[..8])
}

/// One committed state of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Commit {
    pub number: u64,
    /// `None` without rows.
    pub root: Option<PageRef>,
    /// `None` if it has to be computed from the tree.
    pub free_list: Option<PageRef>,
    /// The end of the last page, in blocks.
    pub blocks: u64,
    /// The checksum of the copy of the system rows, which follows the free list.
    pub system_rows: Checksum,
}

impl Commit {
    pub fn encode(&self) -> [u8; SLOT_BYTES] {
        let mut slot = [0; SLOT_BYTES];
        slot[0] = SLOT_TAG;
        for (flag, at, page) in [(1, 8, self.root), (2, 40, self.free_list)] {
            if let Some(page) = page {
                slot[flag] = 1;
                slot[at..at + 8].copy_from_slice(&page.number());
                slot[at + 8..at + 24].copy_from_slice(&page.checksum);
            }
        }
        for (at, number) in [(64, self.blocks), (104, self.number)] {
            slot[at..at + 8].copy_from_slice(&number.to_le_bytes());
        }
        slot[72..88].copy_from_slice(&self.system_rows);
        let checksum = checksum(&slot[..112]);
        slot[112..].copy_from_slice(&checksum);
        slot
    }

    /// Decodes a slot. Returns `None` if it is damaged.
    pub fn decode(slot: &[u8; SLOT_BYTES]) -> Option<Self> {
        let page = |flag: usize, at: usize| PageRef::read(&slot[at..]).filter(|_| slot[flag] != 0);
        (slot[112..] == checksum(&slot[..112])).then_some(Self {
            number: u64_at(slot, 104)?,
            root: page(1, 8),
            free_list: page(2, 40),
            blocks: u64_at(slot, 64)?,
            system_rows: *slot[72..].first_chunk()?,
        })
    }
}

fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// The header's bytes. They fit one sector, so a write is atomic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header(pub [u8; SLOTS + 2 * SLOT_BYTES]);

impl Header {
    pub const BLANK: Self = Self([0; SLOTS + 2 * SLOT_BYTES]);

    /// Returns the header of an empty, dirty file.
    pub fn new() -> Self {
        let mut header = Self::BLANK
            .with_spare(&Commit::default())
            .flipped()
            .with_spare(&Commit::default());
        header.0[FLAGS] |= DIRTY;
        header
    }

    pub fn read(file: &dyn Backing) -> std::io::Result<Self> {
        let mut header = Self::BLANK;
        file.read(0, &mut header.0).map(|()| header)
    }

    /// Returns whether the magic and the flags are possible.
    pub fn is_valid(&self) -> bool {
        has_header(&self.0) && self.0[FLAGS] & !(DIRTY | SECOND_SLOT) == ALWAYS_SET
    }

    /// Returns whether the WAL may have more than the file.
    pub const fn is_dirty(&self) -> bool {
        self.0[FLAGS] & DIRTY != 0
    }

    pub const fn with_dirty(mut self, is_dirty: bool) -> Self {
        self.0[FLAGS] = self.0[FLAGS] & !DIRTY | if is_dirty { DIRTY } else { 0 };
        self
    }

    /// Returns the time that the WAL had reached when this header was written, if the file needs the WAL.
    pub fn wal_time(&self) -> Option<WalTime> {
        let time = WalTime {
            segment: u64_at(&self.0, WAL_TIME)?,
            group: u64_at(&self.0, WAL_TIME + 8)?,
        };
        (self.with_wal_time(Some(time)) == *self)
            .then_some(time)
            .or(self.is_dirty().then(WalTime::default))
    }

    pub fn with_wal_time(mut self, time: Option<WalTime>) -> Self {
        let field = &mut self.0[WAL_TIME..WAL_TIME + 32];
        field.fill(0);
        if let Some(time) = time {
            let numbers = [time.segment, time.group].map(u64::to_le_bytes);
            field[..16].copy_from_slice(numbers.as_flattened());
            field[16..].copy_from_slice(&checksum(numbers.as_flattened()));
        }
        self
    }

    /// Makes the other slot current.
    pub const fn flipped(mut self) -> Self {
        self.0[FLAGS] ^= SECOND_SLOT;
        self
    }

    pub fn with_spare(mut self, commit: &Commit) -> Self {
        let start = self.flipped().slot_start();
        self.0[start..start + SLOT_BYTES].copy_from_slice(&commit.encode());
        self.0[..FLAGS].copy_from_slice(&MAGIC);
        self.0[FLAGS] |= ALWAYS_SET;
        self
    }

    fn slot_start(&self) -> usize {
        SLOTS + usize::from(self.0[FLAGS] & SECOND_SLOT) * SLOT_BYTES
    }

    /// Returns the current commit, unless it is damaged.
    pub fn commit(&self) -> Option<Commit> {
        let slot = self.0[self.slot_start()..].first_chunk()?;
        Commit::decode(slot).filter(|_| slot[0] == SLOT_TAG)
    }
}
