//! Tests of the query syntax and its limits.

use proptest::prelude::*;

use super::{Syntax, analyzer, any_analyzer, any_text, finds, full, is_hit, split};
use crate::text::{Phrase, Term, TextQuery};

/// The parsed query, with `_` in phrases, `|` in groups, and `…` if it is truncated.
fn parsed(text: &str, as_you_type: bool) -> String {
    let query = TextQuery::parse(text, &analyzer(""), full(as_you_type));
    let show = |phrase: &Phrase| {
        let terms = phrase.terms.iter().map(|term| match term {
            Term::Stem(stem) => stem.clone(),
            Term::Prefix { prefix, .. } => format!("{}*", prefix.first),
        });
        phrase
            .field
            .map_or(String::new(), |field| format!("{field}:"))
            + &terms.collect::<Vec<_>>().join("_")
    };
    let required = query
        .required
        .iter()
        .map(|group| group.iter().map(show).collect::<Vec<_>>().join("|"));
    let excluded = query
        .excluded
        .iter()
        .map(|phrase| format!("-{}", show(phrase)));
    required
        .chain(excluded)
        .chain(query.is_truncated.then(|| "…".to_owned()))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn syntax_is_obeyed_and_all_else_is_punctuation() {
    for (text, expected) in [
        ("a b OR c OR d AND e", "a b|c|d e"),
        ("a or b \"OR\" c", "a or b c"),
        ("AND a OR", "and a or"),
        ("a OR -b c -d OR e", "a c e -b -d"),
        ("(a OR b) & c!", "a|b c"),
        ("a -(b OR c) d", "a d -b -c"),
        ("title:(a OR \"b c\") d", "title_a|0:a|0:b_c d"),
        ("title:( f() -b ) c", "title_f|0:f c -0:b"),
        ("a title:", "a"),
        ("-a -\"b c\" -body:d -e*", "-a -b_c -1:d -e*"),
        ("--a ->b - c \"d\"-e", "a b c d e"),
        ("„a b“ « c d » \"e OR -f", "a_b c_d e_or_f"),
        ("a* \"b c\"* \"d e*\" *f g*h", "a* b_c* d_e* f g_h"),
        (
            "Title:a body:\"b c\" other:d",
            "title_a|0:a body_b_c|1:b_c other_d",
        ),
        ("title: a body::b", "title a body_b"),
        ("e-mail ann.lee", "e_mail|email ann_lee|annlee"),
        ("27\" a b", "27 a b"),
        ("a\"b c \"א\"ב d\"OR\"e f\"", "a_b c א_ב_d|e_f"),
        ("title:(a b)", "title_a|0:a title_a_b|0:b"),
        ("a A \"a\" b OR c OR b c OR b -d -d", "a b|c -d"),
        ("東京都、猫 東京x x東", "東京_京都 猫* 東京_京_x x_東*"),
        ("\"\" * - : \"", ""),
    ] {
        assert_eq!(parsed(text, false), expected, "{text}");
    }
}

#[test]
fn only_an_unfinished_last_word_is_completed() {
    for (text, expected) in [
        ("a b", "a b*"),
        ("a b ", "a b"),
        ("a OR title:b", "a|0:b*"),
        ("a OR ", "a"),
        ("\"a b", "a_b*"),
        ("\"a b ", "a_b"),
        ("\"a b\"", "a_b"),
        ("a -b", "a -b"),
        ("a -", "a"),
    ] {
        assert_eq!(parsed(text, true), expected, "{text}");
    }
}

#[test]
fn text_beyond_a_limit_is_ignored_and_reported() {
    let numbers = |count, gap| {
        (0..count)
            .map(|number: u8| number.to_string())
            .collect::<Vec<_>>()
            .join(gap)
    };
    let characters = ('一'..)
        .take(16)
        .map(|code| format!("{code}*"))
        .collect::<Vec<_>>()
        .join(" ");
    for (within, beyond) in [
        (numbers(64, " "), " x"),
        (numbers(64, " "), " OR x"),
        (numbers(64, "_"), "_x"),
        (numbers(63, " "), " -x_y"),
        (numbers(8, "* ") + "*", " x* y"),
        (characters + " x*", " 猫"),
    ] {
        assert_eq!(parsed(&format!("{within} {within}"), false), within);
        assert_eq!(parsed(&format!("{within}{beyond}"), false), within + " …");
    }
    for (end, expected) in [
        ("bcd", "a bcd"),
        ("bcé", "a bc* …"),
        ("-bcd", "a …"),
        ("OR b", "a …"),
    ] {
        assert_eq!(parsed(&format!("{:4093}{end}", "a"), false), expected);
    }
}

#[test]
fn a_limit_treats_the_variants_of_a_word_alike() {
    assert!(parsed("body:(a* b* c* d* e*) a-b* b-c* c-d*", false).ends_with("c_d*|cd*"));
    let long = parsed(&format!("body:({})", "a ".repeat(2_000)), false);
    assert!(
        long.split(' ')
            .all(|group| group.ends_with("|1:a") || group == "…"),
        "{long}"
    );
}

#[test]
fn a_prefix_matches_forms_and_stems() {
    assert!(finds("english", "savin*", "saving"));
    assert!(finds("english", "saving*", "saved"));
    assert!(finds("english", "happi*", "happy"));
    assert!(!finds("english", "savin*", "saved"));
}

#[test]
fn clitics_matter_only_in_quotes() {
    for (language, with, without) in [
        ("english", "John’s", "John"),
        ("french", "L'école", "écoles"),
    ] {
        assert!(finds(language, with, without) && finds(language, without, with));
        assert!(!finds(language, &format!("\"{with}\""), without));
    }
    assert!(!finds("english", "can't", "can"));
    assert!(!finds("french", "t-shirt", "shirt"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn any_text_is_a_well_formed_query(
        analyzer in any_analyzer(),
        text in any_text(),
        as_you_type: bool,
    ) {
        let query = TextQuery::parse(&text, &analyzer, full(as_you_type));
        prop_assert!(!query.required.iter().any(Vec::is_empty));
        for phrase in query.required.iter().flatten().chain(&query.excluded) {
            let (_, others) = phrase.terms.split_last().unwrap();
            prop_assert!(others.iter().all(|term| matches!(term, Term::Stem(_))));
        }
    }

    #[test]
    fn a_quoted_text_finds_itself(analyzer in any_analyzer(), text in any_text()) {
        let text = text.replace(crate::text::syntax::is_quote, " ");
        let query = TextQuery::parse(&format!("\"{text}\""), &analyzer, Syntax::default());
        prop_assert_eq!(is_hit(&analyzer, &query, &text), split(&text).next().is_some());
    }

    #[test]
    fn exactly_the_substrings_of_unspaced_text_are_found(
        text in "([東かが하한。x]|กิ){0,30}",
        query in "([東かが하한]|กิ){1,3}",
    ) {
        prop_assert_eq!(finds("english", &query, &text), text.contains(&query));
    }
}
