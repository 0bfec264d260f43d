//! `#[derive(Action)]`: it turns the variants of an enum into named privileges (*actions*) that permission statements
//! can grant.

use proc_macro2::{Span, TokenStream};
use quote::quote;
use syn::ext::IdentExt;
use syn::{Data, DeriveInput, Error, Fields, LitStr, Path, Result, Variant};

use crate::arguments::{Once, all, arguments};
use crate::core_path::actionable_path;
use crate::definitions::impl_header;

arguments! {
    "action":
    actionable: Once<Path>,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let actionable = actionable_path(&Arguments::read(&input.attrs)?.actionable);
    let Data::Enum(data) = &input.data else {
        let message = "`Action` can be derived only for enums";
        return Err(Error::new(Span::call_site(), message));
    };
    let arms = data
        .variants
        .iter()
        .map(|variant| arms(variant, &actionable));
    let (names, segments): (Vec<_>, Vec<_>) = all(arms)?.into_iter().unzip();

    let header = impl_header(input, &quote!(#actionable::Action));
    Ok(quote! {
        #header {
            fn name(&self) -> #actionable::ActionName {
                match *self {
                    #(#names)*
                }
            }

            fn each_segment(
                &self,
                each: &mut dyn ::std::ops::FnMut(&str) -> ::std::ops::ControlFlow<()>,
            ) -> ::std::ops::ControlFlow<()> {
                match *self {
                    #(#segments)*
                }
            }
        }
    })
}

/// The arms of one variant in `name` and in `each_segment`.
fn arms(variant: &Variant, actionable: &Path) -> Result<(TokenStream, TokenStream)> {
    let ident = &variant.ident;
    let segment = LitStr::new(&ident.unraw().to_string(), ident.span());
    let name = quote! {
        #actionable::ActionName(::std::vec![::std::borrow::Cow::Borrowed(#segment)])
    };
    match &variant.fields {
        fields if fields.is_empty() => Ok((
            quote!(Self::#ident { .. } => #name,),
            quote!(Self::#ident { .. } => each(#segment),),
        )),
        Fields::Unnamed(fields) if fields.unnamed.len() == 1 => Ok((
            quote! {
                Self::#ident(ref inner) => {
                    let mut name = #name;
                    ::core::iter::Extend::extend(&mut name.0, #actionable::Action::name(inner).0);
                    name
                }
            },
            quote! {
                Self::#ident(ref inner) => match each(#segment) {
                    ::std::ops::ControlFlow::Continue(()) => {
                        #actionable::Action::each_segment(inner, each)
                    }
                    stop => stop,
                }
            },
        )),
        _ => Err(Error::new_spanned(
            variant,
            "an action has no field, or one without a name which is an action itself",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::expand;
    use crate::testing::errors;

    #[test]
    fn only_enums_are_actions() {
        errors(
            expand,
            "struct A;",
            &["`Action` can be derived only for enums"],
        );
    }

    #[test]
    fn each_unsuitable_variant_is_reported() {
        let message = "an action has no field, or one without a name which is an action itself";
        errors(
            expand,
            "enum A { B(C, D), E, F { g: H } }",
            &[message, message],
        );
    }

    #[test]
    fn unknown_words_are_reported() {
        errors(
            expand,
            "#[action(core = x)] enum A {}",
            &["`#[action(..)]` accepts `actionable`"],
        );
    }
}
