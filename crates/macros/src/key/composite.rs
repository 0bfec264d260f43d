//! Code generation for composite keys: encoding, decoding and describing fields.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::ext::IdentExt;
use syn::{Fields, Member, Type};

use super::Derived;
use super::implementation::{decoded_type, encoded_type};

/// The treatment of null bytes in variable-length fields.
#[derive(Clone, Copy)]
pub enum NullHandling {
    Escape,
    Allow,
    Deny,
}

impl Derived<'_> {
    pub fn composite_error(&self) -> TokenStream {
        let core = self.core;
        quote!(#core::key::CompositeKeyError)
    }

    /// Statements that run `fields` with an `encoder` in scope, and evaluate to the bytes.
    pub fn encode_composite(&self, fields: &TokenStream) -> TokenStream {
        let core = self.core;
        let new = match self.null_handling {
            NullHandling::Escape => quote! {
                <#core::key::CompositeKeyEncoder<#core::key::EscapeNullBytes>
                    as ::core::default::Default>::default()
            },
            NullHandling::Allow => quote!(#core::key::CompositeKeyEncoder::allowing_null_bytes()),
            NullHandling::Deny => quote!(#core::key::CompositeKeyEncoder::denying_null_bytes()),
        };
        quote! {
            let mut encoder = #new;
            #fields
            ::core::result::Result::Ok(::std::borrow::Cow::Owned(encoder.finish()))
        }
    }

    /// A statement for [`encode_composite`](Self::encode_composite); `field` is a reference.
    pub fn encode_field(&self, ty: &Type, field: &impl ToTokens) -> TokenStream {
        let ty = encoded_type(ty, &self.input.generics);
        quote!(encoder.encode::<#ty, #ty>(#field)?;)
    }

    /// Statements that evaluate `key` with a `decoder` in scope, and reject trailing bytes.
    pub fn decode_composite(&self, key: &TokenStream) -> TokenStream {
        let core = self.core;
        let new = match self.null_handling {
            NullHandling::Escape => quote!(default_for),
            NullHandling::Allow => quote!(allowing_null_bytes),
            NullHandling::Deny => quote!(denying_null_bytes),
        };
        quote! {
            let mut decoder = #core::key::CompositeKeyDecoder::#new(bytes);
            let key = #key;
            decoder.finish()?;
            ::core::result::Result::Ok(key)
        }
    }

    /// An expression for [`decode_composite`](Self::decode_composite).
    pub fn decode_field(&self, ty: &Type) -> TokenStream {
        let ty = decoded_type(ty, &self.input.generics);
        quote!(decoder.decode::<#ty>()?)
    }

    /// Returns the braced initializers that decode `fields` in order.
    pub fn decode_fields(&self, fields: &Fields) -> TokenStream {
        let members = fields.members();
        let values = fields.iter().map(|field| self.decode_field(&field.ty));
        quote!({ #(#members: #values),* })
    }

    /// A statement that reports a field's type to the `visitor`.
    pub fn describe_field(&self, ty: &Type) -> TokenStream {
        let core = self.core;
        quote!(<#ty as #core::key::KeyEncoding<#ty>>::describe(visitor);)
    }

    /// An expression for the layouts of fields.
    pub fn fields_layout(&self, fields: &Fields) -> TokenStream {
        let core = self.core;
        let fields = fields.members().zip(fields).map(|(member, field)| {
            let ty = &field.ty;
            let name = match member {
                Member::Named(name) => name.unraw().to_string(),
                Member::Unnamed(place) => place.index.to_string(),
            };
            quote!(#core::key::KeyField::new::<#ty>(#name))
        });
        quote!(::std::vec![#(#fields),*])
    }

    /// A statement that reports a unit field to the `visitor`.
    pub fn describe_unit(&self) -> TokenStream {
        let core = self.core;
        quote!(#core::key::KeyVisitor::visit_type(visitor, #core::key::KeyKind::Unit);)
    }
}
