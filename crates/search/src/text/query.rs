//! Parsed queries, and their limits.

use unicode_segmentation::UnicodeSegmentation;

use super::analyzer::{Analyzer, truncate};
use super::phrase::{Phrase, Term};
use super::syntax::{Ending, Syntax, tokens};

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

impl TextQuery {
    /// Parses any text.
    ///
    /// The result has at most 64 terms. Of these, at most 8 are prefixes, and 16 more are prefixes of one CJK character.
    pub fn parse(text: &str, analyzer: &Analyzer, syntax: Syntax<'_>) -> Self {
        let (is_cut, as_you_type) = (text.len() > QUERY_BYTES_MAX, syntax.as_you_type);
        let tokens = tokens(if is_cut { cut(text) } else { text }, syntax);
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
            for phrase in Phrase::alternatives(token, analyzer, is_prefix) {
                match clauses.last_mut() {
                    _ if token.is_excluded => clauses.push(Clause::Excluded(phrase)),
                    Some(Clause::Required(group)) if is_alternative => {
                        if !group.contains(&phrase) {
                            group.push(phrase);
                        }
                    }
                    _ => clauses.push(Clause::Required(vec![phrase])),
                }
                is_alternative = true;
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

/// Returns the whole characters within the limit, or else a part of the first.
fn cut(text: &str) -> &str {
    let starts = truncate(text, QUERY_BYTES_MAX + 4)
        .grapheme_indices(true)
        .map(|(at, _)| at);
    let end = starts
        .skip(1)
        .take_while(|at| *at <= QUERY_BYTES_MAX)
        .last();
    truncate(text, end.unwrap_or(QUERY_BYTES_MAX))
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
