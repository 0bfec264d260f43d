//! The key type of memtables, write sets and read sets. Short keys are stored inline, so that a search follows no pointers and allocates
//! nothing.

use std::cmp::Ordering;
use std::sync::Arc;

/// With its length and the variant, a key then has 48 bytes.
pub(crate) const INLINE_BYTES: usize = 46;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Key {
    /// Padded with zeros, and with the length.
    Inline([u8; INLINE_BYTES], u8),
    Long(Arc<[u8]>),
}

impl Key {
    pub fn new(bytes: &[u8]) -> Self {
        let mut inline = [0; INLINE_BYTES];
        let Some(start) = inline.get_mut(..bytes.len()) else {
            return Self::Long(bytes.into());
        };
        start.copy_from_slice(bytes);
        Self::Inline(inline, bytes.len().to_le_bytes()[0])
    }

    #[inline]
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::Inline(bytes, length) => &bytes[..usize::from(*length)],
            Self::Long(bytes) => bytes,
        }
    }
}

impl std::ops::Deref for Key {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        self.bytes()
    }
}

impl std::borrow::Borrow<[u8]> for Key {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl Ord for Key {
    #[inline(always)]
    #[allow(clippy::inline_always)] // The call costs more than most comparisons.
    fn cmp(&self, other: &Self) -> Ordering {
        let (Self::Inline(one, length), Self::Inline(other, other_length)) = (self, other) else {
            return self.bytes().cmp(other.bytes());
        };
        for (one, other) in one.as_chunks().0.iter().zip(other.as_chunks().0) {
            // Two branches take fewer instructions in a search than `cmp`.
            let (one, other) = (u64::from_be_bytes(*one), u64::from_be_bytes(*other));
            if one > other {
                return Ordering::Greater;
            }
            if one < other {
                return Ordering::Less;
            }
        }
        let last = |key: &[u8; INLINE_BYTES]| key.last_chunk().copied().map(u64::from_be_bytes);
        (last(one), length).cmp(&(last(other), other_length))
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_compare_as_their_bytes() {
        let ends = (0..INLINE_BYTES + 2)
            .flat_map(|zeros| [0, 1, 2].map(|last| [vec![0; zeros], vec![last]].concat()));
        for one in ends.clone() {
            for other in ends.clone() {
                assert_eq!(Key::new(&one).cmp(&Key::new(&other)), one.cmp(&other));
            }
        }
    }
}
