//! Code generation for `#[derive(Key)]` on structs: an order-preserving encoding of the fields, in declaration order.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Field, Fields, LitStr, Member};

use super::Derived;
use super::implementation::{Implementation, decoded_type};

pub fn expand(key: &Derived, fields: &Fields, name: Option<&LitStr>) -> TokenStream {
    let members: Vec<(Member, &Field)> = fields.members().zip(fields).collect();
    let implementation = match &members[..] {
        [] => unit(key),
        [(member, field)] => transparent(key, member, field),
        _ => composite(key, fields, name),
    };
    implementation.expand(key)
}

fn unit(key: &Derived) -> Implementation {
    let core = key.core;
    Implementation {
        error: quote!(::core::convert::Infallible),
        length: quote!(::core::option::Option::Some(0)),
        describe: key.describe_unit(),
        layout: quote!(#core::key::KeyLayout::Basic(#core::key::KeyKind::Unit)),
        encode: quote!(::core::result::Result::Ok(
            ::std::borrow::Cow::Borrowed(&[])
        )),
        can_own_bytes: quote!(false),
        decode: quote! {
            let _ = bytes;
            ::core::result::Result::Ok(Self {})
        },
    }
}

/// A struct with one field is encoded as that field.
fn transparent(key: &Derived, member: &Member, field: &Field) -> Implementation {
    let (core, ty) = (key.core, &field.ty);
    let decoded = decoded_type(ty, &key.input.generics);
    let encoding = quote!(<#ty as #core::key::KeyEncoding<#ty>>);
    let decoding = quote!(<#decoded as #core::key::Key<'__key>>);
    Implementation {
        error: quote!(#encoding::Error),
        length: quote!(#encoding::LENGTH),
        describe: key.describe_field(ty),
        layout: quote!(#encoding::layout()),
        encode: quote!(#encoding::as_ord_bytes(&self.#member)),
        can_own_bytes: quote!(#decoding::CAN_OWN_BYTES),
        decode: quote!(#decoding::from_ord_bytes(bytes).map(|field| Self { #member: field })),
    }
}

fn composite(key: &Derived, fields: &Fields, name: Option<&LitStr>) -> Implementation {
    let core = key.core;
    let name = name.map_or_else(
        || quote!(::core::any::type_name::<Self>()),
        |name| quote!(#name),
    );
    let count = fields.len();
    let descriptions = fields.iter().map(|field| key.describe_field(&field.ty));
    let members = fields.members().zip(fields);
    let encoded =
        members.map(|(member, field)| key.encode_field(&field.ty, &quote!(&self.#member)));
    let (decoded, layout) = (key.decode_fields(fields), key.fields_layout(fields));
    let can_own_bytes = key.can_own_bytes;
    Implementation {
        error: key.composite_error(),
        length: quote!(::core::option::Option::None),
        describe: quote! {
            #core::key::KeyVisitor::visit_composite(
                visitor,
                #core::key::CompositeKind::Struct(::std::borrow::Cow::Borrowed(#name)),
                #count,
            );
            #(#descriptions)*
        },
        layout: quote!(#core::key::KeyLayout::Composite(#layout)),
        encode: key.encode_composite(&quote!(#(#encoded)*)),
        can_own_bytes: quote!(#can_own_bytes),
        decode: key.decode_composite(&quote!(Self #decoded)),
    }
}
