//! The reader of one WAL segment file, which finds intact frames also after damaged ones.

use std::io;
use std::sync::Arc;

use super::frame::{FRAGMENT_BYTES_MAX, FRAME_BYTES, Frame, OVERHEAD_BYTES};
use super::segment::HEADER_BYTES;
use crate::fs::Backing;

/// The size of the read buffer.
const WINDOW_BYTES: usize = 1 << 20;
const BLOCK_BYTES: usize = 4096;

/// A buffered reader with random access.
pub(super) struct Reader {
    file: Arc<dyn Backing>,
    pub length: u64,
    start: u64,
    window: Vec<u8>,
    /// Whether an unreadable block reads as zeros, instead of failing.
    skips_errors: bool,
    /// Whether one has.
    pub has_skipped: bool,
}

impl Reader {
    pub fn new(file: Arc<dyn Backing>, skips_errors: bool) -> io::Result<Self> {
        Ok(Self {
            length: file.length()?,
            file,
            start: 0,
            window: Vec::new(),
            skips_errors,
            has_skipped: false,
        })
    }

    /// Returns whether there are only zeros from `offset` on.
    pub fn is_blank_from(&mut self, mut offset: u64) -> io::Result<bool> {
        while offset < self.length {
            let left = usize::try_from(self.length - offset).unwrap_or(BLOCK_BYTES);
            let block = left.min(BLOCK_BYTES);
            let bytes = self.bytes(offset, block)?.unwrap_or_default();
            if bytes != &[0; BLOCK_BYTES][..bytes.len()] {
                return Ok(false);
            }
            offset += block as u64;
        }
        Ok(true)
    }

    /// Returns the frame at `offset` with all its bytes, unverified.
    pub fn frame(&mut self, offset: u64) -> io::Result<Option<(Frame, &[u8])>> {
        let Some(frame) = self
            .bytes(offset, FRAME_BYTES)?
            .and_then(|fixed| Frame::read(offset, fixed))
        else {
            return Ok(None);
        };
        Ok(self
            .bytes(offset, frame.total_bytes())?
            .map(|bytes| (frame, bytes)))
    }

    /// Returns the first frame from `start` on that `is_wanted`.
    pub fn find_frame(
        &mut self,
        start: u64,
        mut is_wanted: impl FnMut(&Frame, &[u8]) -> bool,
    ) -> io::Result<Option<Frame>> {
        for offset in (start..self.length).step_by(BLOCK_BYTES) {
            // A frame may start with zeros at the end of the block.
            let count = usize::try_from(self.length - offset)
                .unwrap_or(usize::MAX)
                .min(BLOCK_BYTES + FRAME_BYTES);
            if self.bytes(offset, count)? == Some(&[0; BLOCK_BYTES + FRAME_BYTES][..count]) {
                continue;
            }
            for at in offset..offset + BLOCK_BYTES as u64 {
                if let Some((frame, bytes)) = self.frame(at)?
                    && is_wanted(&frame, bytes)
                {
                    return Ok(Some(frame));
                }
            }
        }
        Ok(None)
    }

    /// Returns the seed of a segment that has lost its header: the one on which two consecutive frames agree.
    pub fn infer_seed(&mut self) -> io::Result<Option<u32>> {
        let mut seed = None;
        let found = self.find_frame(HEADER_BYTES as u64, |frame, bytes| {
            seed.replace(frame.implied_seed(bytes)) == seed
        })?;
        Ok(found.and(seed))
    }

    /// Fills the window block by block.
    fn read_blocks(&mut self) {
        let unaligned = usize::try_from(self.start.wrapping_neg() % BLOCK_BYTES as u64)
            .unwrap_or(0)
            .min(self.window.len());
        let ((first, rest), mut offset) = (self.window.split_at_mut(unaligned), self.start);
        for block in [first].into_iter().chain(rest.chunks_mut(BLOCK_BYTES)) {
            if self.file.read(offset, block).is_err() {
                block.fill(0);
                self.has_skipped = true;
            }
            offset += block.len() as u64;
        }
    }

    /// Returns `count` bytes at `offset`, or `None` if the file is too short.
    pub fn bytes(&mut self, offset: u64, count: usize) -> io::Result<Option<&[u8]>> {
        debug_assert!(count <= OVERHEAD_BYTES + FRAGMENT_BYTES_MAX);
        if offset.saturating_add(count as u64) > self.length {
            return Ok(None);
        }
        let held = self.start..=self.start + self.window.len() as u64;
        if !held.contains(&offset) || !held.contains(&(offset + count as u64)) {
            let left = usize::try_from(self.length - offset).unwrap_or(usize::MAX);
            self.window.clear();
            self.window.resize(count.max(WINDOW_BYTES).min(left), 0);
            self.start = offset;
            if let Err(error) = self.file.read(offset, &mut self.window) {
                if !self.skips_errors {
                    self.window.clear();
                    return Err(error);
                }
                self.read_blocks();
            }
        }
        let from = usize::try_from(offset - self.start).unwrap_or(usize::MAX);
        Ok(self.window.get(from..from + count))
    }
}
