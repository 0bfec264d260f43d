//! The tokenizer: byte ranges of the words of a text.
//!
//! A *character* here is a grapheme cluster. A word is a run of letters and digits, a run of raised digits, one fraction or one emoji.
//! In scripts that are written without spaces, each character starts a pair with the next one, and the last character of a run
//! stands alone. So ranges can overlap, but their starts ascend and their ends never descend.

use std::ops::Range;

use unicode_normalization::char::{decompose_compatible, is_combining_mark};
use unicode_segmentation::UnicodeSegmentation;

use super::fold::is_ignorable;

/// It separates words, but not pairs: Thai and Khmer texts contain it, and queries do not.
const ZERO_WIDTH_SPACE: char = '\u{200B}';

/// The most code points that are examined for one letter.
const CLUSTER_CODES_MAX: usize = 32;

/// Which bytes are ASCII letters or digits.
const IS_ALPHANUMERIC: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0_u8;
    while byte.is_ascii() {
        table[byte as usize] = byte.is_ascii_alphanumeric();
        byte += 1;
    }
    table
};

pub(super) fn split(text: &str) -> Words<'_> {
    Words { text, at: 0 }
}

/// The length of the first character of `word`, if its script is indexed in pairs.
pub(super) fn paired_character_bytes(word: &str) -> Option<usize> {
    let (class, bytes) = first_character(word)?;
    (class == Class::Paired).then_some(bytes)
}

pub(super) struct Words<'a> {
    text: &'a str,
    at: usize,
}

impl Iterator for Words<'_> {
    type Item = Range<usize>;

    /// The fast path, for an ASCII word between ASCII separators.
    #[inline]
    fn next(&mut self) -> Option<Range<usize>> {
        let bytes = self.text.as_bytes();
        let mut start = self.at;
        while !IS_ALPHANUMERIC[usize::from(*bytes.get(start)?)] && bytes[start].is_ascii() {
            start += 1;
        }
        let mut end = start;
        while end < bytes.len() && IS_ALPHANUMERIC[usize::from(bytes[end])] {
            end += 1;
        }
        if let Some(b'+' | b'#' | 0x80..) = bytes.get(end) {
            self.at = start;
            return self.next_by_characters();
        }
        self.at = end;
        Some(start..end)
    }
}

impl Words<'_> {
    /// The general path, which defines what a word is.
    pub(super) fn next_by_characters(&mut self) -> Option<Range<usize>> {
        loop {
            let start = self.at;
            let (class, bytes) = first_character(&self.text[start..])?;
            self.at += bytes;
            match class {
                Class::Letter => return Some(self.finish_word(start)),
                Class::Paired => return Some(start..self.end_of_pair()),
                Class::Superscript => {
                    self.at = self.text.len()
                        - self.text[self.at..]
                            .trim_start_matches(is_superscript)
                            .len();
                    return Some(start..self.at);
                }
                Class::Symbol => return Some(start..self.at),
                Class::Ignorable | Class::Separator => {}
            }
        }
    }

    fn finish_word(&mut self, start: usize) -> Range<usize> {
        let mut next = self.at;
        while let Some((class @ (Class::Letter | Class::Ignorable), bytes)) =
            first_character(&self.text[next..])
        {
            next += bytes;
            if class == Class::Letter {
                self.at = next;
            }
        }
        self.at += sign_bytes(&self.text[start..self.at], &self.text[self.at..]);
        start..self.at
    }

    fn end_of_pair(&self) -> usize {
        let rest = self.text[self.at..].trim_start_matches(is_ignorable);
        paired_character_bytes(rest).map_or(self.at, |bytes| self.text.len() - rest.len() + bytes)
    }
}

/// The length of the `++` or `#` at the start of `rest` that belongs to `word`, as in C++ and F#.
fn sign_bytes(word: &str, rest: &str) -> usize {
    let mut letters = word.chars();
    let (Some('a'..='z' | 'A'..='Z' | 'ａ'..='ｚ' | 'Ａ'..='Ｚ'), None) =
        (letters.next(), letters.next())
    else {
        return 0;
    };

    ["++", "#", "＋＋", "＃"]
        .into_iter()
        .find(|sign| rest.starts_with(sign))
        .map_or(0, str::len)
}

#[derive(Clone, Copy, PartialEq)]
enum Class {
    /// A letter or a digit.
    Letter,
    Paired,
    /// An emoji or a fraction, which is a word by itself.
    Symbol,
    /// A raised digit, as of a footnote.
    Superscript,
    /// It neither starts nor ends a word.
    Ignorable,
    Separator,
}

/// The class and the length of the first character of `text`.
fn first_character(text: &str) -> Option<(Class, usize)> {
    let mut codes = text.chars();
    let first = codes.next()?;
    match common_class(first) {
        Some(class) if codes.next().is_none_or(|next| common_class(next).is_some()) => {
            Some((class, first.len_utf8()))
        }
        _ => first_character_by_tables(text),
    }
}

/// The classes of frequent code points. No two of them form one character.
fn common_class(code: char) -> Option<Class> {
    match code {
        '0'..='9' | 'A'..='Z' | 'a'..='z' => Some(Class::Letter),
        '\0'..='\x7F' | '×' | '÷' => Some(Class::Separator),
        // Latin, Greek, Cyrillic.
        '\u{C0}'..='\u{24F}' | '\u{3A3}'..='\u{3CE}' | '\u{400}'..='\u{481}' => Some(Class::Letter),
        'ぁ'..='ゖ' | 'ァ'..='ヺ' | '\u{4E00}'..='\u{9FFF}' | '가'..='힣' => {
            Some(Class::Paired)
        }
        _ => None,
    }
}

fn first_character_by_tables(text: &str) -> Option<(Class, usize)> {
    let first = text.chars().next()?;
    let class = classify(first);
    let bytes = match class {
        Class::Ignorable | Class::Separator => first.len_utf8(),
        // A few letters form a cluster with whatever follows, even with a space.
        Class::Letter => {
            let end = text
                .char_indices()
                .nth(CLUSTER_CODES_MAX)
                .map_or(text.len(), |(at, _)| at);
            let cluster = text[..end].graphemes(true).next()?;
            cluster
                .split(|code| classify(code) == Class::Separator)
                .next()?
                .len()
        }
        _ => text.graphemes(true).next()?.len(),
    };
    Some((class, bytes))
}

fn classify(code: char) -> Class {
    match code {
        _ if code.is_ascii_alphanumeric() => Class::Letter,
        // Unicode counts the apostrophe U+02BC as a letter.
        '\0'..='\x7F' | '\u{2BC}' | ZERO_WIDTH_SPACE => Class::Separator,
        _ if is_ignorable(code) => Class::Ignorable,
        // Kangxi radicals, which text from PDF files has in place of ideographs.
        '\u{2F00}'..='\u{2FD5}' => Class::Paired,
        _ if is_superscript(code) => Class::Superscript,
        '¼'..='¾'
        | '⅐'..='⅞'
        | '⌚'
        | '⌛'
        | '⏩'..='⏺'
        | '☀'..='❧'
        | '➕'..='➗'
        | '⬅'..='⬇'
        | '⭐'
        | '⭕'
        | '\u{1F1E6}'..='\u{1F1FF}'
        | '\u{1F300}'..='\u{1FAFF}' => Class::Symbol,
        _ if is_combining_mark(code) && !is_myanmar(code) => Class::Ignorable,
        _ if !code.is_alphanumeric() => Class::Separator,
        _ if is_paired(base(code)) => Class::Paired,
        _ => Class::Letter,
    }
}

/// The first code point of the compatibility decomposition.
fn base(code: char) -> char {
    let mut first = None;
    decompose_compatible(code, |part| first = first.or(Some(part)));
    first.unwrap_or(code)
}

pub(super) const fn is_superscript(code: char) -> bool {
    matches!(code, '¹' | '²' | '³' | '⁰' | '⁴'..='⁹')
}

fn is_paired(letter: char) -> bool {
    is_myanmar(letter)
        || matches!(u32::from(letter),
            0x0E00..=0x0EFF // Thai, Lao
            | 0x1780..=0x17FF // Khmer
            | 0x1100..=0x11FF | 0xA960..=0xA97F | 0xD7B0..=0xD7FF // Hangul, decomposed
            | 0x3000..=0x31FF | 0x1_AFF0..=0x1_B16F // kana, Bopomofo, iteration marks
            | 0x3400..=0x9FFF | 0xF900..=0xFAFF | 0x2_0000..=0x3_FFFF // Han
        )
}

/// Some vowel signs of this script are grapheme clusters of their own.
fn is_myanmar(code: char) -> bool {
    matches!(u32::from(code), 0x1000..=0x109F | 0xA9E0..=0xA9FF | 0xAA60..=0xAA7F)
}

#[cfg(test)]
mod tests {
    use super::{common_class, first_character, first_character_by_tables};

    #[test]
    fn common_classes_equal_those_of_the_tables() {
        for code in ('\0'..=char::MAX).filter(|&code| common_class(code).is_some()) {
            for pair in [[code, code], ['a', code], [code, '\u{301}']] {
                let text = String::from_iter(pair);
                assert!(
                    first_character(&text) == first_character_by_tables(&text),
                    "{text:?}"
                );
            }
        }
    }
}
