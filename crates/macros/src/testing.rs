//! A test helper that compares the error messages of a derive. `crates/core/tests/derives` tests the generated code.

use proc_macro2::TokenStream;
use syn::{DeriveInput, Result};

type Derive = fn(&DeriveInput) -> Result<TokenStream>;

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
