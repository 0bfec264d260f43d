//! [`PlannedKeys`]: the keys that the writes of a transaction have in a unique view, whose entries change only at its end.

use std::collections::HashMap;

use bonsaidb_core::document::DocumentId;

use crate::views::indexed::Replacement;

/// An index into a growing list of writes. All searches together take linear time.
#[derive(Default)]
pub(super) struct PlannedKeys {
    /// The number of writes that it covers.
    count: usize,
    /// The position of the last write of each document.
    last_writes: HashMap<DocumentId, usize>,
    /// The positions of the writes with each key, ascending.
    writes_by_key: HashMap<Vec<u8>, Vec<usize>>,
}

impl PlannedKeys {
    /// Returns the document whose last write has `key`. Of several, it is the one that was written last.
    pub fn holder<'w>(&mut self, writes: &'w [Replacement], key: &[u8]) -> Option<&'w DocumentId> {
        for (position, write) in writes.iter().enumerate().skip(self.count) {
            self.last_writes.insert(write.id.clone(), position);
            for emitted in write.emissions.keys() {
                let positions = self.writes_by_key.entry(emitted.to_vec()).or_default();
                positions.push(position);
            }
        }
        self.count = writes.len();
        let positions = self.writes_by_key.get_mut(key)?;
        loop {
            let position = *positions.last()?;
            let id = &writes.get(position)?.id;
            if self.last_writes.get(id) == Some(&position) {
                return Some(id);
            }
            positions.pop();
        }
    }

    /// Whether a document was written before the last search.
    pub fn is_written(&self, id: &DocumentId) -> bool {
        self.last_writes.contains_key(id)
    }
}
