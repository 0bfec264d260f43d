//! Code generation for `#[expires]`, which marks the field with a document's expiry time.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::ext::IdentExt;
use syn::{DeriveInput, Error, Expr, ExprPath, Path, Result};

use super::marked_field::MarkedField;
use crate::arguments::{Once, arguments};
use crate::fields::serde::{Serde, renamed};

arguments! {
    "expires":
    after: Once<Expr>,
}

/// Returns the statements for `define_views`.
pub fn expand(input: &DeriveInput, core: &Path) -> Vec<TokenStream> {
    let marked = MarkedField::all(input, "expires").into_iter().enumerate();
    let statements = marked.map(|(count, marked)| match marked? {
        marked if count == 0 => define(input, &marked, core),
        marked => Err(Error::new_spanned(
            marked.mark,
            "only one field may have `#[expires]`",
        )),
    });
    statements
        .map(|statement| statement.unwrap_or_else(Error::into_compile_error))
        .collect()
}

/// Returns the call that checks the time in `converted`, a document of a former version, if a field has one.
pub fn check_converted(input: &DeriveInput, core: &Path) -> Option<TokenStream> {
    let marked = MarkedField::all(input, "expires")
        .into_iter()
        .next()?
        .ok()?;
    let (name, ty) = (marked.name, &marked.field.ty);
    let field = name.unraw().to_string();
    Some(quote! {
        #core::internal::catalog::versions::check_expiry(
            #field,
            <#ty as #core::schema::ExpiryTime>::unix_nanos(&converted.#name)
                .filter(|_| !<#ty as #core::schema::ExpiryTime>::IS_OPTIONAL),
        )
    })
}

fn define(input: &DeriveInput, marked: &MarkedField<'_>, core: &Path) -> Result<TokenStream> {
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
    let (default, field) = (
        define_default(input, marked, core),
        name.unraw().to_string(),
    );
    Ok(quote! {
        #core::schema::Schematic::define_expiry(
            schema,
            <Self as #core::schema::Collection>::collection_name(),
            #field,
            #version ^ <#ty as #core::schema::ExpiryTime>::INDEX_VERSION,
            #after,
            <#ty as #core::schema::ExpiryTime>::KEY_AT,
            |bytes| ::core::result::Result::Ok(
                <#ty as #core::schema::ExpiryTime>::time_and_leap(&#contents.#name)
            ),
        )?;
        #default
    })
}

/// Returns the statement that declares serde's default of the field, if it has one.
fn define_default(
    input: &DeriveInput,
    marked: &MarkedField<'_>,
    core: &Path,
) -> Option<TokenStream> {
    let (name, ty) = (marked.name, &marked.field.ty);
    let (field, container) = (Serde::read(&marked.field.attrs), Serde::read(&input.attrs));
    let call = |serde: &Serde, of: TokenStream| match serde.text("default", "default") {
        Some(path) => syn::parse_str::<ExprPath>(&path)
            .ok()
            .map(|path| quote!(#path())),
        None if serde.has(&["default"]) => {
            Some(quote!(<#of as ::core::default::Default>::default()))
        }
        None => None,
    };
    let default = call(&field, quote!(#ty))
        .or_else(|| call(&container, quote!(Self)).map(|whole| quote!(#whole.#name)))?;
    let stored = field.text("rename", "deserialize").unwrap_or_else(|| {
        let rule = container.text("rename_all", "deserialize");
        renamed(&name.unraw().to_string(), rule.as_deref(), false)
    });
    Some(quote! {
        #core::schema::Schematic::define_expiry_default(
            schema,
            &<Self as #core::schema::Collection>::collection_name(),
            #stored,
            || <#ty as #core::schema::ExpiryTime>::unix_nanos(&#default),
        );
    })
}
