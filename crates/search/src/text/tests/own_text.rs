//! Tests that a text finds itself, also while it is typed.

use proptest::prelude::*;
use unicode_normalization::UnicodeNormalization;

use super::{Analyzer, Syntax, TextQuery, analyzer, any_analyzer, any_text, full, is_hit, split};

/// Whether a query finds a text in a field that it does not name.
fn finds(analyzer: &Analyzer, query: &str, as_you_type: bool, text: &str) -> bool {
    let syntax = Syntax {
        has_exclusions: false,
        ..full(as_you_type)
    };
    let mut query = TextQuery::parse(query, analyzer, syntax);
    for group in &mut query.required {
        group.retain(|phrase| phrase.field.is_none());
    }
    is_hit(analyzer, &query, text)
}

#[test]
fn each_keystroke_finds_its_word_and_no_other() {
    let words = [
        "ㅎ 하 한 한ㄱ 한구 한국 한국ㅇ 한국어",
        "ㅅ 소 손 소나 소남 소나무",
        "ㄷ 다 달 닭 달갸 달걀",
        "ㅊ 초 최 쵲 최적",
        "ㅂ 바 발 밟 밟ㅈ 밟지",
        "は ば ぱ ぱん ぱんた ぱんだ",
        "ウ ヴ ヴァ",
        "க கெ கொ கொண்டு",
    ];
    for (own, states) in words.iter().enumerate() {
        for typed in states.split(' ') {
            let is_found = |at: &usize| {
                finds(
                    &analyzer(""),
                    typed,
                    true,
                    words[*at].rsplit(' ').next().unwrap(),
                )
            };
            assert!((0..words.len()).filter(is_found).eq([own]), "{typed}");
        }
    }
}

proptest! {
    #[test]
    fn each_text_with_a_word_finds_itself(
        analyzer in any_analyzer(),
        text in any_text(),
        repeats in prop_oneof![Just(1), 1..200_usize],
    ) {
        let text = text.repeat(repeats);
        prop_assert_eq!(finds(&analyzer, &text, false, &text), split(&text).next().is_some());
    }

    #[test]
    fn so_does_each_prefix_of_it(analyzer in any_analyzer(), text in any_text()) {
        // A keyboard composes characters, and voices nothing but kana.
        let text = text.replace('ﾞ', "").replace('ｶ', "ｶﾞ").nfc().collect::<String>();
        for (at, last) in text.char_indices() {
            let typed = &text[..at + last.len_utf8()];
            let has_word = split(typed).next().is_some();
            prop_assert_eq!(finds(&analyzer, typed, true, &text), has_word, "{:?}", typed);
        }
    }
}
