//! Excerpts: the part of a field that shows best why a document matched.
//!
//! Time is linear in the text, and memory in the excerpt.

use std::ops::{ControlFlow, Range};

use super::analyzer::{Analyzer, truncate};
use super::matcher::{Matcher, Span};
use super::query::{TERMS_MAX, TextQuery};
use super::split::split;

/// Makes the excerpts of one query's hits.
#[derive(Debug)]
pub struct Highlighter {
    matcher: Matcher,
}

/// A part of one value of a field, with the matches in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Excerpt {
    /// The text, exactly as in the value.
    pub text: String,
    /// The byte ranges in `text` that match, sorted and disjoint. A phrase is one range.
    pub matches: Vec<Range<usize>>,
    /// The index of the value.
    pub element: usize,
    /// The byte offset of `text` in the value.
    pub offset: usize,
    /// Whether the value has more before `text`.
    pub is_cut_before: bool,
    /// Whether the value has more after `text`.
    pub is_cut_after: bool,
}

impl Highlighter {
    /// Returns a highlighter for the required phrases of a query that was parsed with `analyzer`.
    pub fn new(analyzer: &Analyzer, query: &TextQuery) -> Self {
        Self {
            matcher: Matcher::new(analyzer, query),
        }
    }

    /// Returns the first window of `words` words with the most distinct phrases, or else the start of the first value that is not empty.
    ///
    /// The text has at most `256 + 32 * words` bytes.
    pub fn excerpt(&mut self, field: usize, values: &[String], words: usize) -> Excerpt {
        let size = Size {
            words,
            bytes: words.saturating_mul(32).saturating_add(256),
        };
        let best = self.best_span(field, values, size);
        let has_matches = best.is_some();
        let start = || {
            Some((
                values.iter().position(|value| !value.is_empty())?,
                Span::default(),
            ))
        };
        let Some((element, span)) = best.or_else(start) else {
            return Excerpt::default();
        };
        let value = &values[element];
        let window = size.window_around(&span.positions, value);
        Excerpt {
            text: value[window.bytes.clone()].to_owned(),
            matches: if has_matches {
                self.matches(field, value, &window)
            } else {
                Vec::new()
            },
            element,
            offset: window.bytes.start,
            is_cut_before: window.bytes.start > 0,
            is_cut_after: window.bytes.end < value.len(),
        }
    }

    /// The value and the span with the most distinct phrases. The span exceeds `size` only if it is a single occurrence.
    fn best_span(&mut self, field: usize, values: &[String], size: Size) -> Option<(usize, Span)> {
        let possible = self.matcher.first_terms(field).count_ones();
        let mut best = None;
        let mut best_count = 0;
        for (element, value) in values.iter().enumerate() {
            if best_count == possible {
                break;
            }
            // The latest occurrence of each phrase.
            let mut latest: Vec<(usize, Span)> = Vec::new();
            let _ = self
                .matcher
                .scan(field, value, usize::MAX, |phrase, found| {
                    latest.retain(|(other, _)| *other != phrase);
                    let mut span = found.clone();
                    let mut count = u32::from(size.holds(&span));
                    for (_, other) in &latest {
                        let joined = Span {
                            positions: hull(&span.positions, &other.positions),
                            bytes: hull(&span.bytes, &other.bytes),
                        };
                        if size.holds(&joined) {
                            span = joined;
                            count += 1;
                        }
                    }
                    latest.push((phrase, found));
                    if count > best_count || best.is_none() {
                        (best, best_count) = (Some((element, span)), count);
                    }
                    if count == possible {
                        ControlFlow::Break(())
                    } else {
                        ControlFlow::Continue(())
                    }
                });
        }
        best
    }

    /// The matches relative to `window`. A phrase that crosses its edge is marked as far as it is visible.
    fn matches(&mut self, field: usize, value: &str, window: &Span) -> Vec<Range<usize>> {
        let Range { start, end } = window.bytes;
        let relative = |offset: usize| offset.clamp(start, end) - start;
        let mut matches: Vec<Range<usize>> = Vec::new();
        let _ = self.matcher.scan(
            field,
            value,
            window.positions.end + TERMS_MAX,
            |_, found| {
                let mut range = relative(found.bytes.start)..relative(found.bytes.end);
                if !range.is_empty() {
                    while let Some(last) = matches.pop_if(|last| last.end >= range.start) {
                        range = hull(&range, &last);
                    }
                    matches.push(range);
                }
                ControlFlow::Continue(())
            },
        );
        matches
    }
}

/// The limits of an excerpt.
#[derive(Clone, Copy)]
struct Size {
    words: usize,
    bytes: usize,
}

impl Size {
    fn holds(self, span: &Span) -> bool {
        span.positions.len() <= self.words && span.bytes.len() <= self.bytes
    }

    /// The words at `positions` as far as they fit, and equal context on both sides.
    fn window_around(self, positions: &Range<usize>, value: &str) -> Span {
        if self.words == 0 {
            return Span::default();
        }
        let skipped = positions.start.saturating_sub(self.words);
        let end = (positions.start + 1).saturating_add(self.words);
        let nearby: Vec<_> = split(value).take(end).skip(skipped).collect();
        let word = |position: usize| nearby.get(position.checked_sub(skipped)?);
        let grow = |window: &mut Span, position: usize| {
            let grown = word(position).map(|bytes| Span {
                positions: hull(&window.positions, &(position..position + 1)),
                bytes: hull(&window.bytes, bytes),
            });
            grown
                .filter(|grown| self.holds(grown))
                .map(|grown| *window = grown)
                .is_some()
        };

        let first = word(positions.start).cloned().unwrap_or(0..value.len());
        let mut window = Span {
            positions: positions.start..positions.start + 1,
            bytes: first.start..first.start + truncate(&value[first], self.bytes).len(),
        };
        for position in positions.clone() {
            grow(&mut window, position);
        }
        loop {
            let Range { start, end } = window.positions;
            let grew_after = grow(&mut window, end);
            let grew_before = start > 0 && grow(&mut window, start - 1);
            if !grew_after && !grew_before {
                break;
            }
        }
        // Punctuation at either end of the value is no reason for an ellipsis.
        if window.positions.start == 0 && window.bytes.end <= self.bytes {
            window.bytes.start = 0;
        }
        if word(window.positions.end).is_none() && value.len() - window.bytes.start <= self.bytes {
            window.bytes.end = value.len();
        }
        window
    }
}

/// The smallest range that contains both.
fn hull(one: &Range<usize>, other: &Range<usize>) -> Range<usize> {
    one.start.min(other.start)..one.end.max(other.end)
}
