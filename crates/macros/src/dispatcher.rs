//! `#[derive(Dispatcher)]`: the routing of a request enum's variants to their permission-checking handlers.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{DeriveInput, Error, Ident, Path, Result, Token, TypePath, token};

use crate::arguments::{Once, Slot, arguments};
use crate::core_path::actionable_path;

arguments! {
    "dispatcher":
    input: Inputs,
    actionable: Once<Path>,
}

/// `input = Request` or `input = [A, B]`.
#[derive(Default)]
struct Inputs {
    one: Once<TypePath>,
    many: Vec<TypePath>,
}

impl Slot for Inputs {
    fn fill(&mut self, name: &Ident, input: ParseStream) -> Result<()> {
        let is_list =
            input.peek(token::Paren) || (input.peek(Token![=]) && input.peek2(token::Bracket));
        if is_list {
            Slot::fill(&mut self.many, name, input)
        } else {
            self.one.fill(name, input)
        }
    }
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let Arguments {
        input: inputs,
        actionable,
    } = Arguments::read(&input.attrs)?;
    let actionable = actionable_path(&actionable);
    if inputs.many.is_empty() {
        inputs
            .one
            .required("input", "dispatcher(input = Request)")?;
    }
    let requests = inputs.one.get().into_iter().chain(&inputs.many);
    let implementations = requests
        .map(|request| implementation(input, &actionable, request))
        .collect::<Result<Vec<_>>>()?;
    Ok(quote!(#(#implementations)*))
}

fn implementation(
    input: &DeriveInput,
    actionable: &Path,
    request: &TypePath,
) -> Result<TokenStream> {
    let mut dispatcher = request.path.clone();
    let last = match dispatcher.segments.last_mut() {
        Some(last) if request.qself.is_none() => last,
        _ => {
            let message = "expected the name of an enum that derives `Actionable`";
            return Err(Error::new_spanned(request, message));
        }
    };
    last.ident = format_ident!("{}Dispatcher", last.ident.unraw(), span = last.ident.span());
    let ident = &input.ident;
    let (generics, arguments, bounds) = input.generics.split_for_impl();
    // A missing handler is reported at the name of the request.
    let dispatch_call = quote_spanned! {request.span()=>
        <Self as #dispatcher>::dispatch_to_handlers
    };
    Ok(quote! {
        #[#actionable::async_trait]
        impl #generics #actionable::Dispatcher<#request> for #ident #arguments #bounds {
            type Result = ::core::result::Result<
                <Self as #dispatcher>::Output,
                <Self as #dispatcher>::Error,
            >;

            async fn dispatch(
                &self,
                permissions: &#actionable::Permissions,
                request: #request,
            ) -> Self::Result {
                #dispatch_call(self, permissions, request).await
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::expand;
    use crate::testing::errors;

    #[test]
    fn a_dispatcher_needs_an_input() {
        for input in ["struct A;", "#[dispatcher(input = [])] struct A;"] {
            errors(
                expand,
                input,
                &["the argument `input` is missing\nhelp: #[dispatcher(input = Request)]"],
            );
        }
    }

    #[test]
    fn inputs_are_names() {
        errors(
            expand,
            "#[dispatcher(input = <A as B>::C)] struct D;",
            &["expected the name of an enum that derives `Actionable`"],
        );
        errors(
            expand,
            "#[dispatcher(input = \"A\")] struct D;",
            &["expected a path for `input`"],
        );
    }
}
