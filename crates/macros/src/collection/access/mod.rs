//! Code generation for `#[access(..)]`, `#[membership(..)]` and validators.

mod grants;

use proc_macro2::TokenStream;
use quote::quote;
use syn::ext::IdentExt;
use syn::punctuated::Punctuated;
use syn::{Attribute, DeriveInput, Error, Expr, Field, Ident, Path, Result, Token, Type};

use super::marked_field::{marks, stored_field};
use crate::arguments::{Once, arguments};
use crate::definitions::impl_header;

arguments! {
    "access":
    scope: Once<Ident>,
    members: Once<Type>,
    read: Once<Expr>,
    write: Once<Expr>,
    create: Once<Expr>,
    update: Once<Expr>,
    delete: Once<Expr>,
        r#move: Once<Expr>,
}

/// Returns the statements for `define_views`, which follow those of foreign keys, and the items.
pub fn expand(
    input: &DeriveInput,
    arguments: &super::Arguments,
    core: &Path,
) -> (Vec<TokenStream>, TokenStream) {
    let (derive, mut items) = (Derive { input, core }, TokenStream::new());
    let rules = derive
        .attribute("access")
        .map(|mark| mark.and_then(|_| derive.rules()));
    let membership = derive
        .attribute("membership")
        .map(|mark| derive.membership(mark?, &mut items));
    let statements = rules
        .into_iter()
        .chain(membership)
        .map(|statements| match statements {
            Ok(statements) => quote!({
                let mut __declaration = #core::internal::derive_support::access::Declaration {
                    schema: &mut *schema,
                    collection: <Self as #core::schema::Collection>::collection_name(),
                };
                #statements
            }),
            Err(error) => error.into_compile_error(),
        });
    (
        statements.chain(validators(arguments, core)).collect(),
        items,
    )
}

fn validators(arguments: &super::Arguments, core: &Path) -> Option<TokenStream> {
    let (write, delete) = (arguments.validate.get(), arguments.validate_delete.get());
    write.or(delete)?;
    let validators = quote!(#core::internal::typed::Validators);
    let write = option(write.map(|path| {
        quote!(
            |__new, __old, __write| #validators::run::<Self>(#path, __new, __old, __write)
        )
    }));
    let delete = option(delete.map(
        |path| quote!(|__old, __write| #validators::run_delete::<Self>(#path, __old, __write)),
    ));
    Some(quote! {
        #validators { write: #write, delete: #delete }.define(
            schema,
            <Self as #core::schema::Collection>::collection_name()
        );
    })
}

fn option(value: Option<TokenStream>) -> TokenStream {
    value.map_or(
        quote!(::core::option::Option::None),
        |value| quote!(::core::option::Option::Some(#value)),
    )
}

struct Derive<'a> {
    input: &'a DeriveInput,
    core: &'a Path,
}

impl Derive<'_> {
    fn attribute(&self, name: &str) -> Option<Result<&Attribute>> {
        let marks = marks(self.input, name);
        let mark = *marks.last()?;
        let problem = if !self
            .input
            .attrs
            .iter()
            .any(|outer| std::ptr::eq(outer, mark))
        {
            "belongs on the struct, and names its fields"
        } else if marks.len() > 1 && name == "membership" {
            "is given twice: use a collection for each kind of scope"
        } else {
            return Some(Ok(mark));
        };
        Some(Err(Error::new_spanned(
            &mark.meta,
            format!("`#[{name}]` {problem}"),
        )))
    }

    fn rules(&self) -> Result<TokenStream> {
        let (core, arguments) = (self.core, Arguments::read(&self.input.attrs)?);
        let Arguments {
            scope,
            members,
            read,
            write,
            create,
            update,
            delete,
            r#move,
        } = &arguments;
        if let (Some(members), None) = (members.get(), scope.get()) {
            return Err(Error::new_spanned(
                members,
                "`members` needs the field that holds the scope: add `scope = team`, or `scope = \
                 id`",
            ));
        }
        let writes = [create, update, delete].map(Once::get);
        if let (Some(write), [Some(_), Some(_), Some(_)]) = (write.get(), writes) {
            return Err(Error::new_spanned(
                write,
                "`write` has no effect beside `create`, `update` and `delete`: remove it",
            ));
        }
        let scope = option(scope.get().map(|name| self.scope_or_id(name)).transpose()?);
        let members =
            option(members.get().map(
                |members| quote!(#core::internal::derive_support::access::members::<#members>()),
            ));
        let mut parser = grants::Parser {
            derive: self,
            arguments: &arguments,
            parent: None,
        };
        let read = parser.list(read.get(), true)?;
        let [create, update, delete] =
            writes.map(|grants| parser.list(grants.or(write.get()), false));
        let (create, update, delete, moves) =
            (create?, update?, delete?, parser.list(r#move.get(), false)?);
        if let (Some(moves), None) = (r#move.get(), arguments.scope.get().or(parser.parent)) {
            return Err(Error::new_spanned(
                moves,
                "`move` needs a scope or a parent",
            ));
        }
        let parent = option(parser.parent.map(|name| self.scope(name)).transpose()?);
        Ok(quote! {
            let __rules = #core::internal::catalog::rules::Rules {
                scope: #scope,
                members: #members,
                parent: #parent,
                read: #read,
                create: #create,
                update: #update,
                delete: #delete,
                moves: #moves,
            };
            __declaration.rules(__rules);
        })
    }

    /// Returns the statements, and appends the implementations of the marker traits to `items`.
    fn membership(&self, mark: &Attribute, items: &mut TokenStream) -> Result<TokenStream> {
        let core = self.core;
        let names = mark.parse_args_with(Punctuated::<Ident, Token![,]>::parse_terminated);
        let names = Vec::from_iter(names.unwrap_or_default());
        let texts: Vec<_> = names.iter().map(|name| name.unraw().to_string()).collect();
        if !(2..=3).contains(&names.len())
            || (1..texts.len()).any(|at| texts[..at].contains(&texts[at]))
        {
            return Err(Error::new_spanned(
                &mark.meta,
                "expected the fields of the user, the scope, and optionally the role: \
                 `#[membership(user, team, role)]`",
            ));
        }
        let traits = [
            (quote!(access::Membership), quote!(Scope)),
            (
                quote!(internal::derive_support::access::HasRoles),
                quote!(Role),
            ),
        ];
        for (name, (marker, associated)) in names[1..].iter().zip(traits) {
            let header = impl_header(self.input, &quote!(#core::#marker));
            let ty = &self.field(name)?.ty;
            items.extend(quote!(#header { type #associated = #ty; }));
        }
        let (user, scope) = (self.user(&names[0], false)?, self.scope(&names[1])?);
        let read = self.reader(&Vec::from_iter(&names));
        Ok(quote! {
            let (__user, __scope) = (#user, #scope);
            __declaration.membership(__user, __scope, &[#(#texts),*], #read)?;
        })
    }

    fn user(&self, name: &Ident, may_be_optional: bool) -> Result<TokenStream> {
        let (ty, text) = (&self.field(name)?.ty, name.unraw().to_string());
        Ok(quote!(__declaration.user::<#ty, #may_be_optional>(#text)?))
    }

    fn scope_or_id(&self, name: &Ident) -> Result<TokenStream> {
        if name != "id" {
            return self.scope(name);
        }
        if self
            .field(name)
            .is_ok_and(|field| !crate::fields::is_id(field))
        {
            return Err(Error::new(
                name.span(),
                "`id` is both the document's id and a field: mark the field `#[generated_id]` or \
                 `#[natural_id]`, or rename it",
            ));
        }
        Ok(quote!(__declaration.id_scope()?))
    }

    fn scope(&self, name: &Ident) -> Result<TokenStream> {
        let (ty, text) = (&self.field(name)?.ty, name.unraw().to_string());
        let read = self.reader(&[name]);
        Ok(quote!(__declaration.scope::<#ty>(#text, #read)?))
    }

    /// Returns a closure that decodes contents, and returns these fields as a key.
    fn reader(&self, names: &[&Ident]) -> TokenStream {
        let key = quote!((#(::core::clone::Clone::clone(&__contents.#names)),*));
        let core = self.core;
        quote!(
            |__bytes| <Self as #core::schema::SerializedCollection>::deserialize(__bytes)
                .map(|__contents| #key)
        )
    }

    fn field(&self, name: &Ident) -> Result<&Field> {
        stored_field(self.input, name)
    }
}
