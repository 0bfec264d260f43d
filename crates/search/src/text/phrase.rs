//! Phrases and their terms, and the *variants* of one token of a query: its other spellings.

use std::ops::Range;

use super::analyzer::{Analyzer, PREFIX_BYTES_MAX, Word, truncate};
use super::compound::{self, is_apostrophe};
use super::fold::fold;
use super::keyboard::completions;
use super::language::Language;
use super::split::{paired_character_bytes, split};
use super::syntax::{Ending, Token};

/// Consecutive words of one value. A single word is a phrase too.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Phrase {
    /// The index of the only field to search.
    pub field: Option<usize>,
    /// At least one term. Only the last may be a prefix.
    pub terms: Vec<Term>,
    /// Whether it stands for the same token as the phrase before it. Only the best of those counts in a score.
    pub is_variant: bool,
}

/// A condition on one word.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Term {
    /// Words with this stem.
    Stem(String),
    /// Words whose form or stem starts with `prefix`, or whose stem is `stem`.
    Prefix {
        /// The folded text.
        prefix: Prefix,
        /// The stem of the text as a whole word.
        stem: String,
    },
}

/// The beginning of a word. It is a range if a keyboard can still change its last character.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Prefix {
    /// The least text, which is not empty.
    pub first: String,
    /// The greatest text.
    pub last: String,
}

impl Prefix {
    /// Returns whether a word starts with a text in the range.
    pub fn begins(&self, word: impl AsRef<[u8]>) -> bool {
        let range = self.first.as_bytes()..=self.last.as_bytes();
        let start = word.as_ref().get(..self.first.len());
        start.is_some_and(|start| range.contains(&start))
    }
}

impl Term {
    /// Returns whether `word` satisfies this term.
    pub fn matches(&self, word: &Word) -> bool {
        match self {
            Self::Stem(stem) => word.stem == *stem,
            Self::Prefix { prefix, stem } => {
                prefix.begins(&word.form) || prefix.begins(&word.stem) || word.stem == *stem
            }
        }
    }

    /// Returns the terms of a word as it is written, and without its accents.
    fn both(raw: &str, analyzer: &Analyzer, is_prefix: bool) -> [Self; 2] {
        let (word, plain) = analyzer.readings(raw);
        let stems = [word.stem.clone(), plain.unwrap_or(word.stem)];
        stems.map(|stem| {
            if !is_prefix {
                return Self::Stem(stem);
            }
            // A long form ends in a hash.
            let first = truncate(&fold(raw), PREFIX_BYTES_MAX).to_owned();
            let first = if first.is_empty() {
                word.form.clone()
            } else {
                first
            };
            let prefix = Prefix {
                last: first.clone(),
                first,
            };
            Self::Prefix { prefix, stem }
        })
    }
}

impl Phrase {
    /// Returns the phrases of which a hit needs one. `literal` is the token with the name of its field.
    pub(super) fn variants(
        token: &Token<'_>,
        literal: Option<&str>,
        analyzer: &Analyzer,
        is_prefix: bool,
    ) -> Vec<Self> {
        let (mut all, literal) = (Vec::<Self>::new(), literal.map(|text| (text, None)));
        for (text, field) in literal.into_iter().chain([(token.text, token.field)]) {
            let mut add = |terms: Vec<Term>| {
                if all
                    .iter()
                    .all(|known| (known.field, &known.terms) != (field, &terms))
                {
                    let is_variant = !all.is_empty();
                    all.push(Self {
                        field,
                        terms,
                        is_variant,
                    });
                }
            };
            terms(text, token.is_quoted, analyzer, is_prefix)
                .into_iter()
                .for_each(&mut add);
            if let Some(joined) =
                only_compound(text).filter(|_| !token.is_quoted && !token.is_excluded)
            {
                for term in Term::both(&joined, analyzer, is_prefix) {
                    add(vec![term]);
                }
            }
            if is_prefix && token.ending == Ending::Open {
                for (text, greatest) in completions(text) {
                    let [mut terms, _] = terms(&text, true, analyzer, true);
                    if let Some(Term::Prefix { prefix, .. }) = terms.last_mut() {
                        prefix.last.pop();
                        prefix.last.push(greatest);
                    }
                    add(terms);
                }
            }
        }
        all
    }

    /// Whether the last term is one CJK character, which matches the first half of a pair.
    pub(super) fn ends_in_single_character(&self) -> bool {
        matches!(
            self.terms.last(),
            Some(Term::Prefix { prefix, .. })
                if paired_character_bytes(&prefix.first) == Some(prefix.first.len())
        )
    }
}

/// Returns the terms of a text as it is written, and without its accents.
fn terms(text: &str, is_quoted: bool, analyzer: &Analyzer, mut is_prefix: bool) -> [Vec<Term>; 2] {
    let mut words: Vec<_> = split(text).collect();
    // A run of CJK characters may continue in the document, where its last character then starts a pair.
    match &words[..] {
        [.., pair, last] if last.start < pair.end => words.truncate(words.len() - 1),
        [.., last] => is_prefix |= paired_character_bytes(&text[last.clone()]).is_some(),
        [] => {}
    }
    if let Some(language) = analyzer.language.filter(|_| !is_quoted) {
        remove_clitics(text, &mut words, language);
    }
    let terms = words.iter().enumerate().map(|(index, range)| {
        let is_prefix = is_prefix && index + 1 == words.len();
        Term::both(&text[range.clone()], analyzer, is_prefix).into()
    });
    terms.unzip::<Term, Term, Vec<_>, Vec<_>>().into()
}

/// Returns a text as one word, if all its words are one compound.
fn only_compound(text: &str) -> Option<String> {
    let mut words = split(text);
    let whole = compound::extend(text, words.next()?);
    (whole.end == words.last()?.end).then(|| compound::join(&text[whole]))
}

/// Makes `l'école` find "une école", and `John's` find "John".
fn remove_clitics(text: &str, words: &mut Vec<Range<usize>>, language: Language) {
    let is_apostrophe = |gap: Range<usize>| {
        text.get(gap)
            .is_some_and(|gap| gap.parse().is_ok_and(is_apostrophe))
    };
    if let [first, next, ..] = &words[..]
        && is_apostrophe(first.end..next.start)
        && language.is_elision(&fold(&text[first.clone()]))
    {
        words.remove(0);
    }
    if let [.., previous, last] = &words[..]
        && is_apostrophe(previous.end..last.start)
        && language.is_possessive(&fold(&text[last.clone()]))
    {
        words.pop();
    }
}
