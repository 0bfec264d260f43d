//! `Snippet`: an excerpt of a searched field, with the positions of its matches.

use std::fmt::{self, Display};
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The part of a field that matches a search best, or its beginning if nothing in it matches.
///
/// It displays as plain text, with `…` where it is cut. That text is not escaped: use [`to_html`](Self::to_html) in a web page.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snippet {
    /// The name of the field.
    pub field: String,
    /// The excerpt, as the document has it.
    pub text: String,
    /// The matches, as sorted and disjoint ranges of bytes in `text`.
    pub matches: Vec<Range<usize>>,
    /// The position of the excerpted text among the texts of a list, and 0 for another field.
    pub element: usize,
    /// The number of bytes of that text before the excerpt.
    pub offset: usize,
    /// Whether words before the excerpt are omitted.
    pub is_cut_before: bool,
    /// Whether words after the excerpt are omitted.
    pub is_cut_after: bool,
}

// `inline`: the default build does not use these.
impl Snippet {
    /// Splits the text into consecutive parts, each with whether it is a match. No part is empty. An invalid range is no match.
    #[inline]
    pub fn parts(&self) -> impl Iterator<Item = (&str, bool)> {
        let end = self.text.len()..self.text.len();
        let mut position = 0;
        let ranges = self.matches.iter().cloned().chain([end]);
        let pairs = ranges.filter_map(move |range| {
            let before = self.text.get(position..range.start)?;
            let matched = self.text.get(range.clone())?;
            position = range.end;
            Some([(before, false), (matched, true)])
        });
        pairs.flatten().filter(|(text, _)| !text.is_empty())
    }

    /// Returns the text escaped for HTML, with each match in `<mark>`, and with `…` where it is cut.
    #[inline]
    pub fn to_html(&self) -> String {
        let mut html = ellipsis(self.is_cut_before).to_owned();
        for (text, is_match) in self.parts() {
            html.extend(is_match.then_some("<mark>"));
            for letter in text.chars() {
                match letter {
                    '&' => html.push_str("&amp;"),
                    '<' => html.push_str("&lt;"),
                    '>' => html.push_str("&gt;"),
                    '"' => html.push_str("&quot;"),
                    '\'' => html.push_str("&#39;"),
                    _ => html.push(letter),
                }
            }
            html.extend(is_match.then_some("</mark>"));
        }
        html + ellipsis(self.is_cut_after)
    }

    /// Returns the form of the HTTP API. Its positions count UTF-16 code units, as the strings of JavaScript do.
    #[doc(hidden)]
    #[inline]
    pub fn portable(&self) -> impl Serialize {
        let (mut matches, mut start) = (Vec::new(), 0);
        for (text, is_match) in self.parts() {
            let end = start + text.encode_utf16().count();
            matches.extend(is_match.then_some(start..end));
            start = end;
        }
        PortableSnippet {
            field: &self.field,
            html: self.to_html(),
            text: &self.text,
            matches,
            element: self.element,
            cut_before: self.is_cut_before,
            cut_after: self.is_cut_after,
        }
    }
}

#[derive(Serialize)]
struct PortableSnippet<'a> {
    field: &'a str,
    html: String,
    text: &'a str,
    matches: Vec<Range<usize>>,
    element: usize,
    cut_before: bool,
    cut_after: bool,
}

impl Display for Snippet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (before, after) = (ellipsis(self.is_cut_before), ellipsis(self.is_cut_after));
        f.pad(&format!("{before}{}{after}", self.text))
    }
}

const fn ellipsis(is_cut: bool) -> &'static str {
    if is_cut { "…" } else { "" }
}

#[cfg(test)]
mod tests {
    use super::Snippet;

    #[test]
    fn html_is_escaped_inside_and_outside_of_matches() {
        let snippet = Snippet {
            text: "<a b='&\">".to_owned(),
            matches: vec![0..2, 6..7],
            is_cut_after: true,
            ..Snippet::default()
        };
        assert_eq!(
            snippet.to_html(),
            "<mark>&lt;a</mark> b=&#39;<mark>&amp;</mark>&quot;&gt;…"
        );
        assert_eq!(snippet.to_string(), "<a b='&\">…");
    }

    #[test]
    fn invalid_ranges_from_a_server_lose_no_text() {
        let snippet = Snippet {
            text: "éabc".to_owned(),
            matches: vec![1..3, 2..3, 0..4, 4..9],
            ..Snippet::default()
        };
        assert!(
            snippet
                .parts()
                .eq([("é", false), ("a", true), ("bc", false)])
        );
    }
}
