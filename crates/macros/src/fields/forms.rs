//! The part of a reflection table that calls the functions of serde's `with` and `serialize_with`.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{DeriveInput, ExprPath};

use super::members::{Member, SKIPS};
use super::probes::has_word;
use super::serde::Serde;
use crate::manifest::Dependencies;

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

/// The names that are in every scope, besides those of dependencies.
const BUILT_IN: &str = "alloc bool char core f32 f64 i8 i16 i32 i64 i128 isize std str u8 u16 u32 \
                        u64 u128 usize";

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
fn function(serde: &Serde, direction: &str) -> Option<TokenStream> {
    let path = |key: &str| syn::parse_str::<ExprPath>(&serde.texts(key).pop()?).ok();
    if let Some(named) = path(&format!("{direction}_with")) {
        return Some(quote!(#named));
    }
    let (module, name) = (path("with")?, format_ident!("{direction}"));
    if !is_own_module(&module) {
        return Some(quote!(#module::#name));
    }
    // A type that derives one of serde's traits needs only that function. If the module has this one, it shadows ours.
    Some(quote!(({
        use #module::{self as __module};
        use __::missing::#name;
        {
            use __module::*;
            #name
        }
    })))
}

/// Returns whether a path names a module of the program that `use` can import. It cannot if the name is also that of a crate.
fn is_own_module(path: &ExprPath) -> bool {
    let names = path.path.segments.iter().map(|one| one.ident.to_string());
    let names = names.collect::<Vec<_>>();
    path.qself.is_none()
        && !names.iter().any(|name| name.contains(char::is_uppercase))
        && (names.last()).is_some_and(|last| !["crate", "self", "super"].contains(&&**last))
        && !BUILT_IN.split(' ').any(|name| name == names[0])
        && !Dependencies::current().has_crate(&names[0])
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
