//! Tests of the input that `#[derive(Actionable)]` refuses.

use super::expand;
use crate::testing::errors;

#[test]
fn each_variant_must_declare_its_protection() {
    let unlisted_warning =
        "say how this request is protected\nhelp: #[actionable(protection = \"simple\")]";
    errors(
        expand,
        r#"enum A { B, #[actionable(protection = "none")] C, #[actionable] D }"#,
        &[unlisted_warning, unlisted_warning],
    );
    errors(
        expand,
        r#"enum A { #[actionable(protection = "simpel")] B }"#,
        &["`protection` is one of \"none\", \"simple\" and \"custom\""],
    );
}

#[test]
fn subactions_are_one_request() {
    let message =
        "a subaction has one field without a name: the request that another dispatcher handles";
    errors(
        expand,
        r#"enum A {
            #[actionable(subaction)] B,
            #[actionable(subaction)] C(D, E),
            #[actionable(subaction, protection = "none")] F { g: H },
        }"#,
        &[message, message, message],
    );
}

#[test]
fn only_enums_are_actionable() {
    errors(
        expand,
        "struct A;",
        &["`Actionable` can be derived only for enums"],
    );
}

#[test]
fn unknown_words_are_reported() {
    errors(
        expand,
        "#[actionable(protection = \"none\")] enum A {}",
        &["`#[actionable(..)]` accepts `actionable`"],
    );
    errors(
        expand,
        "enum A { #[actionable(actionable = x)] B }",
        &["`#[actionable(..)]` accepts `protection`, `subaction`"],
    );
}
