//! Code generation for `#[references]`, which makes a field a foreign key.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{DeriveInput, Error, Ident, Meta, Path, Result, Token};

use super::marked_field::MarkedField;
use crate::reference_lint::{self, find_ref};

const USAGE: &str = "`#[references(..)]` accepts a collection, then `on_delete = restrict`, \
                     `cascade` or `clear`; or only `unchecked`";

#[derive(Default)]
struct Arguments {
    target: Option<Path>,
    on_delete: Option<Ident>,
    is_unchecked: bool,
}

impl Arguments {
    fn parse(input: ParseStream) -> Result<Self> {
        let mut arguments = Self::default();
        while !input.is_empty() {
            let is_first = arguments.target.is_none() && arguments.on_delete.is_none();
            let usage = |error: Error| Error::new(error.span(), USAGE);
            let word = input.parse::<Path>().map_err(usage)?;
            let is_keyword = ["unchecked", "restrict", "cascade", "clear"]
                .iter()
                .any(|one| word.is_ident(one));
            if word.is_ident("on_delete") && arguments.on_delete.is_none() {
                input.parse::<Token![=]>().map_err(usage)?;
                arguments.on_delete = Some(input.parse().map_err(usage)?);
            } else if is_first && word.is_ident("unchecked") && input.is_empty() {
                arguments.is_unchecked = true;
            } else if is_first && !is_keyword && !input.peek(Token![=]) {
                arguments.target = Some(word);
            } else {
                return Err(Error::new_spanned(word, USAGE));
            }
            if !input.is_empty() {
                input.parse::<Token![,]>()?;
            }
        }
        Ok(arguments)
    }
}

/// Returns the statements for `define_views`.
pub fn expand(input: &DeriveInput, core: &Path) -> Vec<TokenStream> {
    if crate::syntax::fields(input).is_empty() {
        return reference_lint::nested(input, core);
    }
    let marked = MarkedField::all(input, "references").into_iter();
    let defined = marked.map(|marked| define(&marked?, core));
    let defined = defined.map(|statement| statement.unwrap_or_else(Error::into_compile_error));
    let fields = crate::syntax::fields(input).into_iter();
    defined
        .chain(fields.filter_map(|field| reference_lint::undeclared(field, core)))
        .collect()
}

fn define(marked: &MarkedField<'_>, core: &Path) -> Result<TokenStream> {
    let arguments = match &marked.mark.meta {
        Meta::Path(_) => Arguments::default(),
        _ => marked.mark.parse_args_with(Arguments::parse)?,
    };
    if arguments.is_unchecked {
        return Ok(TokenStream::new());
    }
    let (name, ty, version, contents) = (
        marked.name,
        &marked.field.ty,
        marked.version(),
        marked.decode(core),
    );
    let module = quote!(#core::internal::catalog::reference_field);
    let constructor = match &arguments.target {
        None => quote_spanned!(ty.span()=> define::<#ty>),
        Some(target) if find_ref(ty).is_none() => {
            quote_spanned!(ty.span()=> define_plain::<#target, #ty>)
        }
        Some(target) => {
            return Err(Error::new_spanned(
                target,
                "the `Ref` names the collection already: remove it here",
            ));
        }
    };
    let on_delete = match &arguments.on_delete {
        Some(action) if action == "cascade" => quote!(Cascade),
        Some(action) if action == "clear" => quote! {
            Clear(|bytes, is_selected| {
                let mut contents = #contents;
                <#ty as #module::Clearable>::clear_ids(&mut contents.#name, is_selected);
                <Self as #core::schema::SerializedCollection>::serialize(&contents)
            })
        },
        Some(action) if action != "restrict" => {
            return Err(Error::new_spanned(
                action,
                "expected `restrict`, `cascade` or `clear` for `on_delete`",
            ));
        }
        _ => quote!(Restrict),
    };
    let field = name.unraw().to_string();
    Ok(quote! {
        #module::Declaration {
            collection: <Self as #core::schema::Collection>::collection_name(),
            field: #field,
            version: #version,
            on_delete: #module::OnDelete::#on_delete,
        }
        .#constructor(schema, |bytes, keys| keys(&#contents.#name))?;
    })
}
