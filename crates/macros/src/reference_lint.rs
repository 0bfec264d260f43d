//! The warning for a `Ref` that is no foreign key, and that `#[references(unchecked)]` does not acknowledge.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{
    Attribute, Data, DeriveInput, Error, Field, GenericArgument, Ident, Path, PathArguments, Type,
};

/// Returns the statement that warns of a field which could be a foreign key.
pub fn undeclared(field: &Field, core: &Path) -> Option<TokenStream> {
    warning(field, core, &quote!(IsUndeclaredReference))
}

/// Returns the statements with the warnings and errors for a type whose fields cannot be foreign keys.
pub fn nested(input: &DeriveInput, core: &Path) -> Vec<TokenStream> {
    let (mut fields, mut attributes) = (Vec::new(), Vec::from_iter(&input.attrs));
    match &input.data {
        Data::Struct(data) => fields.extend(&data.fields),
        Data::Enum(data) => {
            for variant in &data.variants {
                fields.extend(&variant.fields);
                attributes.extend(&variant.attrs);
            }
        }
        Data::Union(_) => {}
    }
    let is_unchecked = |mark: &Attribute| {
        mark.parse_args::<Ident>()
            .is_ok_and(|word| word == "unchecked")
    };
    attributes.extend(
        fields
            .iter()
            .flat_map(|field| &field.attrs)
            .filter(|mark| !is_unchecked(mark)),
    );
    let errors = attributes
        .into_iter()
        .filter(|one| is_mark(one))
        .map(|mark| {
            let text = "a foreign key must be a named field of the collection's own struct: other \
                        fields take only `#[references(unchecked)]`";
            Error::new_spanned(mark, text).into_compile_error()
        });
    let warnings = fields
        .iter()
        .filter_map(|field| warning(field, core, &quote!(IsNestedReference)));
    errors.chain(warnings).collect()
}

/// Returns the first `Ref<..>` within a type.
pub fn find_ref(ty: &Type) -> Option<&Type> {
    let last = match ty {
        Type::Group(group) => return find_ref(&group.elem),
        Type::Paren(inner) => return find_ref(&inner.elem),
        Type::Array(array) => return find_ref(&array.elem),
        Type::Slice(slice) => return find_ref(&slice.elem),
        Type::Tuple(tuple) => return tuple.elems.iter().find_map(find_ref),
        Type::Path(path) => path.path.segments.last()?,
        _ => return None,
    };
    match &last.arguments {
        PathArguments::AngleBracketed(_) if last.ident == "Ref" => Some(ty),
        PathArguments::AngleBracketed(generics) => {
            generics.args.iter().find_map(|argument| match argument {
                GenericArgument::Type(inner) => find_ref(inner),
                _ => None,
            })
        }
        _ => None,
    }
}

fn is_mark(attribute: &Attribute) -> bool {
    attribute.path().is_ident("references")
}

/// Method resolution decides on the warning, since a program may have a type `Ref` of its own.
fn warning(field: &Field, core: &Path, lint: &TokenStream) -> Option<TokenStream> {
    let reference = find_ref(&field.ty).filter(|_| !field.attrs.iter().any(is_mark))?;
    let span = field
        .ident
        .as_ref()
        .map_or_else(|| reference.span(), Ident::span);
    let check = quote_spanned!(span=> check);
    Some(quote! {{
        #[allow(unused_imports)]
        use #core::internal::derive_support::lints::{Fallback as _, #lint as _};
        let _ = |probe: &&&#core::internal::derive_support::Probe<#reference>| probe.#check();
    }})
}
