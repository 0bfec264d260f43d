//! A reader of `#[serde(..)]` attributes, for the names and roles of fields. Serde's own derives report mistakes in them.

use proc_macro2::{TokenStream, TokenTree};
use syn::{Attribute, LitStr, Meta};

use crate::case::camel_case;

/// The names of the arguments, each with its last token.
pub struct Serde(Vec<(String, TokenTree)>);

impl Serde {
    pub fn read(attributes: &[Attribute]) -> Self {
        let lists = attributes
            .iter()
            .filter_map(|attribute| match &attribute.meta {
                Meta::List(list) if list.path.is_ident("serde") => {
                    Some(Self::parse(list.tokens.clone()).0)
                }
                _ => None,
            });
        Self(lists.flatten().collect())
    }

    fn parse(tokens: TokenStream) -> Self {
        let tokens: Vec<_> = tokens.into_iter().collect();
        let mut all = Vec::new();
        for argument in
            tokens.split(|token| matches!(token, TokenTree::Punct(sign) if sign.as_char() == ','))
        {
            match argument {
                // A fragment of a declarative macro.
                [TokenTree::Group(group)] => all.append(&mut Self::parse(group.stream()).0),
                [name @ last] | [name, .., last] => all.push((name.to_string(), last.clone())),
                [] => {}
            }
        }
        Self(all)
    }

    pub fn has(&self, names: &[&str]) -> bool {
        self.0.iter().any(|(name, _)| names.contains(&&**name))
    }

    /// Returns the text of each `name = ".."`.
    pub fn texts(&self, name: &str) -> Vec<String> {
        let values = self.0.iter().filter(|(other, _)| other == name);
        let texts =
            values.filter_map(|(_, value)| syn::parse2::<LitStr>(value.clone().into()).ok());
        texts.map(|text| text.value()).collect()
    }

    /// Returns the text of `name = ".."` or of `name(direction = "..")`.
    pub fn text(&self, name: &str, direction: &str) -> Option<String> {
        self.0
            .iter()
            .filter(|(other, _)| other == name)
            .find_map(
                |(_, value)| match (syn::parse2::<LitStr>(value.clone().into()), value) {
                    (Ok(text), _) => Some(text.value()),
                    (_, TokenTree::Group(group)) => {
                        Self::parse(group.stream()).text(direction, direction)
                    }
                    _ => None,
                },
            )
    }
}

/// Applies a rule of `rename_all` to the name of a field, which is in snake case, or of a variant, which is in Pascal case.
pub fn renamed(name: &str, rule: Option<&str>, is_variant: bool) -> String {
    let pascal = || {
        if is_variant {
            name.to_owned()
        } else {
            camel_case(name)
        }
    };
    let snake = || {
        let letters = name.char_indices().flat_map(|(offset, letter)| {
            (offset > 0 && letter.is_uppercase())
                .then_some('_')
                .into_iter()
                .chain([letter.to_ascii_lowercase()])
        });
        if is_variant {
            letters.collect()
        } else {
            name.to_owned()
        }
    };
    match rule.unwrap_or_default() {
        "lowercase" if is_variant => name.to_ascii_lowercase(),
        "UPPERCASE" => name.to_ascii_uppercase(),
        "PascalCase" => pascal(),
        "camelCase" => {
            let mut name = pascal();
            if let Some(first) = name.get_mut(..1) {
                first.make_ascii_lowercase();
            }
            name
        }
        "snake_case" => snake(),
        "SCREAMING_SNAKE_CASE" => snake().to_ascii_uppercase(),
        "kebab-case" => snake().replace('_', "-"),
        "SCREAMING-KEBAB-CASE" => snake().to_ascii_uppercase().replace('_', "-"),
        _ => name.to_owned(),
    }
}
