//! Size limits of query results: the memory budget of one response, and the size of one batch of a streamed result.

use std::mem;

use bonsaidb_core as core;

use crate::Result;

/// The bytes that a request may still read into memory.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    remaining: usize,
    message: &'static str,
}

impl Budget {
    /// The limit for documents or keys that one request reads repeatedly, which prevents amplification.
    pub const REPEATED: Self = Self {
        remaining: 16 << 20,
        message: "the request names the same documents or keys too often: more than 16 MiB would \
                  be repeated",
    };
    /// No limit.
    pub const UNLIMITED: Self = Self {
        remaining: usize::MAX,
        message: "",
    };

    /// The limit of an unpaged response to a client.
    pub const RESPONSE: Self = Self {
        remaining: 256 << 20,
        message: "the response would exceed 256 MiB: request less data at once",
    };

    /// Returns the limit of what a query collects. That of each session has a scan budget.
    pub fn of_query(query: &core::internal::request::query::Query) -> Self {
        query
            .scan_budget
            .map_or(Self::UNLIMITED, |_| Self::RESPONSE)
    }

    /// Charges `bytes`, and fails if the budget is exceeded.
    pub fn spend(&mut self, bytes: usize) -> Result<()> {
        self.remaining = self
            .remaining
            .checked_sub(bytes)
            .ok_or_else(|| core::Error::limit_exceeded(self.message))?;
        Ok(())
    }
}

/// The remaining capacity of a response page.
#[derive(Debug)]
pub struct PageCapacity {
    /// The remaining bytes.
    pub bytes: usize,
    is_empty: bool,
    /// Whether the last item did not fit, so that another page follows.
    pub is_full: bool,
    /// The buffer size, if the reader accepts [flat](core::internal::request::page::Page::flat) documents.
    pub flat_bytes: Option<usize>,
    /// Whether the page belongs to a long scan, which bypasses the cache.
    pub bypasses_cache: bool,
}

impl PageCapacity {
    /// Returns an unlimited capacity.
    pub const fn unlimited() -> Self {
        Self::of(usize::MAX)
    }

    /// Returns the capacity of a page with flat documents.
    pub const fn flat(bytes: usize, bypasses_cache: bool) -> Self {
        Self {
            flat_bytes: Some(bytes),
            bypasses_cache,
            ..Self::of(bytes)
        }
    }

    /// Returns a capacity of about `bytes`.
    pub const fn of(bytes: usize) -> Self {
        Self {
            bytes,
            is_empty: true,
            is_full: false,
            flat_bytes: None,
            bypasses_cache: false,
        }
    }

    /// Whether the capacity is unlimited. Valid only while the page is empty.
    pub const fn is_unlimited(&self) -> bool {
        self.bytes == usize::MAX
    }

    /// Charges an item of `bytes`, and returns whether it fits. The first item always fits.
    #[inline]
    pub fn take(&mut self, bytes: usize) -> bool {
        let is_first = mem::take(&mut self.is_empty);
        self.is_full = bytes > self.bytes && !is_first;
        if !self.is_full {
            self.bytes = self.bytes.saturating_sub(bytes);
        }
        !self.is_full
    }

    /// Admits the item that did not fit, and exhausts the capacity. Returns true.
    pub const fn force_take(&mut self) -> bool {
        (self.bytes, self.is_full) = (0, false);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_item_always_fits_and_others_while_there_is_room() {
        let mut capacity = PageCapacity::of(10);
        assert!(capacity.take(4) && capacity.take(6) && capacity.take(0));
        assert!(!capacity.is_full);
        assert!(!capacity.take(1) && capacity.is_full);
        let mut capacity = PageCapacity::of(10);
        assert!(capacity.take(11) && !capacity.take(1));
    }
}
