//! `#[boxed]`: an attribute that makes an `async fn` return a boxed future, to shorten the compile times of its
//! callers.
//!
//! The body of an ordinary `async fn`, with all that it awaits, is compiled again in each crate that awaits it. A function that returns a
//! boxed future is not. This costs one allocation a call.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{Error, ItemFn, Lifetime, Receiver, Result, ReturnType, TypeReference, parse_quote};

pub fn expand(item: TokenStream) -> Result<TokenStream> {
    let mut function = syn::parse2::<ItemFn>(item)?;
    let signature = &mut function.sig;
    if signature.asyncness.take().is_none() || !signature.generics.params.is_empty() {
        let text = "`#[boxed]` needs an `async fn` without generic parameters";
        return Err(Error::new_spanned(&signature.ident, text));
    }
    NameLifetimes.visit_signature_mut(signature);
    let output = match &signature.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => output.to_token_stream(),
    };
    signature.generics = parse_quote!(<'call>);
    signature.output =
        parse_quote!(-> ::core::pin::Pin<Box<dyn Future<Output = #output> + Send + 'call>>);
    let body = &function.block;
    function.block = parse_quote!({ Box::pin(async move #body) });
    Ok(quote!(#[inline(never)] #function))
}

/// Replaces all elided lifetimes with that of the future.
struct NameLifetimes;

impl VisitMut for NameLifetimes {
    fn visit_receiver_mut(&mut self, receiver: &mut Receiver) {
        if receiver.to_token_stream().to_string() == quote!(&self).to_string() {
            *receiver = parse_quote!(&'call self);
        }
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        reference
            .lifetime
            .get_or_insert_with(|| parse_quote!('call));
        visit_mut::visit_type_reference_mut(self, reference);
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = parse_quote!('call);
        }
    }
}
