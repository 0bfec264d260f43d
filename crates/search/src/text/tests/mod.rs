//! Tests of text analysis, and the generators and the plain scan that they share.

mod excerpts;
mod own_text;
mod queries;
mod version;
mod words;

use std::ops::Range;

use proptest::prelude::*;
use proptest::sample::select;

use super::language::LANGUAGES;
use super::split::split;
use super::{Analyzer, Phrase, Syntax, TextQuery};

const FIELDS: [&str; 2] = ["title", "body"];

/// The syntax with all its options.
const fn full(as_you_type: bool) -> Syntax<'static> {
    Syntax {
        fields: &FIELDS,
        as_you_type,
        has_exclusions: true,
    }
}

/// The empty name means no language.
fn analyzer(language: &str) -> Analyzer {
    Analyzer::new(Some(language).filter(|name| !name.is_empty())).unwrap()
}

fn any_analyzer() -> impl Strategy<Value = Analyzer> {
    prop_oneof![Just(""), Just("english"), select(&LANGUAGES[..])].prop_map(analyzer)
}

/// Text in which syntax, marks and changes of script are frequent.
fn any_text() -> impl Strategy<Value = String> {
    // A bare pattern would be parsed again for each piece.
    let regex = |pattern| prop::string::string_regex(pattern).unwrap();
    let piece = prop_oneof![
        6 => regex("[a-cA-C1]{1,3}|saving|saved| | "),
        3 => regex("[-\"*+#'’.:_()/²½v\\x00\r\n]|\\+\\+| OR | AND | -|title:"),
        3 => regex(
            "[東京がｶﾞ한กิำကာéßİςйאַ👍🏽🇩🇪ﬁＣ\u{301}\u{AD}\u{200B}\u{200D}\u{600}\u{D4E}\u{FE0F}]{1,3}"
        ),
        1 => any::<char>().prop_map(String::from),
    ];
    prop::collection::vec(piece, 0..24).prop_map(|pieces| pieces.concat())
}

/// The positions of each occurrence of `phrase`.
fn occurrences(analyzer: &Analyzer, phrase: &Phrase, text: &str) -> Vec<Range<usize>> {
    let mut words = Vec::new();
    analyzer.split(text, |raw| words.push(analyzer.words(&text[raw])));
    words
        .windows(phrase.terms.len())
        .enumerate()
        .filter(|(_, words)| {
            phrase
                .terms
                .iter()
                .zip(*words)
                .all(|(term, all)| all.iter().any(|(word, _)| term.matches(word)))
        })
        .map(|(start, words)| start..start + words.len())
        .collect()
}

fn is_hit(analyzer: &Analyzer, query: &TextQuery, text: &str) -> bool {
    let occurs = |phrase| !occurrences(analyzer, phrase, text).is_empty();
    !query.required.is_empty()
        && query.required.iter().all(|group| group.iter().any(occurs))
        && !query.excluded.iter().any(occurs)
}

fn finds(language: &str, query: &str, text: &str) -> bool {
    let analyzer = analyzer(language);
    is_hit(
        &analyzer,
        &TextQuery::parse(query, &analyzer, Syntax::default()),
        text,
    )
}
