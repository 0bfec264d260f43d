//! The part of a reflection table that lists serde's attributes and `#[fields(was_with = "..")]`, for descriptions of types.

use proc_macro2::{Ident, TokenStream};
use quote::quote;
use syn::parse::ParseStream;
use syn::{DeriveInput, Error, Field, Fields, LitStr, Result, Token};

use super::members::Member;
use super::serde::Serde;
use crate::arguments::{Slot, arguments};

arguments! {
    "fields":
    was_with: FormerPaths,
}

/// The values of an argument that may be repeated, since a module can move more than once.
#[derive(Default)]
struct FormerPaths(Vec<LitStr>);

impl Slot for FormerPaths {
    fn fill(&mut self, name: &Ident, input: ParseStream) -> Result<()> {
        let path = input.parse::<Token![=]>().and_then(|_| input.parse());
        let expected = |_| Error::new(name.span(), "expected `was_with = \"former::path\"`");
        self.0.push(path.map_err(expected)?);
        Ok(())
    }
}

/// Returns the errors in the `#[fields(..)]` of the fields.
pub fn errors(members: &[Member<'_>]) -> TokenStream {
    let fields = members.iter().filter_map(|member| member.field);
    let errors = fields.filter_map(|field| with(field, &Serde::read(&field.attrs)).err());
    errors.map(Error::into_compile_error).collect()
}

/// Returns `const ATTRIBUTES`, unless there are none.
pub fn table(input: &DeriveInput, members: &[Member<'_>], container: &Serde) -> TokenStream {
    let mut rows = Vec::new();
    let of_container = flags(
        container,
        [
            (&["deny_unknown_fields"], quote!(DenyUnknownFields)),
            (&["untagged"], quote!(Untagged)),
            (&["transparent"], quote!(Transparent)),
            (&["from", "try_from", "remote"], quote!(Decoded)),
        ],
    );
    rows.extend(
        of_container
            .iter()
            .map(|one| quote!((__::None, __::Attribute::#one))),
    );
    let is_struct = matches!(input.data, syn::Data::Struct(_));
    for member in members {
        let number = member.number;
        let all = of_member(member, is_struct && container.has(&["default"]));
        rows.extend(
            all.iter()
                .map(|one| quote!((__::Some(#number), __::Attribute::#one))),
        );
    }
    if rows.is_empty() {
        return TokenStream::new();
    }
    quote!(const ATTRIBUTES: __::Attributes = &[#(#rows),*];)
}

fn flags<const N: usize>(serde: &Serde, all: [(&[&str], TokenStream); N]) -> Vec<TokenStream> {
    let given = all.into_iter().filter(|(names, _)| serde.has(names));
    given.map(|(_, attribute)| attribute).collect()
}

fn of_member(member: &Member<'_>, is_in_default: bool) -> Vec<TokenStream> {
    let serde = match (member.field, member.variant) {
        (Some(field), _) => Serde::read(&field.attrs),
        (None, Some(variant)) => Serde::read(&variant.attrs),
        (None, None) => return Vec::new(),
    };
    if serde.has(&["skip", "skip_deserializing"]) {
        return vec![quote!(Unread)];
    }
    let mut all = flags(
        &serde,
        [
            (&["with", "deserialize_with"], quote!(Decoded)),
            (&["untagged"], quote!(Untagged)),
            (&["other"], quote!(Other)),
        ],
    );
    let read_name = &member.read_name;
    if *read_name != member.serde_name && member.role != "Positional" {
        all.push(quote!(ReadAs(#read_name)));
    }
    all.extend(serde.texts("alias").iter().map(|name| quote!(Alias(#name))));
    let Some(field) = member.field else {
        let has_braces = member.variant.is_some_and(
            |variant| matches!(&variant.fields, Fields::Named(fields) if fields.named.is_empty()),
        );
        all.extend(has_braces.then(|| quote!(EmptyBraces)));
        return all;
    };
    if serde.has(&["default"]) && serde.texts("default").is_empty() {
        all.push(quote!(Default));
    } else if serde.has(&["default"]) || is_in_default {
        all.push(quote!(DefaultFunction));
    }
    let paths = with(field, &serde).unwrap_or_default();
    all.extend(paths.iter().map(|path| quote!(With(#path))));
    all
}

/// Returns the path of the code that writes a field, followed by its former paths.
fn with(field: &Field, serde: &Serde) -> Result<Vec<String>> {
    let former = Arguments::read(&field.attrs)?.was_with.0;
    let current = [serde.texts("with"), serde.texts("serialize_with")].concat();
    if let ([], [first, ..]) = (&*current, &*former) {
        let message = "`was_with` names a former `#[serde(with = \"..\")]`, and this field has \
                       none: remove it";
        return Err(Error::new_spanned(first, message));
    }
    let paths = current.into_iter().chain(former.iter().map(LitStr::value));
    Ok(paths.map(|path| path.replace(' ', "")).collect())
}
