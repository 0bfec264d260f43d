//! The words of a segment that is being built. Each spelling is numbered as it arrives, and is folded and stemmed once, at the end.

#![allow(clippy::cast_possible_truncation)] // The limits of builders and documents keep numbers and offsets within 32 bits.

use foldhash::HashMap;

use crate::term_key;
use crate::text::Analyzer;

/// The memory of a spelling besides its text: its slot in a map, and then its terms.
const ENTRY_BYTES: usize = 72;

/// A map from spellings to consecutive numbers.
pub struct Vocabulary {
    /// Spellings of up to 8 bytes, padded with [`PADDING`]. A lookup follows no pointer.
    short: HashMap<[u8; 8], u32>,
    medium: HashMap<[u8; 16], u32>,
    long: HashMap<Box<str>, u32>,
    count: u32,
    /// The approximate peak of memory.
    pub bytes: usize,
}

/// A byte that UTF-8 never has.
const PADDING: u8 = 0xff;

impl Vocabulary {
    pub fn new() -> Self {
        let short = HashMap::with_capacity_and_hasher(56, foldhash::fast::RandomState::default());
        Self {
            short,
            medium: HashMap::default(),
            long: HashMap::default(),
            count: 0,
            bytes: 0,
        }
    }

    /// Returns the number of the spelling in the first `length` bytes of `text`.
    #[inline]
    pub fn number(&mut self, text: &str, length: usize) -> u32 {
        let start = || {
            u128::from_le_bytes(padded(text.as_bytes()))
                | u128::MAX.unbounded_shl(8 * length as u32)
        };
        let number = *match length {
            ..=8 => self
                .short
                .entry((start() as u64).to_le_bytes())
                .or_insert(self.count),
            9..=16 => self
                .medium
                .entry(start().to_le_bytes())
                .or_insert(self.count),
            _ => self.long.entry(text[..length].into()).or_insert(self.count),
        };
        if number == self.count {
            self.count += 1;
            self.bytes += memory_of(&text[..length]);
        }
        number
    }

    /// Analyzes all spellings.
    pub fn into_terms(self, analyzer: &Analyzer) -> Terms {
        let count = self.count as usize;
        let (mut bytes, mut keys) = (
            Vec::with_capacity(12 * count),
            Vec::with_capacity(count + count / 2),
        );
        let mut slots = vec![[0; 2]; count];
        let mut analyze = |spelling: &[u8], number: u32| {
            let raw = spelling
                .utf8_chunks()
                .next()
                .map_or("", |chunk| chunk.valid());
            let words = analyzer.words(raw).into_iter();
            let all =
                words.flat_map(|(word, _)| [term_key::of_form(&word), Some(word.stem.into())]);
            let first = keys.len() as u32;
            for (key, slot) in all.flatten().zip(first..) {
                let prefix = (0..8).fold(0, |all, at| {
                    all << 8 | u64::from(key.get(at).copied().unwrap_or(0))
                });
                keys.push(Key {
                    prefix,
                    start: bytes.len(),
                    length: key.len() as u32,
                    slot,
                });
                bytes.extend(key);
            }
            slots[number as usize] = [first, keys.len() as u32];
        };
        self.short
            .into_iter()
            .for_each(|(spelling, number)| analyze(&spelling, number));
        self.medium
            .into_iter()
            .for_each(|(spelling, number)| analyze(&spelling, number));
        self.long
            .into_iter()
            .for_each(|(spelling, number)| analyze(spelling.as_bytes(), number));

        keys.sort_unstable_by(|one, other| {
            one.prefix
                .cmp(&other.prefix)
                .then_with(|| one.of(&bytes).cmp(other.of(&bytes)))
        });
        let is_equal = |one: &Key, other: &Key| {
            one.prefix == other.prefix && one.of(&bytes) == other.of(&bytes)
        };
        let mut terms = Terms {
            slots,
            numbers: vec![0; keys.len()],
            bytes: Vec::new(),
            bounds: vec![0],
        };
        for (equal, term) in keys.chunk_by(is_equal).zip(0..) {
            terms.bytes.extend_from_slice(equal[0].of(&bytes));
            terms.bounds.push(terms.bytes.len());
            for key in equal {
                terms.numbers[key.slot as usize] = term;
            }
        }
        terms
    }
}

/// Each part of a compound has its terms, and with accents up to twice as many.
fn memory_of(spelling: &str) -> usize {
    let parts = spelling.split(|code: char| !code.is_alphanumeric()).count();
    (ENTRY_BYTES + 2 * spelling.len()) * parts * if spelling.is_ascii() { 1 } else { 2 }
}

#[inline]
fn padded(text: &[u8]) -> [u8; 16] {
    text.first_chunk().copied().unwrap_or_else(|| {
        let mut bytes = [PADDING; 16];
        bytes[..text.len()].copy_from_slice(text);
        bytes
    })
}

/// The key of one term of one spelling, in a buffer.
struct Key {
    /// Its first bytes, which decide most comparisons.
    prefix: u64,
    start: usize,
    length: u32,
    /// Its place in [`Terms::numbers`].
    slot: u32,
}

impl Key {
    fn of<'a>(&self, buffer: &'a [u8]) -> &'a [u8] {
        &buffer[self.start..][..self.length as usize]
    }
}

/// The terms of a vocabulary, numbered in the order of their [keys](term_key).
pub struct Terms {
    /// The range of each spelling in `numbers`.
    slots: Vec<[u32; 2]>,
    numbers: Vec<u32>,
    bytes: Vec<u8>,
    bounds: Vec<usize>,
}

impl Terms {
    /// Returns the terms of a spelling. Any other token has none.
    #[inline]
    pub fn of(&self, token: u32) -> &[u32] {
        let [start, end] = self.slots.get(token as usize).copied().unwrap_or_default();
        &self.numbers[start as usize..end as usize]
    }

    /// Returns the number after the last term.
    pub const fn end(&self) -> usize {
        self.bounds.len() - 1
    }

    pub fn key(&self, term: u32) -> &[u8] {
        &self.bytes[self.bounds[term as usize]..self.bounds[term as usize + 1]]
    }
}
