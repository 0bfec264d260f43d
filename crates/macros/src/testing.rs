//! Test helpers that compare the expansions of derives.

use proc_macro2::TokenStream;
use syn::{DeriveInput, Result};

type Derive = fn(&DeriveInput) -> Result<TokenStream>;

/// Asserts the expansion of `input`, ignoring whitespace.
#[track_caller]
pub fn expansion(derive: Derive, input: &str, expected: &str) {
    let input = syn::parse_str(input).expect("an item");
    let emitted = derive(&input).expect("no mistake");
    assert_eq!(normal(&emitted), normal(&expected.parse().expect("tokens")));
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
