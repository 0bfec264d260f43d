//! The merging iterator for range scans. It combines uncommitted write sets, memtables, the spill tree and the B+ tree
//! file in key order, and the newest value of a key wins.
//!
//! Invariants:
//! 1. Every layer is at its first key that was not yet returned or hidden; the rows of the file are
//!    there or right before it.
//! 2. For equal keys the newest source wins. Only a max merge (a write that keeps the greater of its value and
//!    the existing one) also reads the older ones.

use std::cmp::Ordering;
use std::ops::ControlFlow;

use super::ScanItem;
use super::file_range::FileRange;
use super::spill_tree::SpillRange;
use crate::btree::Cursor;
use crate::error::Result;
use crate::memtable::MemtableRange;
use crate::rows::{Direction, KeyRange};
use crate::write_set::{Effect, TableWrites};

/// One source above the stored rows, at its next entry.
#[allow(clippy::large_enum_variant)] // Most layers are the large variant.
pub(crate) enum Layer<'a> {
    Writes {
        range: crate::key_map::Range<'a, Effect>,
        head: Option<(&'a crate::key::Key, &'a Effect)>,
    },
    /// A memtable, and the number of bytes to strip from the start of its row keys.
    Memory(MemtableRange<'a>, usize),
    /// The same for the spill tree.
    Spilled(SpillRange<'a>, usize),
}

impl<'a> Layer<'a> {
    pub(crate) fn of_writes(writes: &'a TableWrites, range: KeyRange<'_>) -> Self {
        let range = writes.range(range);
        Self::Writes { range, head: None }
    }

    /// Returns whether an unread layer has any entry.
    pub(crate) fn has_any(mut self) -> Result<bool> {
        self.advance(Direction::Ascending)?;
        Ok(self.key().is_some())
    }

    /// Returns the size of the keys and values of an unread layer.
    pub(crate) fn bytes(mut self) -> Result<u64> {
        let mut bytes = 0;
        loop {
            self.advance(Direction::Ascending)?;
            let Some(key) = self.key() else {
                return Ok(bytes);
            };
            let value = self.apply_to(Resolution::Open(None)).with_base(None);
            bytes += value.map_or(0, |value| key.len() + value.len()) as u64;
        }
    }

    /// Applies its current entry below those of newer layers.
    #[inline]
    fn apply_to<'r>(&'r self, value: Resolution<'r>) -> Resolution<'r> {
        match self {
            Self::Writes { head: None, .. } => value,
            Self::Writes {
                head: Some((_, effect)),
                ..
            } => value.apply_older(effect),
            Self::Memory(range, _) => value.apply_older_row(range.value()),
            Self::Spilled(range, _) => value.apply_older_row(range.value()),
        }
    }

    fn key(&self) -> Option<&[u8]> {
        match self {
            Self::Writes { head, .. } => head.map(|(key, _)| key.bytes()),
            Self::Memory(range, prefix_bytes) => range.row_key()?.get(*prefix_bytes..),
            Self::Spilled(range, prefix_bytes) => range.row_key()?.get(*prefix_bytes..),
        }
    }

    fn advance(&mut self, direction: Direction) -> Result<()> {
        match self {
            Self::Writes { range, head } => *head = direction.next(range),
            Self::Memory(range, _) => range.advance(),
            Self::Spilled(range, _) => range.advance()?,
        }
        Ok(())
    }
}

/// The merging iterator.
pub(crate) struct Merge<'a> {
    /// Newest first.
    layers: Vec<Layer<'a>>,
    pub(crate) stored: FileRange<'a>,
    /// Whether `stored` is at a row that was not passed yet, or at its end.
    is_peeked: bool,
    direction: Direction,
}

impl<'a> Merge<'a> {
    /// Merges `layers`, newest first, over `stored`, all within the same range.
    pub(crate) fn new(
        mut layers: Vec<Layer<'a>>,
        stored: FileRange<'a>,
        direction: Direction,
    ) -> Result<Self> {
        for layer in &mut layers {
            layer.advance(direction)?;
        }
        layers.retain(|layer| layer.key().is_some());
        Ok(Self {
            layers,
            stored,
            is_peeked: false,
            direction,
        })
    }

    /// Calls `visitor` with each row or damaged page, until it breaks. It must not panic. Returns whether it broke.
    pub(crate) fn visit(
        &mut self,
        mut visitor: &mut dyn FnMut(ScanItem<'_>) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>> {
        while let Some(first) = self.first_layer() {
            self.peek_stored()?;
            let order = self.order_of_stored(self.layers[first].key().unwrap_or_default());
            let flow = if order.is_lt() {
                self.is_peeked = false;
                self.stored
                    .row()
                    .map_or(ControlFlow::Continue(()), &mut visitor)
            } else {
                let below = order.is_eq().then(|| self.stored.row()).flatten();
                let row = self.resolve(first, below);
                #[cfg(debug_assertions)]
                let returned = row.map(|row| row.sort_key().to_vec());
                let flow = row.map_or(ControlFlow::Continue(()), &mut visitor);
                self.skip_key(first, order.is_eq())?;
                #[cfg(debug_assertions)]
                self.check(returned.as_deref());
                flow
            };
            if flow.is_break() {
                return Ok(flow);
            }
        }
        loop {
            self.peek_stored()?;
            self.is_peeked = false;
            match self.stored.row().map(&mut visitor) {
                None => return Ok(ControlFlow::Continue(())),
                Some(ControlFlow::Continue(()))
                    if self.stored.visit_leaf(visitor).is_continue() => {}
                Some(_) => return Ok(ControlFlow::Break(())),
            }
        }
    }

    /// Skips the rest of the current leaf of the file, if no layer can change it. Returns the number of those rows.
    pub(crate) fn skip_leaf(&mut self) -> usize {
        if self.is_peeked || self.layers.iter().any(|layer| layer.key().is_some()) {
            return 0;
        }
        self.stored.cursor.as_mut().map_or(0, Cursor::skip_leaf)
    }

    fn peek_stored(&mut self) -> Result<()> {
        if !std::mem::replace(&mut self.is_peeked, true) {
            self.stored.advance()?;
        }
        Ok(())
    }

    /// Compares the file's current key with `key`, in scan order. A lost range sorts after its rewritten keys.
    fn order_of_stored(&self, key: &[u8]) -> Ordering {
        match self.stored.sort_key() {
            Some((sort_key, false)) => self.order(sort_key, key),
            Some((sort_key, true)) => self.order(sort_key, key).then(Ordering::Greater),
            None => Ordering::Greater,
        }
    }

    /// Compares two keys in scan order.
    fn order(&self, key: &[u8], other: &[u8]) -> Ordering {
        match self.direction {
            Direction::Ascending => key.cmp(other),
            Direction::Descending => other.cmp(key),
        }
    }

    /// Returns the newest of the layers whose key comes first.
    fn first_layer(&self) -> Option<usize> {
        let mut first: Option<(usize, &[u8])> = None;
        for (index, layer) in self.layers.iter().enumerate() {
            if let Some(key) = layer.key()
                && first.is_none_or(|(_, first)| self.order(key, first).is_lt())
            {
                first = Some((index, key));
            }
        }
        first.map(|(index, _)| index)
    }

    /// Resolves the current key of layer `first` across all layers and the file's row `below`.
    fn resolve<'r>(&'r self, first: usize, below: Option<ScanItem<'r>>) -> Option<ScanItem<'r>> {
        let layers = &self.layers[first..];
        let key = layers[0].key()?;
        let mut value = Resolution::Open(None);
        let others = layers[1..].iter().filter(|layer| layer.key() == Some(key));
        for layer in layers[..1].iter().chain(others) {
            value = layer.apply_to(value);
        }
        let below = match below {
            Some(ScanItem::Intact(_, below)) => Some(below),
            _ => None,
        };
        value
            .with_base(below)
            .map(|value| ScanItem::Intact(key, value))
    }

    /// Moves every layer past the key of the `first`, and past the row that was read ahead if it has the same key.
    fn skip_key(&mut self, first: usize, with_stored: bool) -> Result<()> {
        if with_stored {
            self.is_peeked = false;
        }
        if let Some((first, others)) = self.layers[first..].split_first_mut() {
            for layer in others {
                if layer.key() == first.key() {
                    layer.advance(self.direction)?;
                }
            }
            first.advance(self.direction)?;
        }
        Ok(())
    }

    #[cfg(debug_assertions)]
    fn check(&self, returned: Option<&[u8]>) {
        let Some(returned) = returned else { return };
        for key in self.layers.iter().filter_map(Layer::key) {
            assert!(
                self.order(returned, key).is_lt(),
                "1: a layer stayed behind"
            );
        }
        if self.is_peeked {
            assert!(
                self.order_of_stored(returned).is_gt(),
                "1: the rows stayed behind"
            );
        }
    }
}

/// The partial result of resolving one key from the newest layer down.
pub(crate) enum Resolution<'a> {
    /// Undecided, with the lower bound from max merges so far.
    Open(Option<&'a [u8]>),
    Decided(Option<&'a [u8]>),
}

impl<'a> Resolution<'a> {
    /// Applies the effect of the next older layer.
    pub(crate) fn apply_older(self, effect: &'a Effect) -> Self {
        let least = match self {
            Self::Open(least) => least,
            decided @ Self::Decided(_) => return decided,
        };
        match effect {
            Effect::Put(value) => Self::Decided(least.max(Some(value))),
            Effect::Delete => Self::Decided(least),
            Effect::MaxMerge(value) => Self::Open(least.max(Some(value))),
        }
    }

    /// Applies a memtable row or tombstone.
    pub(crate) fn apply_older_row(self, value: Option<&'a [u8]>) -> Self {
        match self {
            Self::Open(least) => Self::Decided(least.max(value)),
            decided @ Self::Decided(_) => decided,
        }
    }

    /// Returns the final value, given the one below all layers.
    pub(crate) fn with_base<'b>(self, stored: Option<&'b [u8]>) -> Option<&'b [u8]>
    where
        'a: 'b,
    {
        match self {
            Self::Decided(value) => value,
            Self::Open(least) => stored.max(least),
        }
    }

    /// Like `over`, for an owned value.
    pub(crate) fn finish(self, stored: Option<Vec<u8>>) -> Option<Vec<u8>> {
        match self {
            Self::Open(None) => stored,
            value => value.with_base(stored.as_deref()).map(<[u8]>::to_vec),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(layers: &[&Effect], stored: Option<&[u8]>) -> Option<Vec<u8>> {
        let mut value = Resolution::Open(None);
        for effect in layers {
            value = value.apply_older(effect);
        }
        value.finish(stored.map(<[u8]>::to_vec))
    }

    #[test]
    fn the_newest_layer_wins_except_for_max_merges() {
        let put = |byte: u8| Effect::Put(vec![byte].into());
        let raise = |byte: u8| Effect::MaxMerge(vec![byte].into());
        assert_eq!(resolve(&[], Some(&[1])), Some(vec![1]));
        assert_eq!(resolve(&[&put(2), &put(3)], Some(&[1])), Some(vec![2]));
        assert_eq!(resolve(&[&Effect::Delete, &put(3)], Some(&[1])), None);
        assert_eq!(resolve(&[&raise(2)], Some(&[1])), Some(vec![2]));
        assert_eq!(resolve(&[&raise(2)], Some(&[3])), Some(vec![3]));
        assert_eq!(resolve(&[&raise(2)], None), Some(vec![2]));
        assert_eq!(resolve(&[&raise(2), &put(5)], Some(&[9])), Some(vec![5]));
        assert_eq!(
            resolve(&[&raise(2), &Effect::Delete], Some(&[9])),
            Some(vec![2])
        );
    }
}
