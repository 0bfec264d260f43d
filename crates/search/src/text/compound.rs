//! Compounds: words that only one punctuation mark separates, as in "Wi-Fi", "don't" and "Node.js". People also write them as one.

use std::ops::Range;

use super::split::{is_superscript, paired_character_bytes, split};

/// The most words that are joined.
const PARTS_MAX: usize = 4;

/// Returns the word at `first`, with the words that are joined to it.
#[inline]
pub(super) fn extend(text: &str, first: Range<usize>) -> Range<usize> {
    match text.as_bytes()[first.end..] {
        [b'-' | b'.' | b'\'' | b'/' | 0x80..=0xFF, b'0'..=0xFF, ..] | [b'A'..=b'z', ..] => {
            first.start..parts(text, first.clone()).last().unwrap_or(first).end
        }
        _ => first,
    }
}

/// Returns each of those words, from `first` on.
pub(super) fn parts(text: &str, first: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    std::iter::successors(Some(first), |word| next_part(text, word)).take(PARTS_MAX)
}

fn next_part(text: &str, word: &Range<usize>) -> Option<Range<usize>> {
    let (before, rest) = (&text[word.clone()], &text[word.end..]);
    let after = rest.strip_prefix(|mark| is_mark(mark) || mark == '/');
    let after = after.or(
        (rest.starts_with(is_superscript) || before.ends_with(is_superscript)).then_some(rest),
    )?;
    let is_spaced = |word: &str| {
        word.starts_with(char::is_alphanumeric) && paired_character_bytes(word).is_none()
    };
    // 1.2 is not 12, but 1/2 is ½.
    let are_numbers = before.ends_with(char::is_numeric) && after.starts_with(char::is_numeric);
    if are_numbers != rest.starts_with('/') || !is_spaced(before) || !is_spaced(after) {
        return None;
    }
    let (start, next) = (text.len() - after.len(), split(after).next()?);
    (next.start == 0 && (!are_numbers || before.len() + next.end == 2))
        .then(|| start..start + next.end)
}

/// Writes a compound as one word. A stemmer needs its apostrophes.
pub(super) fn join(compound: &str) -> String {
    let join = |code| match code {
        '/' => Some('\u{2044}'), // that in the decomposition of ½
        _ if is_apostrophe(code) => Some('\''),
        _ => (!is_mark(code)).then_some(code),
    };
    compound.chars().filter_map(join).collect()
}

const fn is_mark(code: char) -> bool {
    is_apostrophe(code) || matches!(code, '-' | '.' | '·' | '\u{2010}' | '\u{2011}')
}

pub(super) const fn is_apostrophe(code: char) -> bool {
    matches!(code, '\'' | '’' | 'ʼ')
}
