//! Code generation helpers that the derive macros share: qualified names, `impl` headers and the schema parameter.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Expr, Path, Type};

use crate::arguments::Text;

/// The value of `name_type` called `name`: private unless there is an authority.
pub fn qualified_name(
    core: &Path,
    name_type: &Type,
    authority: Option<&Expr>,
    name: &Text,
) -> TokenStream {
    let value = if let Some(authority) = authority {
        quote!(new(#authority, #name))
    } else {
        quote!(private(#name))
    };
    quote!(<#name_type as #core::schema::Qualified>::#value)
}

/// Returns the header of an implementation of `implemented` for the type of `input`.
pub fn impl_header(input: &DeriveInput, implemented: &TokenStream) -> TokenStream {
    let ident = &input.ident;
    let (generics, arguments, bounds) = input.generics.split_for_impl();
    quote!(#[automatically_derived] impl #generics #implemented for #ident #arguments #bounds)
}

/// The name of the `&mut Schematic` that is defined, or `_` where there is nothing to define.
pub fn schema_parameter(is_unused: bool) -> TokenStream {
    if is_unused { quote!(_) } else { quote!(schema) }
}
