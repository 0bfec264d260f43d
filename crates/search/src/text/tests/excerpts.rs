//! Tests of excerpts, by example and against a plain scan.

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;

use proptest::prelude::*;

use super::{Syntax, analyzer, any_analyzer, any_text, full, occurrences, split};
use crate::text::{Highlighter, TextQuery};

/// The excerpt of a title whose values are separated by `|`, with its matches in brackets.
fn marked(language: &str, query: &str, values: &str, words: usize) -> String {
    let analyzer = analyzer(language);
    let query = TextQuery::parse(query, &analyzer, full(false));
    let values: Vec<_> = values.split('|').map(str::to_owned).collect();
    let excerpt = Highlighter::new(&analyzer, &query).excerpt(0, &values, words);
    let mut text = excerpt.text;
    for range in excerpt.matches.iter().rev() {
        text.insert(range.end, ']');
        text.insert(range.start, '[');
    }
    let ellipsis = |is_cut| if is_cut { "…" } else { "" };
    [
        ellipsis(excerpt.is_cut_before),
        &text,
        ellipsis(excerpt.is_cut_after),
    ]
    .concat()
}

#[test]
fn real_matches_are_marked_in_the_best_window() {
    for (query, values, words, expected) in [
        (
            "save ecl*",
            "(Saving Éclairs.)",
            usize::MAX,
            "([Saving] [Éclairs].)",
        ),
        ("a", "1 2 3 a 4 5 6", 3, "…3 [a] 4…"),
        ("a", "1 2 3 a.", 3, "…2 3 [a]."),
        ("a b", "a a a 1 2 b 3 a 4", 3, "…[b] 3 [a]…"),
        ("a b", "a|b a|a b", 3, "[b] [a]"),
        ("a-b", "b a, b a", 9, "b [a, b] a"),
        ("a-b", "|a|b", 9, "a"),
        ("a-b-c", "1 a b c", 2, "…[a b]…"),
        ("title:a body:b -c", "a b c", 9, "[a] b c"),
        ("a", "1 2 3", 2, "1 2…"),
        ("a", "?!", 2, "?!"),
        ("a", "", 2, ""),
        ("a", "a", 0, "…"),
        ("wifi 1.2", "A Wi-Fi-v1.2 box", 9, "A [Wi-Fi]-[v1.2] box"),
        ("wi*", "Wi-Fi", 9, "[Wi]-Fi"),
        ("京", "東京都", 9, "東[京]都"),
        ("京都に", "東京都に行く", 9, "東[京都に]行く"),
    ] {
        assert_eq!(marked("english", query, values, words), expected);
    }
    assert_eq!(marked("indonesian", "baca", "dibaca", 1), "[dibaca]");
    let phrase = ["a"; 64].join("-");
    assert_eq!(
        marked("", &phrase, &format!("b {phrase}"), 99),
        format!("b [{phrase}]")
    );
}

#[test]
fn long_words_and_gaps_neither_enlarge_an_excerpt_nor_hide_its_match() {
    for filler in ["x", ".", "東", "🇩", "\u{301}", "\u{AD}", "👩\u{200D}", "क्"] {
        let filler = filler.repeat(2_000);
        for query in ["a", "b*", "a b*"] {
            let text = marked(
                "english",
                query,
                &format!("{filler} a {filler} b{filler}"),
                4,
            );
            assert!(text.contains('[') && text.replace(['[', ']', '…'], "").len() <= 256 + 32 * 4);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn marks_and_window_equal_those_of_a_scan(
        query in "((-|body:|OR )?[a-d](_[a-d]){0,2}\\*? ){1,5}",
        text in "([a-dA]x? ){1,90}",
        words in 1..9_usize,
    ) {
        let analyzer = analyzer("");
        let query = TextQuery::parse(&query, &analyzer, full(false));
        let phrases: HashSet<_> =
            query.required.iter().flatten().filter(|phrase| phrase.field.is_none()).collect();
        let found: Vec<_> =
            phrases.iter().map(|phrase| occurrences(&analyzer, phrase, &text)).collect();
        let ranges: Vec<_> = split(&text).collect();
        let excerpt = Highlighter::new(&analyzer, &query).excerpt(0, &[text], words);
        prop_assert_eq!(split(&excerpt.text).count(), words.min(ranges.len()));

        let bytes =
            found.iter().flatten().flat_map(|at| ranges[at.start].start..ranges[at.end - 1].end);
        let visible = bytes
            .filter_map(|byte| byte.checked_sub(excerpt.offset))
            .filter(|&byte| byte < excerpt.text.len());
        prop_assert!(
            excerpt.matches.iter().cloned().flatten().eq(visible.collect::<BTreeSet<_>>())
        );

        let distinct = |start: usize| {
            let is_inside = |at: &Range<usize>| start <= at.start && at.end <= start + words;
            found.iter().filter(|all| all.iter().any(is_inside)).count()
        };
        let start = ranges.iter().position(|range| range.start == excerpt.offset);
        prop_assert_eq!(start.map(distinct), (0..ranges.len()).map(distinct).max());
    }

    #[test]
    fn any_text_has_a_well_formed_excerpt(
        analyzer in any_analyzer(),
        query in any_text(),
        values in prop::collection::vec(any_text(), 1..3),
        words in 1..9_usize,
    ) {
        let query = TextQuery::parse(&query, &analyzer, Syntax { fields: &[], ..full(true) });
        let excerpt = Highlighter::new(&analyzer, &query).excerpt(0, &values, words);
        prop_assert!(values[excerpt.element][excerpt.offset..].starts_with(&excerpt.text));
        prop_assert!(excerpt.matches.is_sorted_by(|one, next| one.end < next.start));
        prop_assert!(excerpt.matches.iter().all(|range| !excerpt.text[range.clone()].is_empty()));
        let occurs =
            |phrase| values.iter().any(|value| !occurrences(&analyzer, phrase, value).is_empty());
        prop_assert_eq!(!excerpt.matches.is_empty(), query.required.iter().flatten().any(occurs));
    }
}
