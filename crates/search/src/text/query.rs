//! Parsed queries, and their limits.

use std::ops::Range;

use super::analyzer::{Analyzer, PREFIX_BYTES_MAX, Word, truncate};
use super::fold::fold;
use super::language::Language;
use super::split::{paired_character_bytes, split};
use super::syntax::{Ending, Token, tokens};

const QUERY_BYTES_MAX: usize = 4096;
pub(super) const TERMS_MAX: usize = 64;
const PREFIXES_MAX: usize = 8;
/// A single CJK character is a prefix although the user asked for none, so these have a limit of their own.
const SINGLE_CHARACTERS_MAX: usize = 16;

/// What a person typed into a search box, analyzed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TextQuery {
    /// Groups of alternatives, none of them empty. A hit matches a phrase of each group. Without groups there are no hits.
    pub required: Vec<Vec<Phrase>>,
    /// The phrases that no hit matches.
    pub excluded: Vec<Phrase>,
    /// Whether the text exceeded a limit, and its end was ignored.
    pub is_truncated: bool,
}

/// Consecutive words of one value. A single word is a phrase too.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Phrase {
    /// The index of the only field to search.
    pub field: Option<usize>,
    /// At least one term. Only the last may be a prefix.
    pub terms: Vec<Term>,
}

/// A condition on one word.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Term {
    /// Words with this stem.
    Stem(String),
    /// Words whose form or stem starts with `prefix`, or whose stem is `stem`.
    Prefix {
        /// The folded text, which is not empty.
        prefix: String,
        /// The stem of the text as a whole word.
        stem: String,
    },
}

impl Term {
    /// Returns whether `word` satisfies this term.
    pub fn matches(&self, word: &Word) -> bool {
        match self {
            Self::Stem(stem) => word.stem == *stem,
            Self::Prefix { prefix, stem } => {
                word.form.starts_with(prefix) || word.stem.starts_with(prefix) || word.stem == *stem
            }
        }
    }
}

impl TextQuery {
    /// Parses any text. `fields` are the names that may precede a colon. With `as_you_type`, an unfinished last word is a prefix.
    ///
    /// The result has at most 64 terms. Of these, at most 8 are prefixes, and 16 more are prefixes of one CJK character.
    pub fn parse(text: &str, analyzer: &Analyzer, fields: &[&str], as_you_type: bool) -> Self {
        let is_cut = text.len() > QUERY_BYTES_MAX;
        let tokens = tokens(truncate(text, QUERY_BYTES_MAX), fields);
        let mut clauses: Vec<Clause> = Vec::new();
        let mut is_alternative = false;
        for (index, token) in tokens.iter().enumerate() {
            if token.is_operator()
                && index > 0
                && (is_cut || as_you_type || index + 1 < tokens.len())
            {
                is_alternative = token.text == "OR";
                continue;
            }
            let is_prefix = match token.ending {
                Ending::Star => true,
                Ending::Closed => false,
                // A part of an exclusion would exclude other documents than the whole.
                Ending::Open if is_cut && token.is_excluded => break,
                Ending::Open => is_cut || (as_you_type && !token.is_excluded),
            };
            let phrase = Phrase::new(token, analyzer, is_prefix);
            match clauses.last_mut() {
                _ if token.is_excluded => clauses.push(Clause::Excluded(phrase)),
                Some(Clause::Required(group)) if is_alternative => {
                    if !group.contains(&phrase) {
                        group.push(phrase);
                    }
                }
                _ => clauses.push(Clause::Required(vec![phrase])),
            }
            is_alternative = false;
        }
        let mut query = Self::default();
        let mut usage = Usage::default();
        let is_complete = clauses
            .into_iter()
            .all(|clause| query.add(clause, &mut usage));
        query.is_truncated = is_cut || !is_complete;
        query
    }

    /// Adds as much of `clause` as the limits allow, unless it is a duplicate. Returns whether nothing was lost.
    fn add(&mut self, clause: Clause, usage: &mut Usage) -> bool {
        match clause {
            Clause::Excluded(phrase) if self.excluded.contains(&phrase) => true,
            Clause::Required(group) if self.requires(&group) => true,
            Clause::Excluded(mut phrase) => {
                let is_complete = usage.admit(&mut phrase);
                self.excluded.extend(is_complete.then_some(phrase));
                is_complete
            }
            Clause::Required(group) => {
                let mut admitted = Vec::new();
                let is_complete = group.into_iter().all(|mut phrase| {
                    let is_complete = usage.admit(&mut phrase);
                    if !phrase.terms.is_empty() && !admitted.contains(&phrase) {
                        admitted.push(phrase);
                    }
                    is_complete
                });
                if !admitted.is_empty() && !self.requires(&admitted) {
                    self.required.push(admitted);
                }
                is_complete
            }
        }
    }

    fn requires(&self, group: &[Phrase]) -> bool {
        self.required.iter().any(|other| {
            other.len() == group.len() && group.iter().all(|phrase| other.contains(phrase))
        })
    }
}

impl Phrase {
    fn new(token: &Token<'_>, analyzer: &Analyzer, mut is_prefix: bool) -> Self {
        let text = token.text;
        let mut words: Vec<_> = split(text).collect();
        // A run of CJK characters may continue in the document, where its last character then starts a pair.
        match &words[..] {
            [.., pair, last] if last.start < pair.end => words.truncate(words.len() - 1),
            [.., last] => is_prefix |= paired_character_bytes(&text[last.clone()]).is_some(),
            [] => {}
        }
        if let Some(language) = &analyzer.language
            && !token.is_quoted
        {
            remove_clitics(text, &mut words, language);
        }
        let terms = words.iter().enumerate().map(|(index, range)| {
            let Word { form, stem } = analyzer.word(&text[range.clone()]);
            if is_prefix && index + 1 == words.len() {
                let prefix = if form.len() <= PREFIX_BYTES_MAX {
                    form
                } else {
                    // A long form ends in a hash.
                    truncate(&fold(&text[range.clone()]), PREFIX_BYTES_MAX).to_owned()
                };
                Term::Prefix { prefix, stem }
            } else {
                Term::Stem(stem)
            }
        });
        Self {
            field: token.field,
            terms: terms.collect(),
        }
    }

    /// Whether the last term is one CJK character, which matches the first half of a pair.
    pub(super) fn ends_in_single_character(&self) -> bool {
        matches!(
            self.terms.last(),
            Some(Term::Prefix { prefix, .. })
                if paired_character_bytes(prefix) == Some(prefix.len())
        )
    }
}

/// Makes `l'école` find "une école", and `John's` find "John".
fn remove_clitics(text: &str, words: &mut Vec<Range<usize>>, language: &Language) {
    let is_apostrophe = |gap| matches!(text.get(gap), Some("'" | "’" | "ʼ"));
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

enum Clause {
    Required(Vec<Phrase>),
    Excluded(Phrase),
}

/// How much of each limit a query has used.
#[derive(Default)]
struct Usage {
    terms: usize,
    prefixes: usize,
    single_characters: usize,
}

impl Usage {
    /// Counts the terms of `phrase`, and removes those beyond a limit. Returns whether all remain.
    fn admit(&mut self, phrase: &mut Phrase) -> bool {
        let wanted = phrase.terms.len();
        if phrase.ends_in_single_character() {
            self.single_characters += 1;
        } else if let Some(Term::Prefix { .. }) = phrase.terms.last() {
            self.prefixes += 1;
        }
        if self.prefixes > PREFIXES_MAX || self.single_characters > SINGLE_CHARACTERS_MAX {
            phrase.terms.pop();
        }
        phrase.terms.truncate(TERMS_MAX - self.terms);
        self.terms += phrase.terms.len();
        phrase.terms.len() == wanted
    }
}
