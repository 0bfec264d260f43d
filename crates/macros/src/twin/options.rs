//! The argument parser of `#[twin(..)]`, the macro that generates blocking code from async code.

use proc_macro2::{TokenStream, TokenTree};
use quote::quote;
use syn::{Error, Result};

#[derive(Debug, Default)]
pub struct Options {
    /// The item holds both flavors; its methods are paired.
    pub methods: bool,
    /// Bounds to remove from the blocking header.
    pub strip: Vec<String>,
    /// The async text exists only with the feature `async` of the calling crate.
    optional: bool,
}

impl Options {
    pub fn parse(arguments: TokenStream) -> Result<Self> {
        let mut options = Self::default();
        let mut arguments = arguments.into_iter().peekable();
        while let Some(token) = arguments.next() {
            match (token.to_string().as_str(), arguments.peek()) {
                (",", _) => {}
                ("methods", _) => options.methods = true,
                ("optional", _) => options.optional = true,
                ("strip", Some(TokenTree::Group(bounds))) => {
                    options.strip = names(bounds.stream())?;
                    arguments.next();
                }
                _ => {
                    let message = "#[twin]: expected `methods`, `optional` or `strip(..)`";
                    return Err(Error::new(token.span(), message));
                }
            }
        }
        Ok(options)
    }

    /// Returns the `cfg` attribute of the async items, if any.
    pub fn gate(&self) -> Option<TokenStream> {
        self.optional.then(|| quote!(#[cfg(feature = "async")]))
    }
}

fn names(list: TokenStream) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for token in list {
        match token {
            TokenTree::Ident(name) => names.push(name.to_string()),
            TokenTree::Punct(comma) if comma.as_char() == ',' => {}
            other => return Err(Error::new(other.span(), "#[twin]: expected a bound's name")),
        }
    }
    Ok(names)
}
