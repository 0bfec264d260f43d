//! The low-level encoder of Pot, the self-describing binary format of documents. It writes scalars, containers and
//! interned field names, independently of serde.

use std::cell::Cell;

use crate::atom::{self, DEPTH_MAX, Header, MARK_MAX, REPEATED_NAME_MAX, ROOT};
use crate::{Error, Result, half};

/// The initial capacity. Most key-value entries, topics and pub/sub messages fit.
const SHORT_BYTES: usize = 32;
/// The capacity of the buffer that the structs of a thread share.
const SHARED_BYTES: usize = 4 << 10;

type Names = Vec<(&'static str, usize)>;

thread_local! {
    /// The empty buffers of the last struct. Growing new ones costs more than copying the result.
    static SPARE: Cell<(Vec<u8>, Names)> = const { Cell::new((Vec::new(), Vec::new())) };
}

#[derive(Debug)]
pub(crate) struct Writer {
    /// It has a spare byte before the root, for the root's padding.
    bytes: Vec<u8>,
    depth: usize,
    /// Whether the value has a mark or a human-readable form.
    pub needs_marks: Cell<bool>,
    /// The length of `bytes` at the last `Some`, and the nesting depth of `Some`s at that offset.
    somes: (usize, usize),
    symbols: Symbols,
}

/// The names that were written.
#[derive(Debug, Default)]
struct Symbols {
    /// With their ids. Long names are left out.
    names: Names,
    count: usize,
    /// A Bloom filter of `names`, which spares most new names the search.
    filter: u128,
    /// The start of the next search, since names tend to repeat in order.
    next: usize,
}

/// A list or map whose elements are being written.
#[derive(Debug)]
pub(crate) struct OpenContainer {
    header: Header,
    /// The offset of the header.
    span: std::ops::Range<usize>,
    /// The number of elements so far.
    pub count: usize,
}

impl Writer {
    #[inline]
    pub fn new() -> Self {
        let mut bytes = Vec::with_capacity(SHORT_BYTES);
        bytes.extend_from_slice(&atom::MAGIC);
        bytes.extend_from_slice(&[atom::VERSION_1, 0]);
        Self {
            bytes,
            depth: 0,
            needs_marks: Cell::new(false),
            somes: (0, 0),
            symbols: Symbols::default(),
        }
    }

    /// Returns whether the whole value is a number or a `bool`, which reads the same without marks.
    pub fn is_number_or_bool(&self) -> bool {
        let first = self.bytes[ROOT + 1];
        matches!(first, atom::FALSE | atom::TRUE)
            || matches!(
                first & atom::KIND,
                atom::SIGNED | atom::UNSIGNED | atom::FLOAT
            )
    }

    /// Returns the bytes. The root is padded if the value needs it, or `is_always_marked`.
    pub fn finish(mut self, is_always_marked: bool) -> Vec<u8> {
        let root =
            Header::split(&self.bytes[ROOT + 1..]).map(|(_, rest)| self.bytes.len() - rest.len());
        match root.filter(|_| is_always_marked || self.needs_marks.get()) {
            Some(end) => {
                self.bytes.copy_within(ROOT + 1..end, ROOT);
                self.bytes[end - 2] |= if end - 2 == ROOT {
                    atom::CONTINUES
                } else {
                    128
                };
                self.bytes[end - 1] = 0;
            }
            None => drop(self.bytes.remove(ROOT)),
        }
        if self.bytes.capacity() != SHARED_BYTES {
            return self.bytes;
        }
        let bytes = self.bytes.clone();
        self.bytes.fill(0); // It may have been a secret.
        self.bytes.clear();
        self.symbols.names.clear();
        let _ = SPARE.try_with(|spare| spare.set((self.bytes, self.symbols.names)));
        bytes
    }

    #[inline]
    pub fn special(&mut self, argument: u8) {
        self.bytes.push(atom::SPECIAL | argument);
    }

    #[inline]
    pub fn begin_some(&mut self) {
        self.somes = (self.bytes.len(), self.open_somes() + 1);
    }

    #[inline]
    fn open_somes(&self) -> usize {
        if self.somes.0 == self.bytes.len() {
            self.somes.1
        } else {
            0
        }
    }

    /// Writes `None` or `()`, marked with the number of `Some`s around it.
    pub fn null(&mut self, argument: u8) -> Result<()> {
        match self.open_somes().try_into() {
            Ok(0) => self.special(argument),
            Ok(somes @ ..=MARK_MAX) => self.marked(atom::SPECIAL, argument.into(), somes),
            _ => {
                return Err(Error::new(
                    &"it has more than 8 `Some`s around a `None` or `()`",
                ));
            }
        }
        Ok(())
    }

    fn marked(&mut self, kind: u8, argument: usize, padding: u8) {
        self.needs_marks.set(true);
        Header {
            padding,
            ..Header::new(kind, argument)
        }
        .push(&mut self.bytes);
    }

    /// Writes the lowest bytes of `word` that hold `bits` bits. Pot has no integers of 5 or 7 bytes.
    #[inline]
    fn integer(&mut self, kind: u8, word: u64, bits: u32) {
        let length = integer_length(bits);
        let mut atom = [kind | (length - 1); 9];
        atom[1..].copy_from_slice(&word.to_le_bytes());
        let end = self.bytes.len() + 1 + usize::from(length);
        self.bytes.extend_from_slice(&atom);
        self.bytes.truncate(end);
    }

    #[inline]
    pub fn unsigned(&mut self, number: u64) {
        self.integer(atom::UNSIGNED, number, u64::BITS - number.leading_zeros());
    }

    #[inline]
    pub fn signed(&mut self, number: i64) {
        let sign_bits = (number ^ number >> 63).leading_zeros();
        self.integer(
            atom::SIGNED,
            number.cast_unsigned(),
            u64::BITS + 1 - sign_bits,
        );
    }

    /// Writes an atom whose argument is one less than the length of its content.
    #[inline]
    pub fn number(&mut self, kind: u8, content: &[u8]) {
        Header::new(kind, content.len() - 1).push(&mut self.bytes);
        self.bytes.extend_from_slice(content);
    }

    #[allow(clippy::cast_possible_truncation, clippy::float_cmp)]
    pub fn f64(&mut self, number: f64) {
        if f64::from(number as f32) == number {
            self.f32(number as f32);
        } else {
            self.number(atom::FLOAT, &number.to_le_bytes());
        }
    }

    pub fn f32(&mut self, number: f32) {
        match half::narrow(number) {
            Some(half) => self.number(atom::FLOAT, &half.to_le_bytes()),
            None => self.number(atom::FLOAT, &number.to_le_bytes()),
        }
    }

    pub fn char(&mut self, character: char) {
        let number = u32::from(character);
        let length = usize::from(integer_length(u32::BITS - number.leading_zeros()));
        self.marked(atom::UNSIGNED, length - 1, 1);
        self.bytes
            .extend_from_slice(&number.to_le_bytes()[..length]);
    }

    #[inline]
    pub fn text(&mut self, text: &str) {
        Header::new(atom::BYTES, text.len()).push(&mut self.bytes);
        self.bytes.extend_from_slice(text.as_bytes());
    }

    pub fn bytes(&mut self, bytes: &[u8]) {
        self.marked(atom::BYTES, bytes.len(), 1);
        self.bytes.extend_from_slice(bytes);
    }

    pub fn symbol(&mut self, name: &'static str) {
        if let Some(id) = self.symbols.find_or_add(name) {
            Header::new(atom::SYMBOL, id << 1 | 1).push(&mut self.bytes);
        } else {
            Header::new(atom::SYMBOL, name.len() << 1).push(&mut self.bytes);
            self.bytes.extend_from_slice(name.as_bytes());
        }
    }

    /// Takes the spare buffers for a struct at the root.
    #[inline]
    pub fn expect_fields(&mut self) {
        if self.depth == 0 && self.symbols.count == 0 {
            let (mut bytes, names) = SPARE.try_with(Cell::take).unwrap_or_default();
            bytes.reserve_exact(SHARED_BYTES);
            bytes.extend_from_slice(&self.bytes);
            (self.bytes, self.symbols.names) = (bytes, names);
        }
    }

    #[inline]
    fn enter(&mut self) -> Result<()> {
        if self.depth == DEPTH_MAX {
            return Err(Error::too_deep());
        }
        self.depth += 1;
        Ok(())
    }

    /// Begins a variant with fields.
    pub fn open_variant(&mut self, name: &'static str) -> Result<()> {
        self.special(atom::VARIANT);
        self.symbol(name);
        self.enter()
    }

    #[inline]
    pub fn close_variant(&mut self) {
        self.depth -= 1;
    }

    /// Begins a list or map. `expected` may be wrong: types do not always know their length.
    pub fn open(&mut self, kind: u8, expected: usize) -> Result<OpenContainer> {
        self.enter()?;
        let (header, start) = (Header::new(kind, expected), self.bytes.len());
        header.push(&mut self.bytes);
        Ok(OpenContainer {
            header,
            span: start..self.bytes.len(),
            count: 0,
        })
    }

    pub fn close(&mut self, open: OpenContainer) {
        self.depth -= 1;
        let header = Header::new(open.header.kind, open.count);
        if header != open.header {
            let mut corrected = Vec::new();
            header.push(&mut corrected);
            self.bytes.splice(open.span, corrected);
            self.somes = (0, 0);
        }
    }
}

#[inline]
const fn integer_length(bits: u32) -> u8 {
    [1, 1, 2, 3, 4, 6, 6, 8, 8][bits.div_ceil(8) as usize]
}

impl Symbols {
    /// Returns the id of a name that can be referred to. Otherwise, the name gets the next id.
    #[inline]
    fn find_or_add(&mut self, name: &'static str) -> Option<usize> {
        let ends = name
            .bytes()
            .next()
            .zip(name.bytes().next_back())
            .unwrap_or_default();
        let bit = 1 << ((name.len() * 31 + usize::from(ends.0) * 7 + usize::from(ends.1)) % 128);
        if self.filter & bit != 0 {
            let mut indexes = (self.next..self.names.len()).chain(0..self.next);
            if let Some(index) = indexes.find(|index| self.names[*index].0 == name) {
                self.next = index + 1;
                return Some(self.names[index].1);
            }
        }
        if name.len() <= REPEATED_NAME_MAX {
            self.filter |= bit;
            self.names.push((name, self.count));
        }
        self.count += 1;
        None
    }
}
