//! A fuzz target for search queries and excerpts: no panic in any language, and results within their limits.
//!
//! `.ci/campaign fuzz`
#![no_main]

use bonsaidb_search::{Analyzer, Highlighter, Syntax, TextQuery};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    let [language, options, text @ ..] = input else {
        return;
    };
    let analyzer =
        Analyzer::new(Analyzer::LANGUAGES.get(usize::from(language % 40)).copied()).unwrap();
    // The query is also the last value, so that most inputs have matches.
    let values: Vec<_> = String::from_utf8_lossy(text)
        .split('\n')
        .map(str::to_owned)
        .collect();
    let query = TextQuery::parse(
        values.last().unwrap(),
        &analyzer,
        Syntax {
            fields: &["a", "b"],
            as_you_type: options % 2 == 1,
            has_exclusions: true,
        },
    );
    let phrases = query.required.iter().flatten().chain(&query.excluded);
    assert!(phrases.clone().all(|phrase| !phrase.terms.is_empty()));
    assert!(phrases.flat_map(|phrase| &phrase.terms).count() <= 64);

    let words = usize::from(options / 2);
    let excerpt = Highlighter::new(&analyzer, &query).excerpt(0, &values, words);
    assert!(excerpt.text.len() <= 256 + 32 * words);
    assert!(values[excerpt.element][excerpt.offset..].starts_with(&excerpt.text));
    assert!(
        excerpt
            .matches
            .is_sorted_by(|one, next| one.end < next.start)
    );
    for range in excerpt.matches {
        assert!(!excerpt.text[range].is_empty());
    }
});
