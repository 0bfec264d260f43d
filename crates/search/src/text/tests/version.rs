//! Tests that no change of the analysis goes without a new version.

use twox_hash::XxHash3_128;

use super::{LANGUAGES, analyzer};

#[test]
fn the_version_names_the_pinned_stemmer_and_the_language() {
    let read = |name| {
        std::fs::read_to_string(format!("{}/../../{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
    };
    let lock = read("Cargo.lock");
    let (_, entry) = lock.split_once("name = \"frostem\"").unwrap();
    let locked = entry.split('"').nth(1).unwrap();
    assert!(read("Cargo.toml").contains(&format!("frostem = \"={locked}\"")));
    for language in LANGUAGES {
        assert!(
            analyzer(language)
                .version()
                .contains(&format!("frostem {locked} {language};"))
        );
    }
}

#[test]
fn the_output_is_that_of_the_rules_version() {
    // Old blocks of Unicode, on which all supported compilers agree.
    let blocks = [
        '\0'..='\u{52F}',
        '\u{5D0}'..='\u{6FF}',
        '\u{900}'..='\u{97F}',
        '\u{E01}'..='\u{E5B}',
        '\u{1000}'..='\u{11FF}',
        '\u{1E00}'..='\u{206F}',
        '\u{2600}'..='\u{27BF}',
        '\u{3000}'..='\u{30FF}',
        '\u{FF00}'..='\u{FFEF}',
        '\u{1F300}'..='\u{1F3FF}',
    ];
    let characters = blocks
        .into_iter()
        .flatten()
        .flat_map(|code| ['a', code, code, '東', code, 'е', code, ' ']);
    let mut samples = vec![("", characters.collect::<String>())];
    for language in LANGUAGES {
        let long = [125, 126, 252, 253]
            .map(|count| "a".repeat(count) + "ing")
            .join(" ");
        samples.push((
            language,
            format!(
                "added Häusern новыми ανθρώπων الكتاب लड़कियों {long} \
                 envoyé IRMAK'ta v1.2 1/2"
            ),
        ));
    }
    let mut output = Vec::new();
    for (language, text) in samples {
        let analyzer = analyzer(language);
        analyzer.split(&text, |range| {
            for (word, _) in analyzer.words(&text[range.clone()]) {
                output.push(format!("{range:?} {} {}", word.form, word.stem));
            }
        });
    }
    let hash = XxHash3_128::oneshot(output.join("\n").as_bytes());
    let version = analyzer("").version();
    let (rules, _) = version.split_once(';').unwrap();
    assert_eq!(
        format!("{rules}: {hash:032x}"),
        "rules 2: 63917f9e3da9e22a7e70bb043557cb6f",
        "a new hash needs a new `RULES_VERSION`"
    );
}
