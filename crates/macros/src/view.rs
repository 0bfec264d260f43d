//! `#[derive(View)]`: it declares a map/reduce index with its collection, name, key type and value type.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::ext::IdentExt;
use syn::{DeriveInput, LitStr, Path, Result, Type, TypePath, parse_quote};

use crate::arguments::{Flag, Once, Text, arguments, both};
use crate::core_path::core_path;

arguments! {
    "view":
    collection: Once<Type>,
    key: Once<Type>,
    name: Once<Text>,
    value: Once<Type>,
    core: Once<Path>,
    serialization: Once<TypePath>,
    reduce: Flag,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let arguments = Arguments::read(&input.attrs)?;
    let core = core_path(&arguments.core);
    let example = "view(collection = MyCollection, key = String)";
    let (collection, key) = both(
        arguments.collection.required("collection", example),
        arguments.key.required("key", example),
    )?;
    let value = arguments.value.get().cloned();
    let value = value.unwrap_or_else(|| parse_quote!(()));
    let name = arguments.name.get().map_or_else(
        || LitStr::new(&input.ident.unraw().to_string(), input.ident.span()).to_token_stream(),
        ToTokens::to_token_stream,
    );
    let serialization = serialization(input, &core, arguments.serialization.get());
    let reduce_values = arguments.reduce.is_set().then(|| reduce_values(&core));
    let ident = &input.ident;
    let (generics, type_generics, bounds) = input.generics.split_for_impl();
    Ok(quote! {
        #[automatically_derived]
        impl #generics #core::schema::View for #ident #type_generics #bounds {
            type Collection = #collection;
            type Key = #key;
            type Value = #value;

            fn name(&self) -> #core::schema::Name {
                #core::schema::Name::new(#name)
            }

            #reduce_values
        }

        #serialization
    })
}

/// Implements `reduce_values` for values that are a `Reduction`.
pub fn reduce_values(core: &Path) -> TokenStream {
    quote! {
        fn reduce_values<'a>(
            values: impl ::core::iter::Iterator<Item = &'a Self::Value>,
        ) -> ::core::result::Result<Self::Value, #core::Error> {
            ::core::result::Result::Ok(#core::schema::reductions::Reduction::reduce(values))
        }

        fn value_shape() -> #core::schema::reductions::Shape {
            <Self::Value as #core::schema::reductions::Reduction>::shape()
        }
    }
}

fn serialization(
    input: &DeriveInput,
    core: &Path,
    format: Option<&TypePath>,
) -> Option<TokenStream> {
    let ident = &input.ident;
    let (generics, type_generics, bounds) = input.generics.split_for_impl();
    match format {
        None => Some(quote! {
            #[automatically_derived]
            impl #generics #core::schema::DefaultViewSerialization for #ident #type_generics
            #bounds
            {}
        }),
        Some(word) if word.path.is_ident("None") => None,
        Some(format) => Some(quote! {
            #[automatically_derived]
            impl #generics #core::schema::SerializedView for #ident #type_generics #bounds {
                type Format = #format;

                fn format() -> #format {
                    <#format as ::core::default::Default>::default()
                }
            }
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::expand;
    use crate::testing::errors;

    #[test]
    fn a_view_needs_a_collection_and_a_key() {
        errors(
            expand,
            "struct A;",
            &[
                "the argument `collection` is missing\nhelp: #[view(collection = MyCollection, \
                 key = String)]",
                "the argument `key` is missing\nhelp: #[view(collection = MyCollection, key = \
                 String)]",
            ],
        );
    }
}
