//! The part of a reflection table that calls the functions of serde's `with` and `serialize_with`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, ExprPath};

use super::members::{Member, SKIPS};
use super::probes::has_word;
use super::serde::Serde;

/// The attributes of a type or variant with which serde may not call the functions of its fields.
const BYPASSES: &[&str] = &[
    "from",
    "try_from",
    "into",
    "remote",
    "with",
    "serialize_with",
    "deserialize_with",
];

/// Returns `const FORMS`, unless there are none.
pub fn table(input: &DeriveInput, members: &[Member<'_>], container: &Serde) -> TokenStream {
    let rows: Vec<_> = members.iter().filter_map(|one| form(input, one)).collect();
    if rows.is_empty() || container.has(BYPASSES) {
        return TokenStream::new();
    }
    quote!(const FORMS: &'static [__::Form] = &[#(#rows),*];)
}

fn form(input: &DeriveInput, member: &Member<'_>) -> Option<TokenStream> {
    let field = member.field.filter(|_| member.role != "Skipped")?;
    let (serde, ty, number) = (Serde::read(&field.attrs), &field.ty, member.number);
    let (write, read) = (
        function(&serde, "serialize")?,
        function(&serde, "deserialize"),
    );
    let variant = member.variant.map(|variant| Serde::read(&variant.attrs));
    if variant.is_some_and(|variant| variant.has(BYPASSES) || variant.has(SKIPS))
        || serde.has(&["borrow"])
        || needs_bounds(input, &quote!(#ty #write #read))
    {
        return None;
    }
    let read = read.map_or_else(
        || quote!(__::Codec::read_member::<Self>(#number, __input, __target)),
        |read| quote!(__::Codec::store::<#ty>(#read(__input.deserializer()), __target)),
    );
    Some(quote! {
        __::Form(#number, [__::Level(
            __::None,
            __::Some(&const {
                struct __Form;
                __::Codec::with::<__Form>(
                    |__value, __output| #write(__::cast::<#ty>(__value), __output.serializer()),
                    |__input, __target| #read,
                )
            }),
            __::Shape::Leaf,
        )])
    })
}

/// Returns the function that serde calls to `serialize` or to `deserialize` a field.
fn function(serde: &Serde, direction: &str) -> Option<ExprPath> {
    let of_module = || Some(format!("{}::{direction}", serde.texts("with").pop()?));
    let named = serde.texts(&format!("{direction}_with")).pop();
    syn::parse_str(&named.or_else(of_module)?).ok()
}

/// Returns whether code may compile only with the bounds or lifetimes of serde's own implementations.
fn needs_bounds(input: &DeriveInput, code: &TokenStream) -> bool {
    let generics = &input.generics;
    code.to_string()
        .replace(' ', "")
        .replace("Cow<'", "")
        .contains('\'')
        || has_word(code, &|word| {
            (word == "Self" && !generics.params.is_empty())
                || generics.type_params().any(|one| one.ident == word)
                || generics.const_params().any(|one| one.ident == word)
        })
}
