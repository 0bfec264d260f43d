//! Lints of the derives: warnings for a missing serde derive, and for a view that its collection does not list.
//!
//! A derive cannot test whether a type implements a trait, but method resolution can (autoref specialization). Without
//! the trait, it selects a deprecated method, whose note is the warning.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::{DeriveInput, Path};

/// Warns if a collection that is stored by serde does not have its traits.
pub fn serde(input: &DeriveInput, core: &Path) -> Option<TokenStream> {
    let note = format!(
        "documents of `{}` are serialized: derive `Serialize` and `Deserialize` as well",
        input.ident
    );
    warning(input, core, &quote!(IsSerialized), &quote!(), &note)
}

/// Warns if a view is not among those that its collection lists.
pub fn listing(input: &DeriveInput, core: &Path) -> Option<TokenStream> {
    let note = format!(
        "the collection does not have this view: write `#[collection(views = [{}])]` there",
        input.ident
    );
    let lists = quote!(#core::internal::derive_support::lints::Lists);
    let only = quote!(where T: #core::schema::View<Collection: #lists>);
    warning(input, core, &quote!(IsListed), &only, &note)
}

/// `expected` is the trait to check for, and `only` restricts the types that get the warning.
fn warning(
    input: &DeriveInput,
    core: &Path,
    expected: &TokenStream,
    only: &TokenStream,
    note: &str,
) -> Option<TokenStream> {
    if !input.generics.params.is_empty() {
        return None; // It depends on the parameters.
    }
    let ident = &input.ident;
    // Honor the lint attributes of the type itself.
    let allowed = input
        .attrs
        .iter()
        .filter(|attribute| attribute.path().is_ident("allow"));
    let check = quote_spanned!(ident.span()=> check);
    Some(quote! {
        #(#allowed)*
        const _: () = {
            use #core::internal::derive_support::lints::{#expected as _, Fallback as _};

            trait __Lint {
                #[deprecated(note = #note)]
                fn check(&self) {}
            }
            impl<T> __Lint for &#core::internal::derive_support::Probe<T> #only {}

            #[allow(dead_code)]
            fn __derive_lints(probe: &&&#core::internal::derive_support::Probe<#ident>) {
                probe.#check();
            }
        };
    })
}
