//! Compile error recovery for the derive macros: after an invalid attribute argument, they still emit an implementation
//! from the valid ones. Otherwise every use of the type would be another error, and hide the real one.

use proc_macro2::{Spacing, TokenStream, TokenTree};
use quote::quote;
use syn::{Attribute, DeriveInput, Ident, Meta, Result, parse_quote};

/// Expands `input` with its usable arguments, and with `defaults` for required ones. Emits nothing if the error is
/// elsewhere, or if a missing argument's default is `_`.
pub fn expand(
    input: &DeriveInput,
    attribute: &str,
    defaults: &[TokenStream],
    expand: fn(&DeriveInput) -> Result<TokenStream>,
) -> Option<TokenStream> {
    let is_ours = |found: &Attribute| found.path().is_ident(attribute);
    let given = input.attrs.iter().filter(|found| is_ours(found));
    let given = given.flat_map(|found| match &found.meta {
        Meta::List(list) => split(list.tokens.clone()),
        _ => Vec::new(),
    });
    let name = Ident::new(attribute, proc_macro2::Span::call_site());
    let with = |arguments: &[TokenStream]| {
        let mut input = input.clone();
        input.attrs.retain(|found| !is_ours(found));
        input.attrs.push(parse_quote!(#[#name(#(#arguments),*)]));
        expand(&input).ok()
    };
    let mut used = defaults.to_vec();
    let mut emitted = with(&used);
    for argument in given {
        // Replace its default, or append it.
        let position = used.iter().position(|used| has_same_start(used, &argument));
        let mut tried = used.clone();
        match position {
            Some(position) => tried[position] = argument,
            None => tried.push(argument),
        }
        if let Some(tokens) = with(&tried) {
            (used, emitted) = (tried, Some(tokens));
        }
    }
    emitted.filter(|_| !used.iter().any(is_placeholder))
}

fn is_placeholder(argument: &TokenStream) -> bool {
    let last = argument.clone().into_iter().last();
    last.is_some_and(|token| token.to_string() == "_")
}

fn has_same_start(a: &TokenStream, b: &TokenStream) -> bool {
    let first = |tokens: &TokenStream| tokens.clone().into_iter().next().map(|t| t.to_string());
    first(a) == first(b)
}

/// Splits arguments at the commas outside of generic parameters.
fn split(tokens: TokenStream) -> Vec<TokenStream> {
    let mut arguments = vec![TokenStream::new()];
    let mut depth = 0_usize;
    let mut is_arrow = false;
    for token in tokens {
        if let TokenTree::Punct(sign) = &token {
            match sign.as_char() {
                ',' if depth == 0 => {
                    arguments.push(TokenStream::new());
                    continue;
                }
                '<' => depth += 1,
                '>' if !is_arrow => depth = depth.saturating_sub(1),
                _ => {}
            }
            is_arrow = sign.spacing() == Spacing::Joint && matches!(sign.as_char(), '-' | '=');
        }
        if let Some(last) = arguments.last_mut() {
            last.extend(quote!(#token));
        }
    }
    arguments.retain(|argument| !argument.is_empty());
    arguments
}

#[cfg(test)]
mod tests {
    use quote::quote;

    use super::{expand, split};
    use crate::collection;

    fn remainder(input: &str) -> Option<String> {
        let input = syn::parse_str(input).expect("an item");
        let defaults = [quote!(name = "unnamed")];
        let emitted = expand(&input, "collection", &defaults, collection::expand)?;
        Some(emitted.to_string().replace(' ', ""))
    }

    #[test]
    fn valid_arguments_are_kept() {
        let emitted = remainder(
            r#"#[collection(nmae = "a", primary_key = Pair<u8, u8>, views = 3, core = x)]
            #[collection(natural_id = |a| -> Option<_> { None }, encryption_required)] struct A;"#,
        );
        let emitted = emitted.expect("the rest is right");
        assert!(emitted.contains("typePrimaryKey=Pair<u8,u8>;"), "{emitted}");
        assert!(emitted.contains("private(\"unnamed\")"), "{emitted}");
        assert!(emitted.contains("fnnatural_id"), "{emitted}");
    }

    #[test]
    fn a_name_takes_the_place_of_the_default() {
        let emitted = remainder(r#"#[collection(name = "a", views)] struct A;"#);
        assert!(emitted.expect("a name").contains("private(\"a\")"));
    }

    #[test]
    fn errors_outside_the_arguments_emit_nothing() {
        let two = r#"#[collection(name = "a")] struct A(#[natural_id] u8, #[natural_id] u8);"#;
        assert_eq!(remainder(two), None);
    }

    #[test]
    fn arguments_end_at_their_own_commas() {
        let arguments = split(quote!(a = B<C, D<E>>, f = |g| -> H { g }, i, j(k, l),));
        assert_eq!(arguments.len(), 4);
    }
}
