//! Backtracking in the deserializer of the binary document format Pot. Some encodings are ambiguous, such as `None` and
//! `()`; if the target type rejects one interpretation, the deserializer retries with the other.
//!
//! A serde visitor can be called only once. So the reader picks the usual reading, and records the guess. On failure it
//! retries the whole value with each other combination of the recorded guesses, at most 32 times.

/// A kind of ambiguity, named by its second reading.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Guess {
    /// `None` is `()`, like JSON's `null`.
    NoneIsUnit,
    /// A number or `bool` that is the key of a map is text, as in JSON.
    KeyIsText,
    /// Bytes are a list of numbers, as in JSON.
    BytesAreList,
    /// Bytes that serde buffers are read as bytes, even if they are valid text.
    TextLikeBytesAreBytes,
    /// `Some(None)` and `Some(())` are `None`, as in JSON: a field may get its outer `Some` from being present.
    NullIsNone,
    /// Without marks: 16 bytes that are UTF-8 and look like a UUID are one, and not text.
    TextIsUuid,
    /// In version 0: a variant that another one follows has no fields.
    VariantIsUnit,
}

/// Sets of guesses, a bit for each.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Guesses {
    /// The guesses that take their second reading in this attempt.
    chosen: u8,
    /// The guesses that any attempt has encountered.
    made: u8,
    /// A bit for each value of `chosen` that has failed.
    failed: u128,
}

impl Guesses {
    /// Returns whether this attempt takes the second reading.
    #[inline]
    pub fn takes_alternative(&mut self, guess: Guess) -> bool {
        let bit = 1 << guess as u8;
        self.made |= bit;
        self.chosen & bit != 0
    }

    /// Returns whether nothing has been ambiguous.
    pub const fn are_none(self) -> bool {
        self.made == 0
    }

    /// Returns the guesses of the next attempt, after this one has failed.
    #[cold]
    pub fn next(mut self) -> Option<Self> {
        self.failed |= 1 << self.chosen;
        let untried = |set: &u8| set & !self.made == 0 && self.failed & 1 << set == 0;
        self.chosen = (0..=self.made).find(untried)?;
        Some(self)
    }
}
