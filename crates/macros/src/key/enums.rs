//! Code generation for `#[derive(Key)]` on enums: an order-preserving encoding of the discriminant, followed by the
//! variant's fields.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::ext::IdentExt;
use syn::punctuated::Punctuated;
use syn::{Attribute, DataEnum, Ident, Meta, Result, Token, Type, Variant, parse_quote};

use super::Derived;
use super::implementation::Implementation;

const INTEGERS: [&str; 12] = [
    "u8", "u16", "u32", "u64", "u128", "usize", "i8", "i16", "i32", "i64", "i128", "isize",
];

/// The integer in `#[repr(..)]`, or `isize`.
pub fn integer_repr(attributes: &[Attribute]) -> Result<Type> {
    let mut found = format_ident!("isize");
    for attribute in attributes {
        if !attribute.path().is_ident("repr") {
            continue;
        }
        let words = attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)?;
        for word in &words {
            if let Some(word) = word.path().get_ident()
                && INTEGERS.iter().any(|integer| word == integer)
            {
                found = word.clone();
            }
        }
    }
    Ok(parse_quote!(::core::primitive::#found))
}

pub fn expand(key: &Derived, data: &DataEnum, repr: &Type) -> TokenStream {
    let discriminants = discriminants(data, repr);
    let is_field_less = data
        .variants
        .iter()
        .all(|variant| variant.fields.is_empty());
    let implementation = if is_field_less {
        plain(key, data, repr)
    } else {
        composite(key, data, repr)
    };
    let implementation = implementation.expand(key);
    quote! {
        const _: () = {
            #discriminants
            #implementation
        };
    }
}

fn discriminant(position: usize) -> Ident {
    format_ident!("__DISCRIMINANT_{position}")
}

/// Each discriminant: the explicit value, or the previous one plus one.
fn discriminants(data: &DataEnum, repr: &Type) -> TokenStream {
    let constants = data.variants.iter().enumerate().map(|(position, variant)| {
        let name = discriminant(position);
        let value = match (&variant.discriminant, position.checked_sub(1)) {
            (Some((_, value)), _) => quote!(#value),
            (None, Some(previous)) => {
                let previous = discriminant(previous);
                quote!(#previous + 1)
            }
            (None, None) => quote!(0),
        };
        quote!(const #name: #repr = #value;)
    });
    quote!(#(#constants)*)
}

fn plain(key: &Derived, data: &DataEnum, repr: &Type) -> Implementation {
    let core = key.core;
    let error = key.composite_error();
    let encoding = quote!(<#repr as #core::key::KeyEncoding<#repr>>);
    let name = &key.input.ident;
    let variants = data.variants.iter().enumerate();
    let encoded = variants.clone().map(|(position, Variant { ident, .. })| {
        let discriminant = discriminant(position);
        quote!(#name::#ident { .. } => &#discriminant,)
    });
    let decoded = variants.map(|(position, Variant { ident, .. })| {
        let discriminant = discriminant(position);
        quote!(#discriminant => ::core::result::Result::Ok(#name::#ident {}),)
    });
    let unknown = unknown_discriminant(key);
    let can_own_bytes = key.can_own_bytes;
    Implementation {
        error: error.clone(),
        length: quote!(#encoding::LENGTH),
        describe: key.describe_field(repr),
        layout: layout(key, data, repr),
        encode: if data.variants.is_empty() {
            quote!(match *self {})
        } else {
            quote! {
                let discriminant: &'static #repr = match *self { #(#encoded)* };
                #encoding::as_ord_bytes(discriminant).map_err(#error::new)
            }
        },
        can_own_bytes: quote!(#can_own_bytes),
        decode: quote! {
            let discriminant =
                <#repr as #core::key::Key<'_>>::from_ord_bytes(bytes).map_err(#error::new)?;
            match discriminant {
                #(#decoded)*
                _ => #unknown,
            }
        },
    }
}

fn composite(key: &Derived, data: &DataEnum, repr: &Type) -> Implementation {
    let core = key.core;
    let variants = data.variants.iter().enumerate();
    let encoded = variants.clone().map(|(position, variant)| {
        let discriminant = discriminant(position);
        encode_variant(
            key,
            variant,
            &key.encode_field(repr, &quote!(&#discriminant)),
        )
    });
    let decoded = variants.map(|(position, variant)| {
        let discriminant = discriminant(position);
        let (name, ident) = (&key.input.ident, &variant.ident);
        let fields = key.decode_fields(&variant.fields);
        quote!(#discriminant => #name::#ident #fields,)
    });
    let discriminant = key.decode_field(repr);
    let unknown = unknown_discriminant(key);
    // The visits must match the announced count: one per field, and one per variant without fields.
    let descriptions: Vec<_> = data
        .variants
        .iter()
        .flat_map(|variant| describe_variant(key, variant))
        .collect();
    let count = descriptions.len();
    let can_own_bytes = key.can_own_bytes;
    Implementation {
        error: key.composite_error(),
        length: quote!(::core::option::Option::None),
        describe: quote! {
            #core::key::KeyVisitor::visit_composite(
                visitor,
                #core::key::CompositeKind::Tuple,
                #count
            );
            #(#descriptions)*
        },
        layout: layout(key, data, repr),
        encode: key.encode_composite(&quote!(match self { #(#encoded)* })),
        can_own_bytes: quote!(#can_own_bytes),
        decode: key.decode_composite(&quote! {
            match #discriminant {
                #(#decoded)*
                _ => return #unknown,
            }
        }),
    }
}

fn layout(key: &Derived, data: &DataEnum, repr: &Type) -> TokenStream {
    let core = key.core;
    let variants = data.variants.iter().enumerate().map(|(position, variant)| {
        let name = variant.ident.unraw().to_string();
        let discriminant = discriminant(position);
        let fields = key.fields_layout(&variant.fields);
        quote!(#core::key::KeyVariant::new::<#repr>(#name, &#discriminant, #fields))
    });
    quote! {
        #core::key::KeyLayout::Enum {
            length: <#repr as #core::key::KeyEncoding<#repr>>::LENGTH,
            variants: ::std::vec![#(#variants),*],
        }
    }
}

fn encode_variant(key: &Derived, variant: &Variant, discriminant: &TokenStream) -> TokenStream {
    let (name, ident) = (&key.input.ident, &variant.ident);
    let members = variant.fields.members();
    let bindings = members
        .clone()
        .map(|member| format_ident!("field_{}", member));
    let fields = bindings.clone().zip(&variant.fields);
    let fields = fields.map(|(binding, field)| key.encode_field(&field.ty, &binding));
    quote! {
        #name::#ident { #(#members: #bindings),* } => {
            #discriminant
            #(#fields)*
        }
    }
}

fn describe_variant(key: &Derived, variant: &Variant) -> Vec<TokenStream> {
    if variant.fields.is_empty() {
        return vec![key.describe_unit()];
    }
    let fields = variant.fields.iter();
    fields.map(|field| key.describe_field(&field.ty)).collect()
}

fn unknown_discriminant(key: &Derived) -> TokenStream {
    let (core, error) = (key.core, key.composite_error());
    quote! {
        ::core::result::Result::Err(<#error as ::core::convert::From<_>>::from(
            ::std::io::Error::new(
                ::std::io::ErrorKind::InvalidData,
                #core::key::UnknownEnumVariant,
            )
        ))
    }
}
