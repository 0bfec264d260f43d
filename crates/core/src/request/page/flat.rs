//! A batch of scanned documents packed into one contiguous buffer, which saves an embedded scan one allocation per
//! document.

use std::collections::VecDeque;

use crate::value::document::Header;

/// A queue of documents that share one buffer.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct FlatDocuments {
    /// Each header, with the end offset of its contents.
    headers: VecDeque<(Header, usize)>,
    contents: Vec<u8>,
    /// The start offset of the next document's contents.
    start: usize,
}

impl FlatDocuments {
    /// Returns an empty queue with capacity for `bytes` of contents.
    pub fn with_capacity(bytes: usize) -> Self {
        Self {
            headers: VecDeque::with_capacity(bytes / 256),
            contents: Vec::with_capacity(bytes),
            start: 0,
        }
    }

    /// Adds the document whose contents `append` adds to the buffer.
    ///
    /// # Errors
    ///
    /// The error of `append`. Nothing is added then.
    #[inline]
    pub fn push<E>(
        &mut self,
        append: impl FnOnce(&mut Vec<u8>) -> Result<Header, E>,
    ) -> Result<(), E> {
        let start = self.contents.len();
        let header = append(&mut self.contents).inspect_err(|_| self.contents.truncate(start))?;
        self.headers.push_back((header, self.contents.len()));
        Ok(())
    }

    /// Returns the number of documents.
    pub fn count(&self) -> usize {
        self.headers.len()
    }

    #[inline]
    pub(super) fn pop(&mut self) -> Option<(Header, &[u8])> {
        let (header, end) = self.headers.pop_front()?;
        Some((
            header,
            &self.contents[std::mem::replace(&mut self.start, end)..end],
        ))
    }
}
