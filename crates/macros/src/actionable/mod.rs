//! `#[derive(Actionable)]`: for an application's enum of requests, it generates a dispatcher trait, and one
//! permission-checking handler trait per variant.
//!
//! For an enum `Request` with a variant `Open` there are
//!
//! - `RequestDispatcher`, which defines the response types and routes each request to its handler;
//! - `OpenHandler`, one per variant, which handles the request and declares the required permission.
//!
//! Every variant must state its protection: with a default, an omission would skip the permission check.

mod handler;
#[cfg(test)]
mod tests;

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote};
use syn::ext::IdentExt;
use syn::{Data, DeriveInput, Error, Ident, Path, Result};

use self::handler::Handler;
use crate::arguments::{Once, all, arguments};
use crate::core_path::actionable_path;

arguments! {
    "actionable":
    actionable: Once<Path>,
}

/// The context common to all traits of one enum.
struct Requests<'a> {
    input: &'a DeriveInput,
    actionable: &'a Path,
    /// The name of the dispatcher trait.
    dispatcher: Ident,
    /// The result type of handlers.
    result_type: TokenStream,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let actionable = actionable_path(&Arguments::read(&input.attrs)?.actionable);
    let Data::Enum(data) = &input.data else {
        let message = "`Actionable` can be derived only for enums";
        return Err(Error::new(Span::call_site(), message));
    };
    let handlers = all(data.variants.iter().map(Handler::of))?;
    let dispatcher = format_ident!("{}Dispatcher", input.ident.unraw());
    let (_, arguments, _) = input.generics.split_for_impl();
    let requests = Requests {
        input,
        actionable: &actionable,
        result_type: quote! {
            ::core::result::Result<
                <Self as #dispatcher #arguments>::Output,
                <Self as #dispatcher #arguments>::Error,
            >
        },
        dispatcher,
    };
    let dispatcher = requests.dispatcher(&handlers);
    let handlers = handlers.iter().map(|handler| handler.expand(&requests));
    Ok(quote!(#dispatcher #(#handlers)*))
}

/// The hygienic name of the permissions argument, which cannot collide with a field.
fn permissions() -> Ident {
    Ident::new("permissions", Span::mixed_site())
}

impl Requests<'_> {
    fn dispatcher(&self, handlers: &[Handler<'_>]) -> TokenStream {
        let Self {
            input,
            actionable,
            dispatcher,
            result_type,
        } = self;
        let (ident, visibility) = (&input.ident, &input.vis);
        let (generics, arguments, bounds) = input.generics.split_for_impl();
        let permissions = permissions();
        let arms = handlers.iter().map(|handler| handler.arm(self));
        let names = handlers.iter().map(|handler| &handler.name);
        let doc = format!("Dispatches each variant of [`{ident}`] to its handler.");
        quote! {
            #[doc = #doc]
            #[#actionable::async_trait]
            #visibility trait #dispatcher #generics:
                ::core::marker::Send + ::core::marker::Sync #bounds
            {
                /// The response type.
                type Output: ::core::marker::Send;
                /// The error type.
                type Error: ::core::convert::From<#actionable::PermissionDenied>
                    + ::core::marker::Send;

                /// Routes a request to its handler.
                ///
                /// # Errors
                ///
                /// A denied permission, or the handler's error.
                async fn dispatch_to_handlers(
                    &self,
                    #permissions: &#actionable::Permissions,
                    request: #ident #arguments,
                ) -> #result_type
                where
                    Self: ::core::marker::Sized #(+ #names #arguments)*,
                {
                    let _ = #permissions;
                    match request {
                        #(#arms)*
                    }
                }
            }
        }
    }
}
