//! `#[derive(Schema)]`: it declares a database schema from a name and a list of collections.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Expr, Path, Result, Type, parse_quote};

use crate::arguments::{Once, Text, arguments};
use crate::core_path::core_path;
use crate::definitions::{impl_header, qualified_name, schema_parameter};

arguments! {
    "schema":
    name: Once<Text>,
    authority: Once<Expr>,
    collections: Vec<Type>,
    include: Vec<Type>,
    steps: Once<Path>,
    core: Once<Path>,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let arguments = Arguments::read(&input.attrs)?;
    let core = core_path(&arguments.core);
    let name = arguments
        .name
        .required("name", "schema(name = \"my-schema\")")?;
    let name_type = parse_quote!(#core::schema::SchemaName);
    let name = qualified_name(&core, &name_type, arguments.authority.get(), name);
    let steps = arguments.steps.get();
    let is_empty = arguments.collections.is_empty() && arguments.include.is_empty();
    let schema = schema_parameter(is_empty && steps.is_none());
    let steps = steps.map(|steps| quote!(#core::transaction::Steps::define(schema, #steps);));
    let collections = arguments.collections.iter();
    let included = arguments.include.iter();

    let header = impl_header(input, &quote!(#core::schema::Schema));
    Ok(quote! {
        #header {
            fn schema_name() -> #core::schema::SchemaName {
                #name
            }

            fn define_collections(
                #schema: &mut #core::schema::Schematic,
            ) -> ::core::result::Result<(), #core::Error> {
                #(#core::schema::Schematic::define_collection::<#collections>(schema)?;)*
                #(<#included as #core::schema::Schema>::define_collections(schema)?;)*
                #steps
                ::core::result::Result::Ok(())
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::expand;
    use crate::testing::errors;

    #[test]
    fn a_schema_needs_a_name() {
        for input in [
            "struct S;",
            "#[schema] struct S;",
            "#[schema(collections = [A])] struct S;",
        ] {
            errors(
                expand,
                input,
                &["the argument `name` is missing\nhelp: #[schema(name = \"my-schema\")]"],
            );
        }
    }
}
