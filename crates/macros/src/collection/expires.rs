//! Code generation for `#[expires]`, which marks the field with a document's expiry time.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{DeriveInput, Error, Expr, Path, Result};

use super::marked_field::MarkedField;
use crate::arguments::{Once, arguments};

arguments! {
    "expires":
    after: Once<Expr>,
}

/// Returns the statements for `define_views`.
pub fn expand(input: &DeriveInput, core: &Path) -> Vec<TokenStream> {
    let marked = MarkedField::all(input, "expires").into_iter().enumerate();
    let statements = marked.map(|(count, marked)| match marked? {
        marked if count == 0 => define(&marked, core),
        marked => Err(Error::new_spanned(
            marked.mark,
            "only one field may have `#[expires]`",
        )),
    });
    statements
        .map(|statement| statement.unwrap_or_else(Error::into_compile_error))
        .collect()
}

fn define(marked: &MarkedField<'_>, core: &Path) -> Result<TokenStream> {
    let arguments = Arguments::read(&marked.field.attrs)?;
    let after = arguments.after.get().map_or_else(
        || quote!(::core::time::Duration::ZERO),
        ToTokens::to_token_stream,
    );
    let (name, ty, version, contents) = (
        marked.name,
        &marked.field.ty,
        marked.version(),
        marked.decode(core),
    );
    Ok(quote! {
        #core::schema::Schematic::define_expiry(
            schema,
            <Self as #core::schema::Collection>::collection_name(),
            #version ^ <#ty as #core::schema::ExpiryTime>::INDEX_VERSION,
            #after,
            |bytes| ::core::result::Result::Ok(
                <#ty as #core::schema::ExpiryTime>::unix_nanos(&#contents.#name)
            ),
        )?;
    })
}
