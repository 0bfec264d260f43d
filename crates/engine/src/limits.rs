//! Size limits of responses: the memory budget of a request, and the capacity of a page.

use std::mem;

use bonsaidb_core as core;

use crate::Error;

/// The bytes that a request may still read into memory.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    left: usize,
    excess: &'static str,
}

impl Budget {
    /// For what a request reads more than once: a short request could ask for any amount of that.
    pub const REPEATED: Self = Self {
        left: 16 << 20,
        excess: "the request names the same documents or keys too often: more than 16 MiB would be repeated",
    };
    pub const UNLIMITED: Self = Self {
        left: usize::MAX,
        excess: "",
    };

    /// The limit of an unpaged response to a client.
    pub const RESPONSE: Self = Self {
        left: 256 << 20,
        excess: "the answer would have more than 256 MiB: ask for less at once",
    };

    pub fn spend(&mut self, bytes: usize) -> Result<(), Error> {
        self.left = self
            .left
            .checked_sub(bytes)
            .ok_or_else(|| core::Error::limit_exceeded(self.excess))?;
        Ok(())
    }
}

/// How much a page still takes.
#[derive(Debug)]
pub struct Room {
    pub bytes: usize,
    is_empty: bool,
    pub is_full: bool,
    /// The length of the buffer, if the reader takes [flat](Page::flat) documents.
    pub flat_bytes: Option<usize>,
    /// Whether the page is one of very many, which should not flush the cache.
    pub is_of_scan: bool,
}

impl Room {
    /// Returns room for everything.
    pub const fn endless() -> Self {
        Self::of(usize::MAX)
    }

    pub const fn flat(bytes: usize, is_of_scan: bool) -> Self {
        Self {
            flat_bytes: Some(bytes),
            is_of_scan,
            ..Self::of(bytes)
        }
    }

    pub const fn of(bytes: usize) -> Self {
        Self {
            bytes,
            is_empty: true,
            is_full: false,
            flat_bytes: None,
            is_of_scan: false,
        }
    }

    /// Whether everything fits into an empty page.
    pub const fn is_endless(&self) -> bool {
        self.bytes == usize::MAX
    }

    /// Takes an item of this length, and returns whether it fits. The first one always does.
    #[inline]
    pub fn take(&mut self, bytes: usize) -> bool {
        let is_first = mem::take(&mut self.is_empty);
        self.is_full = bytes > self.bytes && !is_first;
        if !self.is_full {
            self.bytes = self.bytes.saturating_sub(bytes);
        }
        !self.is_full
    }

    /// Takes the item that did not fit all the same. Returns true.
    pub const fn take_anyway(&mut self) -> bool {
        (self.bytes, self.is_full) = (0, false);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_item_always_fits_and_others_while_there_is_room() {
        let mut room = Room::of(10);
        assert!(room.take(4) && room.take(6) && room.take(0));
        assert!(!room.is_full);
        assert!(!room.take(1) && room.is_full);
        let mut room = Room::of(10);
        assert!(room.take(11) && !room.take(1));
    }
}
