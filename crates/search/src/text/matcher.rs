//! The search for a query's required phrases in plain text, by the shift-and algorithm.
//!
//! Each term has one bit, and the terms of a phrase have adjacent bits. After a word, a bit of the state is set if the phrase
//! matches up to that term.

use std::ops::{ControlFlow, Range};

use foldhash::HashMap;

use super::analyzer::{Analyzer, version_number};
use super::compound;
use super::language::Language;
use super::phrase::{Phrase, Term};
use super::query::{TERMS_MAX, TextQuery};
use super::split::{paired_character_bytes, split};

const CACHED_WORDS_MAX: usize = 4096;
const CACHED_WORD_BYTES_MAX: usize = 64;

#[derive(Debug)]
pub(super) struct Matcher {
    analyzer: Analyzer,
    /// Distinct phrases, each with the bits of its first and last term.
    phrases: Vec<(Phrase, u64, u64)>,
    /// A bit for each lowercase ASCII byte that a matching word can start with. Other words need no analysis.
    initials: u128,
    /// The terms that each raw word matches.
    cache: HashMap<Box<str>, Matches>,
}

/// The terms that match at a position.
#[derive(Clone, Copy, Debug, Default)]
struct Matches {
    terms: u64,
    /// Those that only a compound matches, and its length.
    compound_terms: u64,
    compound_bytes: usize,
}

/// Consecutive words of a text.
#[derive(Clone, Default)]
pub(super) struct Span {
    pub(super) positions: Range<usize>,
    pub(super) bytes: Range<usize>,
}

impl Matcher {
    pub(super) fn new(analyzer: &Analyzer, query: &TextQuery) -> Self {
        let mut phrases: Vec<(Phrase, u64, u64)> = Vec::new();
        let mut bits = 0;
        for phrase in query.required.iter().flatten() {
            let terms = phrase.terms.len();
            if (1..=TERMS_MAX - bits).contains(&terms)
                && phrases.iter().all(|(other, ..)| other != phrase)
            {
                phrases.push((phrase.clone(), 1 << bits, 1 << (bits + terms - 1)));
                bits += terms;
            }
        }
        let initials = if analyzer.language.is_none_or(Language::keeps_initial) {
            phrases
                .iter()
                .flat_map(|(phrase, ..)| &phrase.terms)
                .flat_map(|term| match term {
                    Term::Stem(stem) => [stem, stem],
                    Term::Prefix { prefix, stem } => [&prefix.first, stem],
                })
                .filter_map(|text| text.bytes().next().filter(u8::is_ascii))
                .fold(0, |initials, byte| initials | 1 << byte)
        } else {
            u128::MAX
        };
        Self {
            analyzer: analyzer.clone(),
            phrases,
            initials,
            cache: HashMap::default(),
        }
    }

    /// The bits of the first terms of the phrases that can match in `field`.
    pub(super) fn first_terms(&self, field: usize) -> u64 {
        self.phrases
            .iter()
            .filter(|(phrase, ..)| phrase.field.is_none_or(|only| only == field))
            .fold(0, |bits, (_, first, _)| bits | first)
    }

    /// Calls `each` with the phrase's number and the span of each occurrence in the first `words` words, ordered by last word.
    pub(super) fn scan(
        &mut self,
        field: usize,
        text: &str,
        words: usize,
        mut each: impl FnMut(usize, Span) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let firsts = self.first_terms(field);
        let lasts = self.phrases.iter().fold(0, |bits, (.., last)| bits | last);
        let mut starts = [0; TERMS_MAX];
        let mut state = 0;
        for (position, word) in split(text).take(words).enumerate() {
            let raw = &text[word.clone()];
            starts[position % TERMS_MAX] = word.start;
            let matches = self.matches(&text[compound::extend(text, word.clone())], raw.len());
            state = ((state & !lasts) << 1 | firsts) & matches.terms;
            if state & lasts == 0 {
                continue;
            }
            for (number, (phrase, _, last)) in self.phrases.iter().enumerate() {
                if state & last != 0 {
                    let first = position + 1 - phrase.terms.len();
                    let half =
                        paired_character_bytes(raw).filter(|_| phrase.ends_in_single_character());
                    let whole =
                        (matches.compound_terms & last != 0).then_some(matches.compound_bytes);
                    let bytes =
                        starts[first % TERMS_MAX]..word.start + half.or(whole).unwrap_or(raw.len());
                    each(
                        number,
                        Span {
                            positions: first..position + 1,
                            bytes,
                        },
                    )?;
                }
            }
        }
        ControlFlow::Continue(())
    }

    fn matches(&mut self, raw: &str, word_bytes: usize) -> Matches {
        let (initial, mut matches) = (raw.as_bytes()[0].to_ascii_lowercase(), Matches::default());
        if initial.is_ascii()
            && self.initials & (1 << initial) == 0
            && version_number(&raw[..word_bytes]).is_none()
            && !raw[word_bytes..].contains(compound::is_apostrophe)
        {
            return matches;
        }
        if let Some(&known) = self.cache.get(raw) {
            return known;
        }
        for (word, bytes) in self.analyzer.words(raw) {
            let terms = self.phrases.iter().flat_map(|(phrase, ..)| &phrase.terms);
            let bits = terms.rfold(0, |bits, term| bits << 1 | u64::from(term.matches(&word)));
            let new = bits & !matches.terms;
            matches.terms |= new;
            if new != 0 && bytes > word_bytes {
                matches.compound_terms |= new;
                matches.compound_bytes = bytes;
            }
        }
        if self.cache.len() == CACHED_WORDS_MAX {
            self.cache.clear();
        }
        if raw.len() <= CACHED_WORD_BYTES_MAX {
            self.cache.insert(raw.into(), matches);
        }
        matches
    }
}
