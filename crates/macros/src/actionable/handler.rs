//! Code generation for `#[derive(Actionable)]`: the handler trait and permission check for one variant of a request
//! enum.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::ext::IdentExt;
use syn::{Error, Fields, Ident, LitStr, Result, Type, Variant};

use super::{Requests, permissions};
use crate::arguments::{Flag, Once, arguments, both};

arguments! {
    "actionable":
    protection: Once<LitStr>,
    subaction: Flag,
}

/// One variant and its attributes.
pub struct Handler<'a> {
    /// The name of the trait.
    pub name: Ident,
    variant: &'a Variant,
    protection: Protection,
    /// Whether the variant's field is a request for another dispatcher.
    is_subaction: bool,
    fields: Vec<Ident>,
    types: Vec<&'a Type>,
}

#[derive(Clone, Copy, PartialEq)]
enum Protection {
    /// No permission is required.
    None,
    /// One action on one resource must be allowed.
    Simple,
    /// The handler decides.
    Custom,
}

impl<'a> Handler<'a> {
    pub fn of(variant: &'a Variant) -> Result<Self> {
        let given = Arguments::read(&variant.attrs)?;
        let is_subaction = given.subaction.is_set();
        let (protection, ()) = both(
            protection_of(variant, given.protection.get(), is_subaction),
            check_subaction(variant, is_subaction),
        )?;
        let named =
            |(index, field): (usize, &'a syn::Field)| match (&field.ident, variant.fields.len()) {
                (Some(name), _) => name.clone(),
                (None, 1) => format_ident!("value"),
                (None, _) => format_ident!("value_{index}"),
            };
        Ok(Self {
            name: format_ident!("{}Handler", variant.ident.unraw()),
            variant,
            protection,
            is_subaction,
            fields: variant.fields.iter().enumerate().map(named).collect(),
            types: variant.fields.iter().map(|field| &field.ty).collect(),
        })
    }

    /// The match arm that calls the variant's handler.
    pub fn arm(&self, requests: &Requests<'_>) -> TokenStream {
        let Self { name, variant, .. } = self;
        let (request, ident) = (&requests.input.ident, &variant.ident);
        let (_, arguments, _) = requests.input.generics.split_for_impl();
        let fields = &self.fields;
        let pattern = match &variant.fields {
            Fields::Named(_) => quote!({ #(#fields),* }),
            Fields::Unnamed(_) => quote!((#(#fields),*)),
            Fields::Unit => TokenStream::new(),
        };
        let permissions = permissions();
        quote! {
            #request::#ident #pattern => {
                <Self as #name #arguments>::handle(self, #permissions, #(#fields),*).await
            }
        }
    }

    /// The trait.
    pub fn expand(&self, requests: &Requests<'_>) -> TokenStream {
        let Requests {
            input,
            actionable,
            dispatcher,
            ..
        } = requests;
        let (name, ident) = (&self.name, &self.variant.ident);
        let visibility = &input.vis;
        let (generics, arguments, bounds) = input.generics.split_for_impl();
        let doc = format!("Answers [`{}::{ident}`].", input.ident);
        let inner = self.is_subaction.then(|| self.inner_dispatcher(requests));
        let methods = self.methods(requests);
        quote! {
            #[doc = #doc]
            #[allow(clippy::ptr_arg, clippy::too_many_arguments)] // the fields are as they are
            #[#actionable::async_trait]
            #visibility trait #name #generics: #dispatcher #arguments #bounds {
                #inner
                #methods
            }
        }
    }

    /// The items that name the dispatcher of the inner request.
    fn inner_dispatcher(&self, requests: &Requests<'_>) -> TokenStream {
        let (actionable, result_type) = (requests.actionable, &requests.result_type);
        let inner = &self.types;
        quote! {
            /// The dispatcher of the inner request.
            type Dispatcher: #actionable::Dispatcher<#(#inner)*, Result = #result_type>;

            /// Returns the dispatcher of the inner request.
            fn dispatcher(&self) -> &Self::Dispatcher;
        }
    }

    fn methods(&self, requests: &Requests<'_>) -> TokenStream {
        let Requests {
            input,
            actionable,
            result_type,
            dispatcher,
        } = requests;
        let (_, arguments, _) = input.generics.split_for_impl();
        let (name, fields, types) = (&self.name, &self.fields, &self.types);
        let permissions = permissions();
        let handler_method = self.handler_method(requests);
        let error = quote!(<Self as #dispatcher #arguments>::Error);
        let (declarations, check) = match self.protection {
            Protection::None => return handler_method,
            Protection::Simple => (
                quote! {
                    /// The type of the required action.
                    type Action: #actionable::Action;

                    /// Returns the required action.
                    fn action() -> Self::Action;

                    /// Returns the resource to check the action against.
                    ///
                    /// # Errors
                    ///
                    /// An error refuses the request.
                    async fn resource_name<'a>(
                        &'a self,
                        #(#fields: &'a #types),*
                    ) -> ::core::result::Result<#actionable::ResourceName<'a>, #error>;
                },
                quote! {
                    let resource =
                        <Self as #name #arguments>::resource_name(self, #(&#fields),*).await?;
                    #actionable::Permissions::check(
                        #permissions,
                        &resource,
                        &<Self as #name #arguments>::action(),
                    )?;
                },
            ),
            Protection::Custom => (
                quote! {
                    /// Checks that the request is allowed.
                    ///
                    /// # Errors
                    ///
                    /// An error refuses the request.
                    async fn verify_permissions(
                        &self,
                        #permissions: &#actionable::Permissions,
                        #(#fields: &#types),*
                    ) -> ::core::result::Result<(), #error>;
                },
                quote! {
                    <Self as #name #arguments>::verify_permissions(
                        self,
                        #permissions,
                        #(&#fields),*
                    ).await?;
                },
            ),
        };
        quote! {
            #declarations
            #handler_method

            /// Checks the permissions, and handles the request.
            ///
            /// # Errors
            ///
            /// A denied permission, or the handler's error.
            async fn handle(
                &self,
                #permissions: &#actionable::Permissions,
                #(#fields: #types),*
            ) -> #result_type {
                { #check }
                <Self as #name #arguments>::handle_protected(self, #permissions, #(#fields),*).await
            }
        }
    }

    /// The method that users implement: `handle`, or `handle_protected` if a check precedes it.
    fn handler_method(&self, requests: &Requests<'_>) -> TokenStream {
        let (actionable, result_type) = (requests.actionable, &requests.result_type);
        let (_, arguments, _) = requests.input.generics.split_for_impl();
        let (name, fields, types) = (&self.name, &self.fields, &self.types);
        let permissions = permissions();
        let (method, doc) = match self.protection {
            Protection::None => (quote!(handle), "Handles the request."),
            Protection::Simple | Protection::Custom => {
                let doc = "Handles the request after its permission check.";
                (quote!(handle_protected), doc)
            }
        };
        let body = if self.is_subaction {
            quote! {
                {
                    #actionable::Dispatcher::dispatch(
                        <Self as #name #arguments>::dispatcher(self),
                        #permissions,
                        #(#fields)*
                    ).await
                }
            }
        } else {
            quote!(;)
        };
        quote! {
            #[doc = #doc]
            ///
            /// # Errors
            ///
            /// The handler's error.
            async fn #method(
                &self,
                #permissions: &#actionable::Permissions,
                #(#fields: #types),*
            ) -> #result_type #body
        }
    }
}

fn protection_of(
    variant: &Variant,
    given: Option<&LitStr>,
    is_subaction: bool,
) -> Result<Protection> {
    let Some(word) = given else {
        if is_subaction {
            return Ok(Protection::None);
        }
        return Err(Error::new(
            variant.ident.span(),
            "say how this request is protected\nhelp: #[actionable(protection = \"simple\")]",
        ));
    };
    match word.value().as_str() {
        "none" => Ok(Protection::None),
        "simple" => Ok(Protection::Simple),
        "custom" => Ok(Protection::Custom),
        _ => Err(Error::new(
            word.span(),
            "`protection` is one of \"none\", \"simple\" and \"custom\"",
        )),
    }
}

fn check_subaction(variant: &Variant, is_subaction: bool) -> Result<()> {
    match &variant.fields {
        Fields::Unnamed(fields) if fields.unnamed.len() == 1 => Ok(()),
        _ if !is_subaction => Ok(()),
        _ => Err(Error::new(
            variant.ident.span(),
            "a subaction has one field without a name: the request that another dispatcher handles",
        )),
    }
}
