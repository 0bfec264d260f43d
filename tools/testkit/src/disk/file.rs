//! A file of the simulated disk: its durable content and its unsynced writes.

use bonsaidb_store::OpenMode;

use super::Random;

/// The unit of atomic writes.
pub const SECTOR_BYTES: usize = 512;
/// The unit of allocation.
pub const BLOCK_BYTES: usize = 4_096;

#[derive(Clone, Debug)]
pub(super) struct File {
    pub current: Content,
    pub durable: Content,
    pub pending: Vec<Change>,
    /// The modes of the open handles.
    pub handles: Vec<OpenMode>,
}

/// The bytes of a file. Those after `written` are implicit zeros.
#[derive(Clone, Debug, Default)]
pub(super) struct Content {
    written: Vec<u8>,
    pub length: usize,
}

impl Content {
    pub const fn allocated_bytes(&self) -> usize {
        self.written.len().next_multiple_of(BLOCK_BYTES)
    }

    fn write(&mut self, offset: usize, bytes: &[u8]) {
        let end = offset + bytes.len();
        if self.written.len() < end {
            self.written.resize(end, 0);
        }
        self.written[offset..end].copy_from_slice(bytes);
        self.length = self.length.max(end);
    }

    fn resize(&mut self, length: usize) {
        self.written.truncate(length);
        self.length = length;
    }

    pub fn read(&self, offset: usize, buffer: &mut [u8]) -> Option<()> {
        let end = offset.checked_add(buffer.len())?;
        if end > self.length {
            return None;
        }
        let written = self.written.get(offset..).unwrap_or_default();
        let count = written.len().min(buffer.len());
        buffer[..count].copy_from_slice(&written[..count]);
        buffer[count..].fill(0);
        Some(())
    }

    pub fn to_vec(&self) -> Vec<u8> {
        let mut bytes = self.written.clone();
        bytes.resize(self.length, 0);
        bytes
    }
}

impl From<Vec<u8>> for Content {
    fn from(written: Vec<u8>) -> Self {
        let length = written.len();
        Self { written, length }
    }
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    Write { offset: usize, bytes: Vec<u8> },
    Resize(usize),
}

impl Change {
    fn apply(&self, content: &mut Content) {
        match self {
            Self::Write { offset, bytes } => content.write(*offset, bytes),
            Self::Resize(length) => content.resize(*length),
        }
    }

    /// Splits the change into atomic pieces.
    fn torn(&self) -> Vec<Self> {
        let Self::Write { offset, bytes } = self else {
            return vec![self.clone()];
        };
        let mut pieces = Vec::new();
        let mut start = *offset;
        let mut rest = bytes.as_slice();
        while !rest.is_empty() {
            let count = rest.len().min(SECTOR_BYTES - start % SECTOR_BYTES);
            let (now, later) = rest.split_at(count);
            pieces.push(Self::Write {
                offset: start,
                bytes: now.to_vec(),
            });
            start += count;
            rest = later;
        }
        pieces
    }
}

impl File {
    pub fn holding(content: impl Into<Content>) -> Self {
        let content = content.into();
        Self {
            durable: content.clone(),
            current: content,
            pending: Vec::new(),
            handles: Vec::new(),
        }
    }

    pub fn change(&mut self, change: Change) {
        change.apply(&mut self.current);
        self.pending.push(change);
    }

    pub fn sync(&mut self) {
        for change in self.pending.drain(..) {
            change.apply(&mut self.durable);
        }
    }

    /// Returns the content after losing some of the unsynced writes.
    pub fn after_loss(&self, random: &mut Random) -> Content {
        let mut content = self.durable.clone();
        match random.below(6) {
            // Everything pending is lost, or nothing is.
            0 => {}
            1 => self
                .pending
                .iter()
                .for_each(|change| change.apply(&mut content)),
            // It was written in order up to some point, the last piece torn.
            2 => {
                let kept = random.below(self.pending.len() + 1);
                for change in &self.pending[..kept] {
                    change.apply(&mut content);
                }
                if let Some(last) = self.pending.get(kept) {
                    let pieces = last.torn();
                    let kept = random.below(pieces.len() + 1);
                    for piece in &pieces[..kept] {
                        piece.apply(&mut content);
                    }
                }
            }
            // Whole changes are missing.
            3 => {
                let percent = random.below(101);
                for change in &self.pending {
                    if random.chance(percent) {
                        change.apply(&mut content);
                    }
                }
            }
            // Single sectors are missing; in the last case an older one may win over a newer.
            reordering => {
                let percent = random.below(101);
                let mut pieces: Vec<Change> = self
                    .pending
                    .iter()
                    .flat_map(Change::torn)
                    .filter(|_| random.chance(percent))
                    .collect();
                if reordering == 5 {
                    for last in (1..pieces.len()).rev() {
                        pieces.swap(last, random.below(last + 1));
                    }
                }
                for piece in &pieces {
                    piece.apply(&mut content);
                }
            }
        }
        content
    }
}
