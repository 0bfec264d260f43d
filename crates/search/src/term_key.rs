//! The keys of the term dictionary. Each word is indexed under its stem. If a prefix of its form may miss that stem, as `savin`
//! misses `save`, it is indexed under its form too.
//!
//! The key of a stem is its text. That of a form is the text, a zero, the number of bytes that the stem shares with it, and the
//! rest of the stem.

use crate::codec::common_prefix;
use crate::text::Word;

/// Returns the key of a word's form, if it needs one.
pub fn of_form(word: &Word) -> Option<Vec<u8>> {
    let (form, stem) = (word.form.as_bytes(), word.stem.as_bytes());
    let shared = u8::try_from(common_prefix(form, stem)).unwrap_or(u8::MAX);
    (!stem.starts_with(form)).then(|| [form, &[0, shared], &stem[shared.into()..]].concat())
}

/// Returns the stem in the key of a form, or `None` for the key of a stem.
pub fn stem_of_form(key: &[u8]) -> Option<Vec<u8>> {
    let end = key.iter().position(|byte| *byte == 0)?;
    let (shared, rest) = key[end + 1..].split_first()?;
    Some([key.get(..usize::from(*shared))?, rest].concat())
}
