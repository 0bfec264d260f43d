//! The test whether all maps of a value are structs. Pot has one atom for both, but the keys of a struct are symbols.

use crate::atom::{self, DEPTH_MAX, Header, REPEATED_NAME_MAX};

/// The most fields that are compared with each other, which takes quadratic time.
const FIELDS_MAX: u64 = 128;

/// Returns whether each map in `bytes` is a struct with distinct field names. One with `#[serde(flatten)]` is written as a map.
/// A map that is empty, or whose keys are unit variants, counts as a struct.
///
/// It is much faster than [parsing](crate::Tree::parse), and does not validate. It returns false for more than 128 fields, for a name
/// of more than 64 bytes, and for version 0 of Pot.
pub fn has_only_structs(bytes: &[u8]) -> bool {
    let Some([atom::VERSION_1, rest @ ..]) = bytes.strip_prefix(&atom::MAGIC) else {
        return false;
    };
    let mut scan = Scan {
        rest,
        symbols: Vec::with_capacity(32),
        fields: Vec::with_capacity(32),
    };
    scan.value(DEPTH_MAX).is_some()
}

/// Its methods return `None` at the first map that is no such struct.
struct Scan<'a> {
    rest: &'a [u8],
    /// The names that were spelled out. Later symbols refer to them by their index.
    symbols: Vec<&'a [u8]>,
    /// The names that the enclosing structs have had so far.
    fields: Vec<&'a [u8]>,
}

impl<'a> Scan<'a> {
    fn value(&mut self, levels: usize) -> Option<()> {
        let (header, levels) = (self.atom()?, levels.checked_sub(1)?);
        match (header.kind, u8::try_from(header.argument)) {
            (atom::LIST, _) => (0..header.argument).try_for_each(|_| self.value(levels)),
            (atom::MAP, _) if header.argument <= FIELDS_MAX => self.fields(header.argument, levels),
            (atom::MAP, _) | (atom::SPECIAL, Ok(atom::OPEN_MAP)) => None,
            (atom::SPECIAL, Ok(atom::VARIANT)) => self.name().and_then(|_| self.value(levels)),
            _ => Some(()),
        }
    }

    fn fields(&mut self, count: u64, levels: usize) -> Option<()> {
        let first = self.fields.len();
        for _ in 0..count {
            let name = self.name()?;
            if self.fields[first..].contains(&name) {
                return None;
            }
            self.fields.push(name);
            self.value(levels)?;
        }
        self.fields.truncate(first);
        Some(())
    }

    #[inline]
    fn name(&mut self) -> Option<&'a [u8]> {
        let header = self.atom().filter(|header| header.kind == atom::SYMBOL)?;
        let name = if header.defines_symbol() {
            self.symbols.last()
        } else {
            (self.symbols).get(usize::try_from(header.argument >> 1).ok()?)
        };
        name.copied().filter(|name| name.len() <= REPEATED_NAME_MAX)
    }

    #[allow(clippy::inline_always)] // Calls take a quarter of the scan.
    #[inline(always)]
    fn atom(&mut self) -> Option<Header> {
        let (header, content);
        (header, content, self.rest) = atom::split(self.rest)?;
        if header.defines_symbol() {
            self.symbols.push(content);
        }
        Some(header)
    }
}
