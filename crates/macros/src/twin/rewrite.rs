//! The token rewriter of `#[twin]`, the macro that generates blocking code from async code. It strips `async` and
//! `.await`, and selects the parts for each version (*flavor*).

use proc_macro2::{Group, Literal, Punct, TokenStream, TokenTree};
use syn::{Error, Lit, Result};

use super::rename::{blocking_ident, doc_text};
use super::{Flavor, Tokens, bounds, extent, is, is_brackets, next_is, regroup};

/// The rewritten tokens and any errors. The tokens are usable either way.
#[derive(Clone)]
pub struct Rewritten {
    pub text: TokenStream,
    errors: Option<Error>,
}

impl Rewritten {
    pub fn checked(self) -> Result<TokenStream> {
        self.errors.map_or(Ok(self.text), Err)
    }
}

/// Rewrites `source` for `flavor`. `strip` names the bounds to remove from the blocking header, which excludes all
/// delimited groups.
pub fn rewrite(source: TokenStream, flavor: Flavor, strip: &[String]) -> Rewritten {
    let mut rewriter = Rewriter {
        flavor,
        errors: None,
    };
    let text = rewriter.rewrite(source, strip);
    Rewritten {
        text,
        errors: rewriter.errors,
    }
}

struct Rewriter {
    flavor: Flavor,
    errors: Option<Error>,
}

/// The action for an attribute.
enum AttributeAction {
    Keep(Group),
    Drop,
    /// Remove it and its item.
    DropItem,
    /// Remove it, and these bounds from its item's blocking header.
    Strip(Vec<String>),
}

impl Rewriter {
    fn rewrite(&mut self, source: TokenStream, strip: &[String]) -> TokenStream {
        let mut source = source.into_iter().peekable();
        let mut out: Vec<TokenTree> = Vec::new();
        while let Some(token) = source.next() {
            match token {
                TokenTree::Punct(hash)
                    if hash.as_char() == '#' && source.peek().is_some_and(is_brackets) =>
                {
                    self.attribute(hash, &mut source, &mut out);
                }
                TokenTree::Group(group) => {
                    let inner = self.rewrite(group.stream(), &[]);
                    out.push(TokenTree::Group(regroup(&group, inner)));
                }
                token if self.flavor == Flavor::Async => out.push(token),
                token => self.blocking_token(token, strip, &mut source, &mut out),
            }
        }
        out.into_iter().collect()
    }

    fn attribute(&mut self, hash: Punct, source: &mut Tokens, out: &mut Vec<TokenTree>) {
        let Some(TokenTree::Group(attribute)) = source.next() else {
            unreachable!("the caller saw brackets");
        };
        match self.classify(&attribute) {
            AttributeAction::Keep(attribute) => {
                out.extend([TokenTree::Punct(hash), TokenTree::Group(attribute)]);
            }
            AttributeAction::Drop => {}
            AttributeAction::Strip(bounds) => {
                out.extend(self.rewrite(extent::take_item(source), &bounds));
            }
            AttributeAction::DropItem => {
                while let [.., hash, brackets] = out.as_slice()
                    && is(hash, "#")
                    && is_brackets(brackets)
                {
                    out.truncate(out.len() - 2);
                }
                extent::take_item(source);
            }
        }
    }

    fn classify(&mut self, attribute: &Group) -> AttributeAction {
        let parts: Vec<TokenTree> = attribute.stream().into_iter().collect();
        match parts.as_slice() {
            [TokenTree::Ident(name), TokenTree::Group(which)] if name == "only" => {
                match (which.stream().to_string().as_str(), self.flavor) {
                    ("async", Flavor::Async) | ("blocking", Flavor::Blocking) => {
                        AttributeAction::Drop
                    }
                    ("async" | "blocking", _) => AttributeAction::DropItem,
                    _ => {
                        self.error(which.span(), "expected `only(async)` or `only(blocking)`");
                        AttributeAction::Drop
                    }
                }
            }
            [TokenTree::Ident(name), TokenTree::Group(bounds)] if name == "strip" => {
                let bounds = bounds.stream().into_iter();
                AttributeAction::Strip(bounds.map(|bound| bound.to_string()).collect())
            }
            [TokenTree::Ident(name), equals, TokenTree::Literal(text)] if name == "doc" => {
                let Lit::Str(text) = Lit::new(text.clone()) else {
                    return AttributeAction::Keep(attribute.clone());
                };
                let Some(line) = doc_text(&text.value(), self.flavor) else {
                    return AttributeAction::Drop;
                };
                let mut line = Literal::string(&line);
                line.set_span(text.span());
                let parts = [parts[0].clone(), equals.clone(), line.into()];
                AttributeAction::Keep(regroup(attribute, parts.into_iter().collect()))
            }
            parts if self.flavor == Flavor::Blocking && is_async_trait(parts) => {
                AttributeAction::Drop
            }
            _ => AttributeAction::Keep(attribute.clone()),
        }
    }

    fn blocking_token(
        &mut self,
        token: TokenTree,
        strip: &[String],
        source: &mut Tokens,
        out: &mut Vec<TokenTree>,
    ) {
        match token {
            TokenTree::Punct(dot) if dot.as_char() == '.' && next_is(source, "await") => {
                source.next();
            }
            TokenTree::Punct(quote)
                if quote.as_char() == '\'' && next_is(source, "async_trait") =>
            {
                source.next();
                bounds::drop_bound(out, source);
            }
            TokenTree::Ident(word) if word == "async" => {
                if !["fn", "unsafe", "extern"]
                    .iter()
                    .any(|w| next_is(source, w))
                {
                    self.error(
                        word.span(),
                        "an `async` block or closure has no blocking form; use an `async fn`, or \
                         `#[only(async)]`",
                    );
                }
            }
            TokenTree::Ident(bound) if strip.iter().any(|name| bound == name) => {
                if !bounds::drop_bound(out, source) {
                    self.error(bound.span(), "this is no bound that could be stripped");
                }
            }
            TokenTree::Ident(name) => out.push(TokenTree::Ident(blocking_ident(name))),
            token => out.push(token),
        }
    }

    fn error(&mut self, at: proc_macro2::Span, text: &str) {
        let error = Error::new(at, format!("#[twin]: {text}"));
        match &mut self.errors {
            Some(errors) => errors.combine(error),
            None => self.errors = Some(error),
        }
    }
}

/// `async_trait` or `async_trait::async_trait`, with arguments or without.
fn is_async_trait(parts: &[TokenTree]) -> bool {
    let path = match parts.split_last() {
        Some((TokenTree::Group(_), path)) => path,
        _ => parts,
    };
    path.last().is_some_and(|last| is(last, "async_trait"))
        && path
            .iter()
            .all(|part| matches!(part, TokenTree::Ident(_)) || is(part, ":"))
}
