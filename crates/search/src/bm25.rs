//! The ranking function BM25 (Robertson and Zaragoza, 2009), and its upper bound for a block of postings.
//!
//! A *frequency* here is the sum of the field weights of all occurrences, in percent. As an integer it does not depend on the
//! order of addition, so a document has the same score in every segment.

const K1: f64 = 1.2;
const B: f64 = 0.75;
const PERCENT: f64 = 100.0;

/// The counts that scores depend on, without deleted documents. Those of several shards add up.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    /// The number of documents.
    pub documents: u64,
    /// The number of their words.
    pub words: u64,
    /// For each term of the required phrases, the number of documents that it matches.
    pub frequencies: Vec<u64>,
}

#[allow(clippy::cast_precision_loss)] // Real counts are exact.
impl Statistics {
    /// Returns the limit of the score of a term in `matches` documents.
    pub(crate) fn term_weight(&self, matches: u64) -> f64 {
        let others = self.documents.saturating_sub(matches) as f64;
        (K1 + 1.0) * (1.0 + (others + 0.5) / (matches as f64 + 0.5)).ln()
    }

    pub(crate) fn saturation(&self) -> Saturation {
        Saturation {
            per_word: PERCENT * K1 * B * self.documents as f64 / self.words.max(1) as f64,
        }
    }
}

/// The factor between 0 and 1 by which a score depends on the document.
#[derive(Clone, Copy)]
pub(crate) struct Saturation {
    per_word: f64,
}

impl Saturation {
    const BASE: f64 = PERCENT * K1 * (1.0 - B);

    #[inline]
    pub fn of(self, frequency: u32, length: u32) -> f64 {
        let frequency = f64::from(frequency);
        frequency / (frequency + Self::BASE + self.per_word * f64::from(length))
    }

    /// Returns an upper bound for the documents of a block, but for rounding.
    #[inline]
    pub fn bound(self, impact: Impact) -> f64 {
        let widen = |half| f64::from(f32::from_bits(u32::from(half) << 16));
        let frequency = widen(impact.frequency_max);
        frequency / (frequency + Self::BASE + self.per_word * frequency * widen(impact.spacing_min))
    }
}

/// The extremes of a block that bound its scores for any average length. Each is the upper half of an `f32`, rounded outwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Impact {
    frequency_max: u16,
    /// The least ratio of length to frequency.
    spacing_min: u16,
}

impl Impact {
    pub const EMPTY: Self = Self {
        frequency_max: 0,
        spacing_min: u16::MAX,
    };
    /// The impact of a block that has none stored.
    pub const UNBOUNDED: Self = Self {
        frequency_max: 0x7f00,
        spacing_min: 0,
    };

    /// Returns the impact with one more document.
    #[inline]
    #[allow(clippy::cast_precision_loss)] // The searcher allows for it.
    pub fn with(self, frequency: u32, length: u32) -> Self {
        let (frequency, length) = (frequency as f32, length as f32);
        Self {
            frequency_max: self
                .frequency_max
                .max(((frequency.to_bits() + 0xffff) >> 16) as u16),
            spacing_min: self
                .spacing_min
                .min(((length / frequency).to_bits() >> 16) as u16),
        }
    }

    pub fn to_bytes(self) -> [u8; 4] {
        (u32::from(self.frequency_max) | u32::from(self.spacing_min) << 16).to_le_bytes()
    }

    pub const fn from_bytes([a, b, c, d]: [u8; 4]) -> Self {
        Self {
            frequency_max: u16::from_le_bytes([a, b]),
            spacing_min: u16::from_le_bytes([c, d]),
        }
    }
}
