//! `#[derive(Inject)]`: an internal macro for constructor dependency injection. It generates `new` for a component of a
//! cluster node from its `Arc` fields. A `Weak` field points to the component itself. Other fields start with
//! their `#[init(value)]`, or their default.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Data, DeriveInput, Error, Field, Result, Type};

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let name = &input.ident;
    let Data::Struct(data) = &input.data else {
        return Err(Error::new_spanned(name, "a service is a struct"));
    };
    let (mut parameters, mut fields) = (Vec::new(), Vec::new());
    for field in &data.fields {
        let Field { ident, ty, .. } = field;
        let is = |name| matches!(ty, Type::Path(ty) if ty.path.segments[0].ident == name);
        if let Some(value) = field.attrs.iter().find(|one| one.path().is_ident("init")) {
            let value: TokenStream = value.parse_args()?;
            fields.push(quote!(#ident: #value));
        } else if is("Weak") {
            fields.push(quote!(#ident: _this.clone()));
        } else if is("Arc") {
            parameters.push(quote!(#ident: &#ty));
            fields.push(quote!(#ident: Arc::clone(#ident)));
        } else {
            fields.push(quote!(#ident: <#ty>::default()));
        }
    }
    Ok(quote! {
        impl #name {
            #[allow(clippy::too_many_arguments)]
            pub fn new(#(#parameters),*) -> Arc<Self> {
                Arc::new_cyclic(|_this| Self { #(#fields),* })
            }
        }
    })
}
