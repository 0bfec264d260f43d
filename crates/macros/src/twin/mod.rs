//! `#[twin]`: generates the blocking version of an async item, by rewriting its tokens with these rules.
//!
//! 1. `async` before `fn`, `.await`, `#[async_trait]` and the bound `'async_trait` are removed, as is a predicate with
//!    no other bound.
//! 2. `AsyncName` becomes `Name`, `name_async` becomes `name`, in code and, word by word, in docs.
//! 3. `#[only(async)]` and `#[only(blocking)]` restrict an item, statement, field, variant, match arm or initialiser to
//!    one flavor. So do `@async` and `@blocking` at the start of a doc line, which is then not rewritten.
//! 4. An `async` block or closure is refused: a `return` or `?` in it would mean something else in the twin.
//! 5. Arguments: `methods` (a trait or impl with both flavors: each `fn name_async` gets a sibling `fn name`),
//!    `strip(Send, Sync)` (the blocking header loses these bounds), `optional` (the async item needs the feature
//!    `async`). `#[strip(Send)]` before a method applies to its header.
//! 6. It is an error if both versions are equal: the attribute is not needed.
//!
//! Every token keeps its span, so errors in either flavor point at the one source. The rules work on tokens, so they
//! reach into macro calls such as `matches!(x.await, ..)`. On an error, the async item is still emitted, so that its
//! imports do not count as unused.
//!
//! Order of attributes, from the top: `twin`, `async_trait`. Names in format strings are not renamed.

mod bounds;
mod extent;
mod options;
mod rename;
mod rewrite;
#[cfg(test)]
mod tests;

use std::iter::Peekable;

use proc_macro2::{Delimiter, Group, Span, TokenStream, TokenTree, token_stream};
use quote::quote;
use syn::Error;

use self::options::Options;
use self::rewrite::{Rewritten, rewrite};

type Tokens = Peekable<token_stream::IntoIter>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flavor {
    Async,
    Blocking,
}

/// The whole expansion of `#[twin(arguments)] item`.
pub fn expand(arguments: TokenStream, item: &TokenStream) -> TokenStream {
    let async_text = rewrite(item.clone(), Flavor::Async, &[]);
    let pair = Options::parse(arguments).and_then(|options| {
        if options.methods {
            pair_methods(item.clone(), &options)
        } else {
            pair_items(item.clone(), &options, &async_text)
        }
    });
    pair.unwrap_or_else(|errors| {
        let (errors, async_text) = (errors.into_compile_error(), async_text.text);
        quote!(#errors #async_text)
    })
}

fn pair_items(
    item: TokenStream,
    options: &Options,
    async_text: &Rewritten,
) -> syn::Result<TokenStream> {
    let twin = rewrite(item, Flavor::Blocking, &options.strip).checked()?;
    let async_text = async_text.clone().checked()?;
    if async_text.to_string() == twin.to_string() {
        return Err(not_needed());
    }
    let gate = options.gate();
    Ok(quote!(#twin #gate #async_text))
}

/// For a trait or impl that holds both flavors: the items of its body called `name_async` are emitted twice, the rest once.
fn pair_methods(item: TokenStream, options: &Options) -> syn::Result<TokenStream> {
    let mut tokens: Vec<TokenTree> = item.into_iter().collect();
    let Some(TokenTree::Group(body)) = tokens.pop() else {
        let message = "#[twin]: `methods` is for a trait or an impl";
        return Err(Error::new(Span::call_site(), message));
    };
    let mut paired = TokenStream::new();
    let mut found_pair = false;
    let mut source = body.stream().into_iter().peekable();
    while source.peek().is_some() {
        let item = extent::take_item(&mut source);
        if is_async_named_fn(&item) {
            let twin = rewrite(item.clone(), Flavor::Blocking, &options.strip).checked()?;
            if !twin.is_empty() {
                found_pair = true;
                paired.extend(twin);
            }
            paired.extend(options.gate());
        }
        paired.extend(rewrite(item, Flavor::Async, &[]).checked()?);
    }
    if !found_pair {
        return Err(not_needed());
    }
    tokens.push(TokenTree::Group(regroup(&body, paired)));
    Ok(tokens.into_iter().collect())
}

fn is_async_named_fn(item: &TokenStream) -> bool {
    let names = item.clone().into_iter().skip(1);
    item.clone().into_iter().zip(names).any(|(keyword, name)| {
        matches!((keyword, name), (TokenTree::Ident(keyword), TokenTree::Ident(name))
            if keyword == "fn" && name.to_string().ends_with("_async"))
    })
}

fn not_needed() -> Error {
    Error::new(
        Span::call_site(),
        "#[twin]: the blocking twin would be the same text; remove the attribute",
    )
}

/// Whether the next token is this identifier or this one-character punctuation.
fn next_is(source: &mut Tokens, text: &str) -> bool {
    source.peek().is_some_and(|token| is(token, text))
}

/// Whether `token` is this identifier or this one-character punctuation.
fn is(token: &TokenTree, text: &str) -> bool {
    match token {
        TokenTree::Ident(ident) => ident == text,
        TokenTree::Punct(punct) => text.len() == 1 && text.starts_with(punct.as_char()),
        _ => false,
    }
}

fn is_brackets(token: &TokenTree) -> bool {
    matches!(token, TokenTree::Group(group) if group.delimiter() == Delimiter::Bracket)
}

fn regroup(like: &Group, stream: TokenStream) -> Group {
    let mut group = Group::new(like.delimiter(), stream);
    group.set_span(like.span());
    group
}
