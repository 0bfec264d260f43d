//! Code generation for the entries of an `#[index(..)]`: the types of their keys and values, and the map function.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::Path;

use super::arguments::{Key, Value};
use super::{Index, tuple};
use crate::field_path::{Access, FieldPath};

impl Index<'_> {
    /// The type of the keys.
    pub(super) fn key_type(&self, core: &Path) -> TokenStream {
        tuple(self.arguments.keys.iter().map(|key| {
            let mut ty = self.access(&key.field, core).ty;
            if key.is_each {
                ty = quote!(<#ty as ::core::iter::IntoIterator>::Item);
            }
            if key.is_lower {
                ty = quote_spanned! {key.field.first.span()=>
                    <#ty as #core::internal::derive_support::index::Lower>::Key
                };
            }
            if key.is_descending {
                ty = quote!(::core::cmp::Reverse<#ty>);
            }
            ty
        }))
    }

    /// The type of the values, and the value of one document.
    pub(super) fn value(&self, core: &Path) -> (TokenStream, TokenStream) {
        let count = quote!(#core::schema::reductions::Count);
        let count = (count.clone(), quote!(#count::ONE));
        let Some(values) = &self.arguments.values else {
            return count;
        };
        let reductions = values
            .iter()
            .map(|value| self.reduction(value, core).unwrap_or_else(|| count.clone()));
        let (types, values): (Vec<_>, Vec<_>) = reductions.unzip();
        (tuple(types), tuple(values))
    }

    /// The type and the value of the reduction of a field.
    fn reduction(&self, value: &Value, core: &Path) -> Option<(TokenStream, TokenStream)> {
        let name = value.type_name();
        let Access {
            ty,
            value,
            optional,
            ..
        } = self.access(value.field.as_ref()?, core);
        // `None` counts neither as a number nor as an extreme.
        let optional = optional.filter(|_| ["Min", "Max", "Average"].iter().any(|one| name == one));
        let of = optional.as_ref().map_or(&ty, |(inner, _)| inner);
        let of = (name != "Average").then(|| quote!(<#of>));
        let ty = quote!(#core::schema::reductions::#name #of);
        let value = optional.map_or(quote!(<#ty>::of(#value)), |(_, value)| {
            quote!(
                ::core::option::Option::map_or_else(
                    #value,
                    ::core::default::Default::default,
                    <#ty>::of,
                )
            )
        });
        Some((ty, value))
    }

    /// The body of the map function, with `header` and `contents` in scope.
    pub(super) fn emissions(&self, core: &Path, value: &TokenStream) -> TokenStream {
        let keys = &self.arguments.keys;
        let locals: Vec<_> = (0..keys.len())
            .map(|i| format_ident!("field_{i}"))
            .collect();
        let fields = (0..keys.len()).map(|position| self.take(position, core));
        let emit = quote!(#core::document::Emit::emit_key_and_value);
        let take = quote! {
            let value = #value;
            #(let #locals = #fields;)*
        };
        let each = keys.iter().position(|key| key.is_each);
        let key = tuple(keys.iter().zip(&locals).map(|(key, local)| {
            let field = match each {
                None => quote!(#local),
                Some(_) if key.is_each => quote!(element),
                Some(_) => quote!(::core::clone::Clone::clone(&#local)),
            };
            modified(key, field, core)
        }));
        let Some(elements) = each.map(|each| &locals[each]) else {
            return quote!(#take #emit(&header, #key, value));
        };
        quote! {
            #take
            ::core::iter::Iterator::collect(::core::iter::Iterator::map(
                ::core::iter::IntoIterator::into_iter(#elements),
                |element| #emit(&header, #key, ::core::clone::Clone::clone(&value)),
            ))
        }
    }

    /// The field at a position of the key. Its last use moves it.
    fn take(&self, position: usize, core: &Path) -> TokenStream {
        let (key, later) = (
            &self.arguments.keys[position],
            &self.arguments.keys[position + 1..],
        );
        let (
            Access {
                value, presence, ..
            },
            first,
        ) = (self.access(&key.field, core), &key.field.first);
        match presence {
            None if later.iter().all(|other| other.field.first != *first) => {
                quote!(contents.#first)
            }
            Some(presence) if self.arguments.is_always_unique() && !key.is_each => {
                let message = key.optional_and_unique();
                quote_spanned!(first.span()=> {
                    const _: () = ::core::assert!(!#presence::IS_OPTIONAL, #message);
                    #value
                })
            }
            _ => value,
        }
    }

    fn access(&self, path: &FieldPath, core: &Path) -> Access {
        path.access(&self.field(&path.first).ty, core)
    }
}

/// Applies `lower` and `desc` to a value.
fn modified(key: &Key, mut value: TokenStream, core: &Path) -> TokenStream {
    if key.is_lower {
        value = quote!(#core::internal::derive_support::index::Lower::lower(&#value));
    }
    if key.is_descending {
        value = quote!(::core::cmp::Reverse(#value));
    }
    value
}
