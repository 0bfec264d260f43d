//! Code generation for `#[search(..)]`, which declares the full-text index of a collection.
//!
//! The generated code names each field by its typed path, so the compiler checks nested names and all types.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::{Parse, ParseStream};
use syn::{Attribute, DeriveInput, Error, Ident, Lit, Meta, Path, Result, Token};

use super::marked_field::stored_field;
use crate::definitions::impl_header;
use crate::field_path::FieldPath;
use crate::fields::unsupported;
use crate::syntax::{fields, last_segment, option_content};

const EXAMPLE: &str = "`#[search(title ^ 3, body, language = english)]`";
const FIELDS_MAX: usize = 16;

/// Those of `bonsaidb-search`, which a client does not depend on.
const LANGUAGES: &str = "arabic, armenian, azerbaijani, basque, catalan, czech, danish, dutch, \
                         english, esperanto, estonian, finnish, french, german, greek, hindi, \
                         hungarian, indonesian, irish, italian, lithuanian, nepali, norwegian, \
                         persian, polish, portuguese, romanian, russian, serbian, sesotho, \
                         spanish, swedish, tamil, turkish, ukrainian, yiddish";

/// Returns the statement for `define_views`, and the implementation of `HasSearchIndex`. An invalid attribute also gets the
/// latter, so that its searches cause no further errors.
pub fn expand(
    input: &DeriveInput,
    core: &Path,
    marks: &[&Attribute],
) -> (TokenStream, TokenStream) {
    let statement =
        Arguments::read(input, marks).and_then(|arguments| arguments.define(input, core));
    let header = impl_header(input, &quote!(#core::search::HasSearchIndex));
    let marker = quote!(#header {});
    (statement.unwrap_or_else(Error::into_compile_error), marker)
}

#[derive(Default)]
struct Arguments {
    /// Each with its weight in percent.
    fields: Vec<(FieldPath, u32)>,
    language: Option<String>,
    within: Option<FieldPath>,
    version: Option<u64>,
}

impl Arguments {
    fn read(input: &DeriveInput, marks: &[&Attribute]) -> Result<Self> {
        let mark = marks[marks.len() - 1];
        let problem = if fields(input).is_empty() {
            "needs a struct with named fields".to_owned()
        } else if let Some(kind) = unsupported(input) {
            format!("cannot read the fields of {kind}")
        } else if !input.attrs.iter().any(|outer| std::ptr::eq(outer, mark)) {
            format!("belongs on the struct, and names its fields: {EXAMPLE}")
        } else if marks.len() > 1 {
            "is given twice: name all fields in one, and search one of them by `title:word`"
                .to_owned()
        } else if let Meta::List(list) = &mark.meta
            && let arguments = list.parse_args::<Self>()?
            && !arguments.fields.is_empty()
        {
            return Ok(arguments);
        } else {
            format!("needs a field: {EXAMPLE}")
        };
        Err(Error::new_spanned(
            &mark.meta,
            format!("`#[search]` {problem}"),
        ))
    }

    fn parse_option(&mut self, input: ParseStream) -> Result<()> {
        let name = input.call(Ident::parse_any)?;
        input.parse::<Token![=]>()?;
        let is_repeated = match &*name.to_string() {
            "language" => self.language.replace(language(input)?).is_some(),
            "within" => self.within.replace(field(input)?).is_some(),
            "version" => self
                .version
                .replace(input.parse::<syn::LitInt>()?.base10_parse()?)
                .is_some(),
            _ => {
                let message = format!(
                    "the options are `language`, `within` and `version`; a field with a weight is \
                     `{name} ^ 3`"
                );
                return Err(Error::new(name.span(), message));
            }
        };
        if is_repeated {
            return Err(Error::new(name.span(), format!("`{name}` is given twice")));
        }
        Ok(())
    }

    fn parse_field(&mut self, input: ParseStream) -> Result<()> {
        let field = field(input)?;
        let message = if self
            .fields
            .iter()
            .any(|(other, _)| other.names() == field.names())
        {
            format!("`{field}` is given twice; `{field} ^ 2` doubles its weight")
        } else if self.fields.len() == FIELDS_MAX {
            format!("a search has at most {FIELDS_MAX} fields; a list of texts counts as one")
        } else {
            self.fields.push((field, weight_percent(input)?));
            return Ok(());
        };
        Err(Error::new(field.first.span(), message))
    }

    fn define(&self, input: &DeriveInput, core: &Path) -> Result<TokenStream> {
        let mut calls = Vec::new();
        for (field, weight) in &self.fields {
            let (name, path) = (field.names().join("."), typed_path(input, field)?);
            calls.push(quote!(.field(#name, #path, #weight)));
        }
        if let Some(within) = &self.within {
            let path = typed_path(input, within)?;
            calls.push(quote!(.within(#path)));
        }
        calls.extend(self.language.iter().map(|name| quote!(.language(#name))));
        calls.extend(self.version.iter().map(|number| quote!(.version(#number))));
        Ok(quote!({
            use #core::field::root as __root;
            let __declaration: #core::search::SearchDeclaration<Self> =
                ::core::default::Default::default();
            #core::schema::Schematic::define_search::<Self>(schema, __declaration #(#calls)*)?;
        }))
    }
}

impl Parse for Arguments {
    fn parse(input: ParseStream) -> Result<Self> {
        let mut arguments = Self::default();
        while !input.is_empty() {
            if input.peek2(Token![=]) {
                arguments.parse_option(input)?;
            } else {
                arguments.parse_field(input)?;
            }
            if !input.is_empty() && input.parse::<Option<Token![,]>>()?.is_none() {
                return Err(input.error(format!("expected `,`, as in {EXAMPLE}")));
            }
        }
        Ok(arguments)
    }
}

fn field(input: ParseStream) -> Result<FieldPath> {
    if !input.peek(Ident::peek_any) {
        return Err(input.error("expected the name of one field, without quotes"));
    }
    input.parse()
}

fn language(input: ParseStream) -> Result<String> {
    let span = input.span();
    let name = input.parse::<Ident>().ok().map(|name| name.to_string());
    let known = name.filter(|name| LANGUAGES.split(", ").any(|known| known == name));
    known.ok_or_else(|| {
        let message = format!(
            "expected, in lower case and without quotes, one of {LANGUAGES}\nhelp: without \
             `language`, words of any language are found, but not their other forms"
        );
        Error::new(span, message)
    })
}

/// Parses an optional `^ weight`.
fn weight_percent(input: ParseStream) -> Result<u32> {
    if input.parse::<Option<Token![^]>>()?.is_none() {
        return Ok(100);
    }
    let span = input.span();
    let percent = match input.parse() {
        Ok(Lit::Int(number)) => hundredths(number.base10_digits()),
        Ok(Lit::Float(number)) => hundredths(number.base10_digits()),
        _ => None,
    };
    percent
        .filter(|percent| (1..=100_000).contains(percent))
        .ok_or_else(|| {
            Error::new(
                span,
                "a weight is a number from 0.01 to 1000, with at most two decimals",
            )
        })
}

fn hundredths(decimal: &str) -> Option<u32> {
    let (whole, fraction) = decimal.split_once('.').unwrap_or((decimal, ""));
    let digits = (fraction.len() <= 2).then(|| format!("{whole}{fraction:0<2}"))?;
    digits.parse().ok()
}

/// Returns the expression of a field's typed path, or an error where that of the compiler would be obscure.
fn typed_path(input: &DeriveInput, path: &FieldPath) -> Result<TokenStream> {
    let FieldPath { first, nested } = path;
    let field = stored_field(input, first)?;
    let is_list = |ty| {
        last_segment(option_content(ty).unwrap_or(ty)).is_some_and(|(name, _)| {
            ["Vec", "VecDeque", "BTreeSet", "HashSet"]
                .iter()
                .any(|list| name == list)
        })
    };
    if !nested.is_empty() && is_list(&field.ty) {
        let message = format!(
            "a path cannot enter the elements of `{first}`: keep their texts in a `Vec<String>`, \
             or in a collection of their own"
        );
        return Err(Error::new(first.span(), message));
    }
    let mut name = field.ident.as_ref().unwrap_or(first).clone();
    name.set_span(first.span());
    Ok(quote_spanned!(first.span()=> __root::<Self>().#name #(.#nested)*))
}

#[cfg(test)]
mod tests {
    use super::LANGUAGES;

    #[test]
    fn the_languages_are_those_of_the_analyzer_and_of_the_guide() {
        let read = |path| std::fs::read_to_string(path).unwrap();
        let source = read("../search/src/text/language.rs");
        let (_, list) = source.split_once("const LANGUAGES").unwrap();
        let (list, _) = list.split_once("];").unwrap();
        let names: Vec<_> = list.split('"').skip(1).step_by(2).collect();
        assert_eq!(names.join(", "), LANGUAGES);
        assert!(read("../../docs/guide/search.md").contains(LANGUAGES));
    }
}
