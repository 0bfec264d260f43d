//! `#[derive(FileConfig)]`: the settings of a large object store in `bonsaidb-files`: metadata type, block size and
//! collection names.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{DeriveInput, Error, Expr, Path, Result, Type, parse_quote};

use crate::arguments::{Number, Once, Text, arguments};
use crate::core_path::{core_path, files_path};
use crate::definitions::{impl_header, qualified_name};

arguments! {
    "file_config":
    metadata: Once<Type>,
    block_size: Once<Number>,
    authority: Once<Expr>,
    files_name: Once<Text>,
    blocks_name: Once<Text>,
    core: Once<Path>,
    files: Once<Path>,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let arguments = Arguments::read(&input.attrs)?;
    let core = core_path(&arguments.core);
    let files = files_path(&arguments.files)?;
    let default = quote!(<#files::BonsaiFiles as #files::FileConfig>);
    let (files_name, blocks_name) = names(&arguments, &core, &default)?;
    let metadata = arguments.metadata.get();
    let metadata = metadata.map_or_else(|| quote!(#default::Metadata), |given| quote!(#given));
    let block_size = arguments.block_size.get();
    let block_size =
        block_size.map_or_else(|| quote!(#default::BLOCK_SIZE), |given| quote!(#given));

    let header = impl_header(input, &quote!(#files::FileConfig));
    Ok(quote! {
        #header {
            type Metadata = #metadata;

            const BLOCK_SIZE: usize = #block_size;

            fn files_name() -> #core::schema::CollectionName {
                #files_name
            }

            fn blocks_name() -> #core::schema::CollectionName {
                #blocks_name
            }
        }
    })
}

/// The names of the two collections: both are given, or none.
fn names(
    arguments: &Arguments,
    core: &Path,
    default: &TokenStream,
) -> Result<(TokenStream, TokenStream)> {
    let authority = arguments.authority.get();
    let name_type = parse_quote!(#core::schema::CollectionName);
    let name = |name: &Text| qualified_name(core, &name_type, authority, name);
    let message = match (arguments.files_name.get(), arguments.blocks_name.get()) {
        (Some(files), Some(blocks)) => return Ok((name(files), name(blocks))),
        (None, None) if authority.is_none() => {
            return Ok((
                quote!(#default::files_name()),
                quote!(#default::blocks_name()),
            ));
        }
        (None, None) => "`authority` needs the arguments `files_name` and `blocks_name` as well",
        (Some(_), None) => "`files_name` needs the argument `blocks_name` as well",
        (None, Some(_)) => "`blocks_name` needs the argument `files_name` as well",
    };
    let help = "help: #[file_config(files_name = \"photos\", blocks_name = \"photo-blocks\")]";
    let message = format!("{message}\n{help}");
    Err(Error::new(proc_macro2::Span::call_site(), message))
}

#[cfg(test)]
mod tests {
    use super::expand;
    use crate::testing::errors;

    #[test]
    fn both_names_are_given_or_none() {
        let help = "help: #[file_config(files_name = \"photos\", blocks_name = \"photo-blocks\")]";
        for (given, message) in [
            (
                "authority = A",
                "`authority` needs the arguments `files_name` and `blocks_name` as well",
            ),
            (
                "files_name = \"f\"",
                "`files_name` needs the argument `blocks_name` as well",
            ),
            (
                "blocks_name = \"b\", authority = A",
                "`blocks_name` needs the argument `files_name` as well",
            ),
        ] {
            let input = format!("#[file_config({given}, core = x, files = y)] struct S;");
            errors(expand, &input, &[&format!("{message}\n{help}")]);
        }
    }
}
