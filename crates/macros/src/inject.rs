//! `#[derive(Inject)]`: an internal macro for constructor dependency injection. It generates `new` for a component of a
//! cluster node from its `Arc` fields.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Data, DeriveInput, Error, Field, Result, Type};

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let name = &input.ident;
    let Data::Struct(data) = &input.data else {
        return Err(Error::new_spanned(name, "a service is a struct"));
    };
    let (mut parameters, mut fields) = (Vec::new(), Vec::new());
    for Field { ident, ty, .. } in &data.fields {
        if matches!(ty, Type::Path(ty) if ty.path.segments[0].ident == "Arc") {
            parameters.push(quote!(#ident: &#ty));
            fields.push(quote!(#ident: Arc::clone(#ident)));
        } else {
            fields.push(quote!(#ident: <#ty>::default()));
        }
    }
    Ok(quote! {
        impl #name {
            pub fn new(#(#parameters),*) -> Arc<Self> {
                Arc::new(Self { #(#fields),* })
            }
        }
    })
}
