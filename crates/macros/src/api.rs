//! `#[derive(Api)]`: it declares a type as an application-defined RPC, with a name, a response type and an error type.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Expr, Path, Result, Type, parse_quote};

use crate::arguments::{Once, Text, arguments};
use crate::core_path::core_path;
use crate::definitions::{impl_header, qualified_name};

arguments! {
    "api":
    name: Once<Text>,
    authority: Once<Expr>,
    response: Once<Type>,
    error: Once<Type>,
    core: Once<Path>,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let arguments = Arguments::read(&input.attrs)?;
    let core = core_path(&arguments.core);
    let name = arguments.name.required("name", "api(name = \"my-api\")")?;
    let name_type = parse_quote!(#core::api::ApiName);
    let name = qualified_name(&core, &name_type, arguments.authority.get(), name);
    let given = |argument: &Once<Type>, default: Type| argument.get().cloned().unwrap_or(default);
    let response = given(&arguments.response, parse_quote!(()));
    let error = given(&arguments.error, parse_quote!(#core::api::Infallible));

    let schemas = cfg!(feature = "schemars").then(|| {
        quote! {
            fn json_schemas() -> [::core::option::Option<#core::internal::catalog::Describe>; 3] {
                #[allow(unused_imports)]
                use #core::internal::derive_support::json_schema::{OfType as _, Unknown as _};
                [
                    (&#core::internal::derive_support::Probe::<Self>::new()).schema(),
                    (&#core::internal::derive_support::Probe::<#response>::new()).schema(),
                    (&#core::internal::derive_support::Probe::<#error>::new()).schema(),
                ]
            }
        }
    });
    let header = impl_header(input, &quote!(#core::api::Api));
    Ok(quote! {
        #header {
            type Response = #response;
            type Error = #error;

            fn name() -> #core::api::ApiName {
                #name
            }

            #schemas
        }
    })
}

#[cfg(test)]
mod tests {
    use super::expand;
    use crate::testing::errors;

    #[test]
    fn an_api_needs_a_name() {
        let help = "the argument `name` is missing\nhelp: #[api(name = \"my-api\")]";
        errors(expand, "#[api(response = A)] struct S;", &[help]);
    }
}
