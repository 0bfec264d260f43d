//! Code generation for `embed!`: an `include_bytes!` for each file below a folder.

use std::io;
use std::path::Path;

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Error, LitStr, Result};

pub fn expand(folder: &LitStr) -> Result<TokenStream> {
    let mut files = Vec::new();
    // An editor may not tell the source file, and needs no contents.
    if let Some(source) = folder.span().unwrap().local_file() {
        let path = source.with_file_name("").join(folder.value());
        let listed = std::path::absolute(&path).and_then(|path| list(&path, "", &mut files));
        listed.map_err(|error| {
            Error::new(
                folder.span(),
                format!("cannot embed {}: {error}", path.display()),
            )
        })?;
    }
    Ok(quote!([#(#files),*]))
}

fn list(folder: &Path, prefix: &str, files: &mut Vec<TokenStream>) -> io::Result<()> {
    let mut names = folder
        .read_dir()?
        .map(|entry| Ok(entry?.file_name()))
        .collect::<io::Result<Vec<_>>>()?;
    names.sort();
    for name in names {
        let (path, name) = (folder.join(&name), name.to_string_lossy());
        let served = format!("{prefix}/{name}");
        if name.starts_with('.') && name != ".well-known" {
            continue;
        }
        if path.is_dir() {
            list(&path, &served, files)?;
        } else {
            let path = path.to_string_lossy();
            files.push(quote!((#served, ::core::include_bytes!(#path).as_slice())));
        }
    }
    Ok(())
}
