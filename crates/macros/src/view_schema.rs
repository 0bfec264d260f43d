//! `#[derive(ViewSchema)]`: the index settings of a view, such as version and update policy.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Ident, Path, Result, Type, parse_quote};

use crate::arguments::{Flag, Number, Once, arguments};
use crate::core_path::core_path;
use crate::definitions::impl_header;
use crate::derive_lints;

arguments! {
    "view_schema":
    view: Once<Type>,
    mapped_key: Once<Type>,
    version: Once<Number>,
    policy: Once<Ident>,
    approximate: Flag,
    core: Once<Path>,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let arguments = Arguments::read(&input.attrs)?;
    let core = core_path(&arguments.core);
    let unlisted_warning =
        (arguments.view.get().is_none()).then(|| derive_lints::listing(input, &core));
    let view = arguments.view.get().cloned();
    let view = view.unwrap_or_else(|| parse_quote!(Self));
    let mapped_key = arguments.mapped_key.get().cloned();
    let mapped_key = mapped_key.unwrap_or_else(|| parse_quote!(<Self as #core::schema::View>::Key));
    let version = arguments.version.get().map(|version| {
        quote! {
            fn version(&self) -> ::core::primitive::u64 {
                #version
            }
        }
    });
    let policy = arguments.policy.get().map(|policy| {
        quote! {
            fn update_policy(&self) -> #core::schema::view::ViewUpdatePolicy {
                #core::schema::view::ViewUpdatePolicy::#policy
            }
        }
    });
    let approximate = arguments.approximate.is_set().then(|| {
        quote! {
            fn is_approximate(&self) -> ::core::primitive::bool {
                true
            }
        }
    });

    let header = impl_header(input, &quote!(#core::schema::ViewSchema));
    Ok(quote! {
        #header {
            type View = #view;
            type MappedKey<'doc> = #mapped_key;

            #version
            #policy
            #approximate
        }

        #unlisted_warning
    })
}

#[cfg(test)]
mod tests {
    use super::expand;
    use crate::testing::errors;

    #[test]
    fn versions_are_numbers_or_constants() {
        for version in ["-1", "\"1\""] {
            errors(
                expand,
                &format!("#[view_schema(version = {version})] struct A;"),
                &["expected an integer literal or a constant for `version`"],
            );
        }
    }
}
