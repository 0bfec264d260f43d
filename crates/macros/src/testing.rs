//! Test helpers that compare the expansions of derives.

use proc_macro2::TokenStream;
use syn::{DeriveInput, Result};

type Derive = fn(&DeriveInput) -> Result<TokenStream>;

/// Asserts the expansion of `input`, ignoring whitespace. `OMITTED` stands for any tokens.
#[track_caller]
pub fn expansion(derive: Derive, input: &str, expected: &str) {
    let input = syn::parse_str(input).expect("an item");
    let emitted = derive(&input).expect("no mistake");
    let (emitted, expected) = (normal(&emitted), normal(&expected.parse().expect("tokens")));
    let parts: Vec<_> = expected.split("OMITTED").collect();
    let [first, middle @ .., last] = &*parts else {
        return assert_eq!(emitted, expected);
    };
    let inner = emitted
        .strip_prefix(first)
        .and_then(|rest| rest.strip_suffix(last));
    let rest = inner.and_then(|inner| {
        middle
            .iter()
            .try_fold(inner, |rest, part| Some(rest.split_once(part)?.1))
    });
    assert!(rest.is_some(), "{emitted} is not {expected}");
}

/// Without whitespace and trailing commas.
fn normal(tokens: &TokenStream) -> String {
    let mut text = tokens.to_string().replace(' ', "");
    for end in [">", ")", "}", "{"] {
        text = text.replace(&format!(",{end}"), end);
    }
    text
}

/// Asserts that the expansion of `input` contains `expected`, ignoring whitespace.
#[track_caller]
pub fn contains(derive: Derive, input: &str, expected: &str) {
    let input = syn::parse_str(input).expect("an item");
    let emitted = normal(&derive(&input).expect("no mistake"));
    let expected = normal(&expected.parse().expect("tokens"));
    assert!(emitted.contains(&expected), "no {expected} in {emitted}");
}

/// Asserts the messages, in order.
#[track_caller]
pub fn errors(derive: Derive, input: &str, expected: &[&str]) {
    let input = syn::parse_str(input).expect("an item");
    let reported: Vec<String> = match derive(&input) {
        Ok(emitted) => panic!("no mistake: {emitted}"),
        Err(errors) => errors.into_iter().map(|error| error.to_string()).collect(),
    };
    assert_eq!(reported, expected);
}
