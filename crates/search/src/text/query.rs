//! Parsed queries, and their limits.

use unicode_segmentation::UnicodeSegmentation;

use super::analyzer::{Analyzer, truncate};
use super::phrase::{Phrase, Term};
use super::syntax::{Ending, Syntax, Token, tokens};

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
    /// The result has at most 64 terms. At most 8 words of the text are prefixes, and 16 more are one CJK character.
    pub fn parse(text: &str, analyzer: &Analyzer, syntax: Syntax<'_>) -> Self {
        let (is_cut, as_you_type) = (text.len() > QUERY_BYTES_MAX, syntax.as_you_type);
        let tokens = tokens(if is_cut { cut(text) } else { text }, syntax);
        let mut clauses: Vec<Vec<(&Token<'_>, bool)>> = Vec::new();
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
            match clauses.last_mut() {
                Some(group) if is_alternative && !token.is_excluded && !group[0].0.is_excluded => {
                    group.push((token, is_prefix));
                }
                _ => clauses.push(vec![(token, is_prefix)]),
            }
            is_alternative = false;
        }
        let mut query = Self::default();
        let mut usage = Usage::default();
        let is_complete = clauses.into_iter().all(|clause| {
            let mut group = Vec::new();
            for &(token, is_prefix) in &clause {
                // One alternative is enough to find the query's own text.
                let literal = token
                    .with_field_name
                    .filter(|_| group.is_empty() && !token.is_excluded);
                let variants = Phrase::variants(token, literal, analyzer, is_prefix);
                if !group.contains(&variants) {
                    group.push(variants);
                }
            }
            if clause[0].0.is_excluded {
                query.exclude(group.concat(), &mut usage)
            } else {
                query.require(group, &mut usage)
            }
        });
        query.is_truncated = is_cut || !is_complete;
        query
    }

    /// Adds an exclusion, if all of it is within the limits. Returns whether it is.
    fn exclude(&mut self, mut variants: Vec<Phrase>, usage: &mut Usage) -> bool {
        variants.retain(|phrase| !self.excluded.contains(phrase));
        let is_complete = variants.is_empty() || usage.admit(&mut variants);
        if is_complete {
            self.excluded.extend(variants);
        }
        is_complete
    }

    /// Adds as much of a group as the limits allow, unless it is a duplicate. Returns whether nothing was lost.
    fn require(&mut self, group: Vec<Vec<Phrase>>, usage: &mut Usage) -> bool {
        let mut admitted = Vec::new();
        let is_complete = self.requires(&group.concat())
            || group.into_iter().all(|mut variants| {
                let is_complete = usage.admit(&mut variants);
                admitted.extend(variants);
                is_complete
            });
        if !admitted.is_empty() && !self.requires(&admitted) {
            self.required.push(admitted);
        }
        is_complete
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

/// How much of each limit a query has used.
#[derive(Default)]
struct Usage {
    terms: usize,
    prefixes: usize,
    single_characters: usize,
}

impl Usage {
    /// Counts the variants of one token. Beyond a limit it shortens or removes them all. Returns whether they are whole.
    fn admit(&mut self, variants: &mut Vec<Phrase>) -> bool {
        let count = |all: &[Phrase]| all.iter().map(|phrase| phrase.terms.len()).sum::<usize>();
        let (wanted, left) = (count(variants), TERMS_MAX - self.terms);
        if variants[0].ends_in_single_character() {
            self.single_characters += 1;
        } else if let Some(Term::Prefix { .. }) = variants[0].terms.last() {
            self.prefixes += 1;
        }
        let share = if wanted > left {
            left / variants.len()
        } else {
            left
        };
        for phrase in &mut *variants {
            if self.prefixes > PREFIXES_MAX || self.single_characters > SINGLE_CHARACTERS_MAX {
                phrase.terms.pop();
            }
            phrase.terms.truncate(share);
        }
        if variants.iter().any(|phrase| phrase.terms.is_empty()) {
            variants.clear();
        }
        self.terms += count(variants);
        count(variants) == wanted
    }
}
