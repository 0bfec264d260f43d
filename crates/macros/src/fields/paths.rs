//! Code generation for typed paths: a struct with one path for each field or variant, and the implementation of `Fields`.

use proc_macro2::{Group, Ident, Span, TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::ext::IdentExt;
use syn::{DeriveInput, Generics, parse_quote};

use super::members::{Member, rust_name};

pub fn expand(input: &DeriveInput, generics: &Generics, members: &[Member<'_>]) -> TokenStream {
    let (ident, (parameters, arguments, bounds)) = (&input.ident, generics.split_for_impl());
    let mut paths = Paths {
        input,
        members,
        this: quote!(#ident #arguments),
        generics: generics.clone(),
        structs: TokenStream::new(),
    };
    paths.generics.params.insert(0, parse_quote!(__C));
    let name = format_ident!("__{}Paths", ident.unraw(), span = Span::call_site());
    let top = members
        .iter()
        .filter(|member| member.field.is_none() || member.variant.is_none());
    let (ty, value) = paths.declare(&name, &top.collect::<Vec<_>>());
    let structs = paths.structs;
    quote! {
        #structs

        #[automatically_derived]
        impl #parameters __::Fields for #ident #arguments #bounds {
            type Paths<__C: 'static> = #ty;

            fn paths<__C: 'static>(__parent: __::Static) -> #ty {
                let __shape = <Self as __::Reflect>::SHAPE;
                #value
            }
        }
    }
}

struct Paths<'a> {
    input: &'a DeriveInput,
    members: &'a [Member<'a>],
    /// The type that `Self` stands for.
    this: TokenStream,
    /// Those of the type, and the document's type `__C`.
    generics: Generics,
    structs: TokenStream,
}

impl Paths<'_> {
    /// Declares a struct of paths. Returns its type, and its value below `__parent`.
    fn declare(&mut self, name: &Ident, members: &[&Member<'_>]) -> (TokenStream, TokenStream) {
        let is_tuple = members
            .iter()
            .any(|member| matches!(member.ident, syn::Member::Unnamed(_)));
        let (mut fields, mut values) = (Vec::new(), Vec::new());
        for member in members
            .iter()
            .filter(|member| is_tuple || member.role != "Skipped")
        {
            let (ty, value) = self.path(name, member);
            let vis = member
                .field
                .filter(|_| member.variant.is_none())
                .map_or(&self.input.vis, |field| &field.vis);
            let label = match member.ident.clone() {
                syn::Member::Named(mut ident) => {
                    // With the macro's hygiene, the name draws no lints.
                    ident.set_span(Span::call_site().located_at(ident.span()));
                    quote!(#ident:)
                }
                syn::Member::Unnamed(_) => quote!(),
            };
            fields.push(quote!(#vis #label #ty));
            values.push(quote!(#label #value));
        }
        let (vis, this, (parameters, arguments, bounds)) =
            (&self.input.vis, &self.this, self.generics.split_for_impl());
        if fields.is_empty() || !self.input.generics.params.is_empty() {
            let label = (!is_tuple).then(|| quote!(__types:));
            fields.push(quote!(#label __::PhantomData<fn(__C, &#this)>));
            values.push(quote!(#label __::PhantomData));
        }
        let (body, value) = if is_tuple {
            (quote!((#(#fields),*) #bounds;), quote!(#name(#(#values),*)))
        } else {
            (
                quote!(#bounds { #(#fields),* }),
                quote!(#name { #(#values),* }),
            )
        };
        self.structs.extend(replace_self(
            quote!(#[doc(hidden)] #[allow(dead_code)] #vis struct #name #parameters #body),
            this,
        ));
        (quote!(#name #arguments), value)
    }

    /// Returns the type and the value of one path.
    fn path(&mut self, parent: &Ident, member: &Member<'_>) -> (TokenStream, TokenStream) {
        let number = member.number;
        let path = quote!(__parent.member(__shape, #number));
        let fields: Vec<_> = self.members[number + 1..]
            .iter()
            .take_while(|next| member.field.is_none() && next.field.is_some())
            .collect();
        let content = fields
            .first()
            .filter(|only| only.role == "Content")
            .and_then(|only| only.field);
        if let Some(field) = member.field.or(content) {
            let ty = &field.ty;
            return (
                quote!(__::Field<__C, #ty>),
                quote!(__::field(__parent, __shape, #number)),
            );
        }
        let (ty, value) = if fields.is_empty() {
            (quote!(()), quote!(()))
        } else {
            self.declare(
                &format_ident!("{parent}Of{}", rust_name(&member.ident)),
                &fields,
            )
        };
        (
            quote!(__::Variant<__C, #ty>),
            quote!({ let __parent = #path; __::Variant::new(__parent, #value) }),
        )
    }
}

fn replace_self(tokens: TokenStream, this: &TokenStream) -> TokenStream {
    if !tokens.to_string().contains("Self") {
        return tokens;
    }
    let replace = |token| match token {
        TokenTree::Ident(ident) if ident == "Self" => this.clone(),
        TokenTree::Group(group) => {
            Group::new(group.delimiter(), replace_self(group.stream(), this)).into_token_stream()
        }
        other => other.into(),
    };
    tokens.into_iter().map(replace).collect()
}
