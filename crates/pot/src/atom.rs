//! Atoms, the tokens of the binary document format Pot: a header with a type tag and an integer argument, and for some
//! types a payload.
//!
//! The first byte of a header has the kind in 3 bits, a continuation bit, and the lowest 4 bits of the argument. Each
//! further byte has a continuation bit and the next 7 bits. A header may be *padded* with bytes that add only zeros.
//! The crate `pot` ignores them; here their number is the atom's *mark*, which encodes distinctions that Pot lacks.

#![allow(clippy::inline_always)] // Without inlining, calls take a tenth of the time to read a struct.

/// The first bytes of a value. The version follows.
pub(crate) const MAGIC: [u8; 3] = *b"Pot";
/// The version in which a unit variant begins like one with fields.
pub(crate) const VERSION_0: u8 = 0;
pub(crate) const VERSION_1: u8 = 1;
/// The offset of the first atom.
pub(crate) const ROOT: usize = 4;

/// The nesting limit of lists, maps and variants with fields.
pub(crate) const DEPTH_MAX: usize = 256;
/// The longest name that the writer repeats by reference. It bounds how much text one byte of input can stand for.
pub(crate) const REPEATED_NAME_MAX: usize = 64;

// The atom kinds, shifted to their bits in the first byte.
pub(crate) const SPECIAL: u8 = 0 << 5;
pub(crate) const SIGNED: u8 = 1 << 5;
pub(crate) const UNSIGNED: u8 = 2 << 5;
pub(crate) const FLOAT: u8 = 3 << 5;
pub(crate) const LIST: u8 = 4 << 5;
pub(crate) const MAP: u8 = 5 << 5;
pub(crate) const SYMBOL: u8 = 6 << 5;
pub(crate) const BYTES: u8 = 7 << 5;
pub(crate) const KIND: u8 = 7 << 5;
pub(crate) const CONTINUES: u8 = 1 << 4;

// The arguments of special atoms.
pub(crate) const NONE: u8 = 0;
pub(crate) const UNIT: u8 = 1;
pub(crate) const FALSE: u8 = 2;
pub(crate) const TRUE: u8 = 3;
pub(crate) const VARIANT: u8 = 4;
pub(crate) const OPEN_MAP: u8 = 5;
pub(crate) const END: u8 = 6;

/// The maximum number of continuation bytes in a header.
const CONTINUATION_MAX: usize = 9;
/// The greatest mark: the root has one byte of padding more.
pub(crate) const MARK_MAX: u8 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub kind: u8,
    pub argument: u64,
    pub padding: u8,
}

impl Header {
    pub const fn new(kind: u8, argument: usize) -> Self {
        Self {
            kind,
            argument: argument as u64,
            padding: 0,
        }
    }

    /// Returns the header at the start of `bytes`, and the remaining bytes.
    #[inline(always)]
    pub fn split(bytes: &[u8]) -> Option<(Self, &[u8])> {
        match bytes {
            [first, rest @ ..] if first & CONTINUES == 0 => {
                Some((Self::new(first & KIND, usize::from(first & 15)), rest))
            }
            [first, second @ ..128, rest @ ..] => {
                let header = Self::new(
                    first & KIND,
                    usize::from(first & 15) | usize::from(*second) << 4,
                );
                Some((
                    Self {
                        padding: (*second == 0).into(),
                        ..header
                    },
                    rest,
                ))
            }
            _ => Self::split_long(bytes),
        }
    }

    #[cold]
    #[inline(never)]
    fn split_long(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (first, mut rest) = bytes.split_first()?;
        let mut header = Self::new(first & KIND, usize::from(first & 15));

        for index in 0..CONTINUATION_MAX {
            let byte;
            (byte, rest) = rest.split_first()?;
            let (bits, shift) = (u64::from(byte & 127), 4 + 7 * index);
            header.argument |= (bits << shift >> shift == bits).then_some(bits << shift)?;
            header.padding = if bits == 0 { header.padding + 1 } else { 0 };
            if byte & 128 == 0 {
                return Some((header, rest));
            }
        }
        None
    }

    #[inline]
    #[allow(clippy::cast_possible_truncation)] // masked
    pub fn push(self, bytes: &mut Vec<u8>) {
        let (mut rest, mut padding) = (self.argument >> 4, self.padding);
        let (mut byte, mut continues) = (self.kind | self.argument as u8 & 15, CONTINUES);
        while rest > 0 || padding > 0 {
            bytes.push(byte | continues);
            padding -= u8::from(rest == 0);
            (byte, continues, rest) = (rest as u8 & 127, 128, rest >> 7);
        }
        bytes.push(byte);
    }

    /// Returns the length of the content after the header.
    #[inline]
    pub const fn content_length(self) -> u64 {
        match self.kind {
            SIGNED | UNSIGNED | FLOAT => self.argument.saturating_add(1),
            SYMBOL if self.defines_symbol() => self.argument >> 1,
            BYTES => self.argument,
            _ => 0,
        }
    }

    /// Returns whether the atom has a name after it. Other symbols refer to an earlier one.
    #[inline]
    pub const fn defines_symbol(self) -> bool {
        self.kind == SYMBOL && self.argument & 1 == 0
    }
}

/// Returns the header and the content of the atom at the start of `bytes`, and the remaining bytes.
#[inline(always)]
pub(crate) fn split(bytes: &[u8]) -> Option<(Header, &[u8], &[u8])> {
    let (header, rest) = Header::split(bytes)?;
    let (content, rest) = rest.split_at_checked(header.content_length().try_into().ok()?)?;
    Some((header, content, rest))
}
