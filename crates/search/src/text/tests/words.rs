//! Tests of splitting, folding and stemming.

use proptest::prelude::*;
use unicode_normalization::UnicodeNormalization;

use super::{Analyzer, LANGUAGES, analyzer, any_analyzer, any_text, finds, split};
use crate::text::language::Language;

fn forms(text: &str) -> String {
    let forms: Vec<_> = split(text)
        .map(|raw| analyzer("").readings(&text[raw]).0.form)
        .collect();
    forms.join(" ")
}

#[test]
fn text_is_split_at_punctuation_and_into_pairs() {
    for (text, expected) in [
        ("ann.lee@x_y a::b 1.2.3 utf8", "ann lee x y a b 1 2 3 utf8"),
        ("John's l’école пʼять", "john s l ecole п ять"),
        ("C++, C#. c++11 Ｃ＋＋", "c++ c# c++ 11 c++"),
        ("notepad++ a+b a#top bug#1", "notepad a b a# top bug 1"),
        ("hy\u{AD}phen a\u{200B}b Acme™", "hyphen a b acme"),
        ("ok👍🏽❤\u{FE0F}🇩🇪🇫🇷", "ok 👍 ❤ 🇩🇪 🇫🇷"),
        ("東京都。猫", "東京 京都 都 猫"),
        ("Rustで書く2回", "rust で書 書く く 2 回"),
        ("ﾃﾞｰﾀ 한국어", "デー ータ タ 한국 국어 어"),
        ("กิน\u{200B}ดี", "กิน นดี ดี"),
        ("हिन्दी भाषा", "हिन्दी भाषा"),
        (" \0\u{301}\u{640}—", ""),
    ] {
        assert_eq!(forms(text), expected);
    }
}

#[test]
fn spellings_of_a_word_find_each_other_in_every_language() {
    let pairs = "Straße=STRASSE ẞ=ss ΟΔΟΣ=οδός İstanbul=istanbul ILIK=ılık ﬁle=ＦＩＬＥ 𝐁old=bold \
                 créées=creees información=informacion Häuser=hauser Łódź=lodz Ærø=aero \
                 cœur=coeur Đường=duong ёлка=елка за\u{301}мок=замок كِتَاب=كتـاب أحمد=احمد کی=كي \
                 ٤۲=42 שָׁלוֹם=שלום ⼈=人";
    for language in LANGUAGES.into_iter().chain([""]) {
        for (one, other) in pairs.split(' ').map(|pair| pair.split_once('=').unwrap()) {
            assert!(
                finds(language, one, other) && finds(language, other, one),
                "{language}: {one}"
            );
        }
    }
}

#[test]
fn marks_that_make_other_letters_are_kept() {
    for word in ["мой", "їх", "ѓ", "ў", "が", "パ", "कुल", "กิน", "ไม่"]
    {
        assert_eq!(analyzer("").readings(word).0.form, word);
    }
}

#[test]
fn inflections_find_each_other() {
    for (language, one, other) in [
        ("english", "saving", "Saved"),
        ("french", "fermées", "fermer"),
        ("french", "première", "premier"),
        ("french", "envoyer", "envoyé"),
        ("french", "différent", "différents"),
        ("spanish", "comían", "comer"),
        ("spanish", "sitio", "sitios"),
        ("italian", "numero", "numeri"),
        ("czech", "seznam", "seznamy"),
        ("azerbaijani", "sayt", "SAYTI"),
        ("turkish", "Ankara'da", "Ankara’ya"),
        ("ukrainian", "м'яса", "мʼясо"),
        ("portuguese", "informação", "informações"),
        ("german", "Häuser", "Haus"),
        ("czech", "velkých", "velký"),
        ("polish", "komputerów", "komputery"),
        ("russian", "новый", "новая"),
        ("greek", "άνθρωπος", "ανθρώπων"),
        ("arabic", "الكتاب", "كتاب"),
        ("persian", "کتاب\u{200C}ها", "کتاب"),
    ] {
        assert!(
            finds(language, one, other) && finds(language, other, one),
            "{one}"
        );
        assert!(!finds("", one, other), "{one}");
    }
}

#[test]
fn words_are_found_with_and_without_their_punctuation() {
    let pairs = |text: &'static str| text.split(' ').map(|pair| pair.split_once('=').unwrap());
    for language in ["", "english", "french"] {
        for (one, other) in
            pairs("wifi=Wi-Fi dont=don’t nodejs=Node.js nato=N.A.T.O. m2=m² 1/2=½ 14C=¹⁴C")
        {
            assert!(
                finds(language, one, other) && finds(language, other, one),
                "{one}"
            );
        }
        for (query, text) in pairs("wifi=non-Wi-Fi-ready pruning=pruning¹² 1/2=1½ 1.2.3=v1.2.3")
        {
            assert!(finds(language, query, text), "{query}");
        }
        for (query, text) in pairs("12=1.2 12=1/2 102=10² andor=and/or wifi=wi--fi v1=1") {
            assert!(!finds(language, query, text), "{query}");
        }
    }
    assert!(finds("dutch", "auto's", "auto"));
    assert!(finds("turkish", "Ankarad*", "Ankara'da"));
}

#[test]
fn long_words_and_their_prefixes_are_found() {
    for (letter, count) in [("x", 254), ("x", 255), ("ж", 900), ("क", 300)] {
        let start = format!("a{}", letter.repeat(count - 1));
        let word = format!("{start}b");
        assert!(analyzer("english").readings(&word).0.form.len() <= 255);
        assert!(finds("english", &word.to_uppercase(), &word));
        assert!(!finds("english", &format!("{start}c"), &word));
        for (end, _) in word.char_indices().skip(1).step_by(7) {
            assert!(finds("english", &format!("{}*", &word[..end]), &word));
        }
    }
    let longer_than_a_query = "x".repeat(5000);
    assert!(finds("", &longer_than_a_query, &longer_than_a_query));
}

#[test]
fn other_algorithms_and_aliases_are_refused() {
    for name in ["porter", "lovins", "en", "English", ""] {
        let message = Analyzer::new(Some(name)).unwrap_err().to_string();
        assert!(message.contains(&format!("`{name}`")) && message.contains("dutch, english"));
    }
}

#[test]
fn each_character_is_analyzed_like_its_decomposition_and_its_lowercase() {
    for code in ('\0'..='\u{2FFFF}').filter(|&code| code.nfd().ne([code]) || code.is_uppercase()) {
        let text = format!("ab{code}東{code} {code}");
        assert_eq!(
            forms(&text),
            forms(&text.nfd().collect::<String>()),
            "{code:?}"
        );
        assert_eq!(forms(&text), forms(&text.to_lowercase()), "{code:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn the_fast_path_equals_the_general_path(text in prop_oneof![any_text(), "[\\x00-\\x7F]*"]) {
        let mut general = split(&text);
        prop_assert!(split(&text).eq(std::iter::from_fn(|| general.next_by_characters())));
    }

    #[test]
    fn normalization_changes_no_word(text in any_text()) {
        prop_assert_eq!(
            forms(&text.nfc().collect::<String>()),
            forms(&text.nfd().collect::<String>())
        );
    }

    #[test]
    fn words_are_ordered_and_fit_an_index(analyzer in any_analyzer(), text in any_text()) {
        let ranges: Vec<_> = split(&text).collect();
        prop_assert!(
            ranges.is_sorted_by(|one, next| one.start < next.start && one.end <= next.end)
        );
        for raw in ranges.into_iter().map(|range| &text[range]).chain([&*text]) {
            let words = analyzer.words(raw).into_iter();
            for part in words.flat_map(|(word, _)| [word.form, word.stem]) {
                prop_assert!((1..=255).contains(&part.len()) && !part.contains('\0'));
            }
        }
    }

    #[test]
    fn a_stem_keeps_the_initial_where_the_matcher_relies_on_it(
        analyzer in any_analyzer(),
        raw in "(ge|di|bh)?[a-z]{1,8}",
    ) {
        let is_kept = analyzer.readings(&raw).0.stem.starts_with(&raw[..1]);
        prop_assert!(is_kept || !analyzer.language.is_none_or(Language::keeps_initial));
    }
}
