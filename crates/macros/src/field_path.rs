//! The fields that an index names, such as `address.city`, and the code that reads them.
//!
//! A derive does not see the types of nested fields. So `#[derive(Fields)]` implements `NestedField` for each field, and an
//! index projects through these implementations.

use std::fmt::{self, Display};

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::{Parse, ParseStream};
use syn::{DeriveInput, Ident, Path, Result, Token, Type, Visibility};

use crate::syntax::{fields, hash, option_content};

/// A field of the collection, and the fields below it.
pub struct FieldPath {
    pub first: Ident,
    pub nested: Vec<Ident>,
}

/// The code that reads a field from `contents`.
pub struct Access {
    /// The type of the field, which is an `Option` below an optional parent.
    pub ty: TokenStream,
    /// A copy of the field.
    pub value: TokenStream,
    /// If it may be optional: the type without its `Option`, and a copy as an `Option` of that.
    pub optional: Option<(TokenStream, TokenStream)>,
    /// The `Presence` of a nested field.
    pub presence: Option<TokenStream>,
}

impl Parse for FieldPath {
    fn parse(input: ParseStream) -> Result<Self> {
        let (first, mut nested) = (input.call(Ident::parse_any)?, Vec::new());
        while input.parse::<Option<Token![.]>>()?.is_some() {
            nested.push(input.call(Ident::parse_any)?);
        }
        Ok(Self { first, nested })
    }
}

impl Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.first)?;
        self.nested.iter().try_for_each(|name| write!(f, ".{name}"))
    }
}

impl FieldPath {
    pub fn names(&self) -> Vec<String> {
        let all = [&self.first].into_iter().chain(&self.nested);
        all.map(|name| name.unraw().to_string()).collect()
    }

    /// Returns the code that reads the field. `ty` is the type of the first one.
    pub fn access(&self, ty: &Type, core: &Path) -> Access {
        let (first, support) = (&self.first, quote!(#core::internal::derive_support::index));
        if self.nested.is_empty() {
            let value = quote!(::core::clone::Clone::clone(&contents.#first));
            let optional = option_content(ty).map(|inner| (quote!(#inner), value.clone()));
            return Access {
                ty: quote!(#ty),
                value,
                optional,
                presence: None,
            };
        }
        let [mut inner, mut presence, mut found] = unwrapped(
            ty,
            &quote!(contents.#first),
            quote!(#support::Required),
            core,
        );
        for name in &self.nested {
            let (number, span) = (name_hash(name), name.span());
            let field = quote_spanned!(span=> <#inner as #support::NestedField<#number>>);
            inner = quote_spanned!(span=> #field::Value);
            presence = quote_spanned!(span=> #field::Presence<#presence>);
            found = quote_spanned!(span=> ::core::option::Option::and_then(#found, #field::get));
        }
        let (presence, found) = (
            quote!(<#presence as #support::Presence>),
            quote!(#found.cloned()),
        );
        Access {
            ty: quote!(#presence::Of<#inner>),
            value: quote!(#presence::wrap(#found)),
            optional: Some((inner, found)),
            presence: Some(presence),
        }
    }
}

/// Implements `NestedField` for the fields that are as visible as their struct. The types of others may be private.
pub fn nested_fields(input: &DeriveInput, core: &Path) -> TokenStream {
    let (ident, support) = (&input.ident, quote!(#core::internal::derive_support::index));
    let (generics, type_generics, bounds) = input.generics.split_for_impl();
    let is_visible = |field: &Visibility| match (&input.vis, field) {
        (Visibility::Inherited, _) | (_, Visibility::Public(_)) => true,
        (outer, field) => quote!(#outer).to_string() == quote!(#field).to_string(),
    };
    let implementations = fields(input).into_iter().filter_map(|field| {
        let name = field.ident.as_ref().filter(|_| is_visible(&field.vis))?;
        let number = name_hash(name);
        let [inner, presence, found] =
            unwrapped(&field.ty, &quote!(self.#name), quote!(__Parent), core);
        Some(quote! {
            #[automatically_derived]
            #[diagnostic::do_not_recommend]
            #[allow(deprecated)]
            impl #generics #support::NestedField<#number> for #ident #type_generics #bounds {
                type Value = #inner;
                type Presence<__Parent: #support::Presence> = #presence;

                #[inline]
                fn get(&self) -> ::core::option::Option<&#inner> {
                    #found
                }
            }
        })
    });
    implementations.collect()
}

/// Returns the type of a field without its `Option`, its `Presence`, and an optional reference to its value.
fn unwrapped(ty: &Type, field: &TokenStream, parent: TokenStream, core: &Path) -> [TokenStream; 3] {
    match option_content(ty) {
        Some(inner) => [
            quote!(#inner),
            quote!(#core::internal::derive_support::index::Optional),
            quote!(#field.as_ref()),
        ],
        None => [
            quote!(#ty),
            parent,
            quote!(::core::option::Option::Some(&#field)),
        ],
    }
}

fn name_hash(name: &Ident) -> u64 {
    hash(&name.unraw().to_string())
}
