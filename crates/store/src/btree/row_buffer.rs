//! A scratch buffer that holds B+ tree rows contiguously, for decoding a prefix-compressed leaf and for collecting the
//! rows of a new leaf.

/// Keys and values, one after the other.
#[derive(Debug, Default)]
pub(super) struct RowBuffer {
    pub bytes: Vec<u8>,
    /// The offsets of each row: key start, value start and value end.
    pub spans: Vec<[usize; 3]>,
}

impl RowBuffer {
    #[inline]
    pub fn push(&mut self, key: &[u8], value: &[u8]) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(key);
        if !value.is_empty() {
            self.bytes.extend_from_slice(value);
        }
        self.spans
            .push([start, start + key.len(), self.bytes.len()]);
    }

    pub const fn len(&self) -> usize {
        self.spans.len()
    }

    #[inline]
    pub fn key(&self, row: usize) -> &[u8] {
        let [start, end, _] = self.spans[row];
        &self.bytes[start..end]
    }

    #[inline]
    pub fn value(&self, row: usize) -> &[u8] {
        let [_, start, end] = self.spans[row];
        &self.bytes[start..end]
    }

    /// Returns the length of a row's key and value.
    pub fn row_bytes(&self, row: usize) -> usize {
        let [start, _, end] = self.spans[row];
        end - start
    }

    /// Returns the length of all rows from this one on.
    pub fn bytes_from(&self, row: usize) -> usize {
        self.spans
            .get(row)
            .map_or(0, |[start, ..]| self.bytes.len() - start)
    }

    pub fn remove_first(&mut self, count: usize) {
        let removed = self.bytes.len() - self.bytes_from(count);
        self.bytes.drain(..removed);
        self.spans.drain(..count);
        for offset in self.spans.as_flattened_mut() {
            *offset -= removed;
        }
    }

    pub fn clear(&mut self) {
        self.bytes.clear();
        self.spans.clear();
    }
}
