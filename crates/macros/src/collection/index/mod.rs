//! Code generation for `#[index(..)]`, which declares a secondary index on a document's fields: the view that
//! implements it, and its query functions.

mod arguments;
mod entries;

use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::ext::IdentExt;
use syn::parse::{Parse, Parser};
use syn::{Attribute, DeriveInput, Error, Field, Ident, Meta, Path, Result};

use self::arguments::{Arguments, NO_FIELD, Value, field_named};
use crate::arguments::all;
use crate::case::camel_case;
use crate::field_path::FieldPath;
use crate::syntax::hash;
use crate::view::reduce_values;

/// An index of a collection.
pub struct Index<'a> {
    collection: &'a DeriveInput,
    /// The type of its view.
    pub view: Ident,
    function: Ident,
    arguments: Arguments,
    fields: &'a [&'a Field],
}

/// Returns the valid indexes, and the errors of the others.
pub fn find<'a>(
    input: &'a DeriveInput,
    fields: &'a [&'a Field],
) -> (Vec<Index<'a>>, Option<Error>) {
    let is_index = |attribute: &&Attribute| attribute.path().is_ident("index");
    let mut indexes: Vec<Index<'a>> = Vec::new();
    let attributes = input.attrs.iter().filter(is_index);
    let results = attributes.map(|attribute| {
        let index = Index::read(input, fields, attribute)?;
        if indexes.iter().any(|other| other.view == index.view) {
            let message = format!(
                "there are two indexes `{}`: give this one a `name = ..`",
                index.function
            );
            return Err(Error::new_spanned(attribute, message));
        }
        indexes.push(index);
        Ok(())
    });
    let errors = all(results.collect::<Vec<_>>()).err();
    (indexes, errors)
}

impl<'a> Index<'a> {
    fn read(
        collection: &'a DeriveInput,
        fields: &'a [&'a Field],
        attribute: &Attribute,
    ) -> Result<Self> {
        let arguments = match &attribute.meta {
            Meta::List(list) => Arguments::parse.parse2(list.tokens.clone()),
            _ => Err(Error::new_spanned(attribute, NO_FIELD)),
        };
        let mut arguments = arguments?;
        if arguments.keys.is_empty() {
            return Err(Error::new_spanned(attribute, NO_FIELD));
        }
        let refused = if fields.is_empty() {
            Some("an index is over named fields: write a view instead, and list it in `views`")
        } else if !collection.generics.params.is_empty() {
            Some("a collection with parameters has no indexes: write a view instead")
        } else {
            None
        };
        if let Some(message) = refused {
            return Err(Error::new_spanned(attribute, message));
        }
        let values = arguments.values.iter().flatten();
        let values = values.filter_map(|value| value.field.as_ref());
        let used = arguments.keys.iter().map(|key| &key.field).chain(values);
        all(used.map(|field| field_named(fields, &field.first).map(drop)))?;
        let is_unique = arguments.is_always_unique();
        let keys = arguments.keys.iter();
        let keys = keys.map(|key| key.check(fields, is_unique));
        let values = arguments.values.iter().flatten();
        all(keys.chain(values.map(|value| value.check(fields))))?;

        let function = arguments.name.take().unwrap_or_else(|| {
            let names = arguments.keys.iter().map(|key| key.field.names().join("_"));
            let names = names.collect::<Vec<_>>().join("_and_");
            Ident::new(&format!("by_{names}"), arguments.keys[0].field.first.span())
        });
        let view = format_ident!(
            "{}{}",
            collection.ident.unraw(),
            camel_case(&function.unraw().to_string()),
            span = function.span()
        );
        Ok(Self {
            collection,
            view,
            function,
            arguments,
            fields,
        })
    }

    fn field(&self, name: &Ident) -> &'a Field {
        field_named(self.fields, name).expect("looked up when the index was read")
    }

    /// Returns a canonical text of the declarations that determine the index's entries. The condition and the types of
    /// nested fields are added at run time.
    fn definition(&self) -> String {
        let is_serde = |attribute: &&Attribute| attribute.path().is_ident("serde");
        // Serde attributes affect how a field is deserialized.
        let field = |name: &FieldPath| {
            let field = self.field(&name.first);
            let serde = field.attrs.iter().filter(is_serde);
            let ty = &field.ty;
            format!("{name}: {}", quote!(#ty #(#serde)*))
        };
        let keys = self.arguments.keys.iter();
        let keys = keys.map(|key| {
            let lower = if key.is_lower { "lower" } else { "" };
            let order = if key.is_descending { "desc" } else { "" };
            format!("{} {} {lower} {order}", field(&key.field), key.is_each)
        });
        let values = self.arguments.values.iter().flatten();
        let values = values.map(|value| {
            let of = value.field.as_ref().map(field).unwrap_or_default();
            format!("{} {of}", value.reduction)
        });
        // The type's serde attributes rename fields and supply defaults.
        let of_type = self
            .collection
            .attrs
            .iter()
            .filter(is_serde)
            .map(|attribute| quote!(#attribute).to_string());
        keys.chain(values)
            .chain(of_type)
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// The method that describes the index at run time.
    fn declaration(&self, core: &Path) -> TokenStream {
        let (collection, support) = (
            &self.collection.ident,
            quote!(#core::internal::derive_support::index),
        );
        let columns = self.arguments.keys.iter().map(|key| {
            let (names, each, lower, descending) = (
                key.field.names(),
                key.is_each,
                key.is_lower,
                key.is_descending,
            );
            quote!(
                #support::DeclaredColumn {
                    names: &[#(#names),*],
                    each: #each,
                    lower: #lower,
                    descending: #descending
                }
            )
        });
        let count = [Value {
            reduction: format_ident!("count"),
            field: None,
        }];
        let reductions = self
            .arguments
            .values
            .as_deref()
            .unwrap_or(&count)
            .iter()
            .map(|value| {
                let (kind, names) = (
                    value.type_name(),
                    value.field.iter().flat_map(FieldPath::names),
                );
                quote!((#core::internal::catalog::index::ReductionKind::#kind, &[#(#names),*]))
            });
        let condition = self
            .arguments
            .condition
            .as_ref()
            .map_or(quote!(None), |closure| {
                quote! {
                    Some(|| {
                        let condition: fn(
                            &'static #core::field::Root<#collection>
                        ) -> #core::field::Condition<#collection> = #closure;
                        condition(#core::field::root::<#collection>()).into_filter()
                    })
                }
            });
        quote! {
                fn index_declaration(
                    &self
                ) -> ::core::option::Option<&'static #support::Declaration> {
                    ::core::option::Option::Some(&#support::Declaration {
                        columns: &[#(#columns),*],
                        reductions: &[#(#reductions),*],
                        condition: ::core::option::Option::#condition,
                    })
                }
        }
    }

    /// The view, and the functions that query it.
    pub fn expand(&self, core: &Path) -> TokenStream {
        let (view, function, vis) = (&self.view, &self.function, &self.collection.vis);
        let function_async = format_ident!("{}_async", function.unraw(), span = function.span());
        let collection = &self.collection.ident;
        let name = function.unraw().to_string().replace('_', "-");
        let (key, declaration) = (self.key_type(core), self.declaration(core));
        let (value_type, value) = self.value(core);
        let emissions = self.emissions(core, &value);
        let reduce_values = reduce_values(core);
        let policy = self.arguments.policy.as_ref().map(|policy| {
            let policy = Ident::new(&camel_case(&policy.to_string()), policy.span());
            quote! {
                fn update_policy(&self) -> #core::schema::view::ViewUpdatePolicy {
                    #core::schema::view::ViewUpdatePolicy::#policy
                }
            }
        });
        let has_each = self.arguments.keys.iter().any(|key| key.is_each);
        let distinct = has_each.then(|| {
            quote! {
                fn has_distinct_keys(&self) -> ::core::primitive::bool {
                    true
                }
            }
        });
        let kind = match self.arguments.values.as_deref() {
            None | Some([Value { field: None, .. }]) => quote!(CountingIndex),
            Some(_) => quote!(Index),
        };
        // A changed definition rebuilds the index.
        let definition = hash(&self.definition());
        let version = self.arguments.version.iter();
        let docs = format!("The index `{name}` of [`{}`].", collection.unraw());
        let query = format!("Returns the builder for queries of the index `{name}`.");
        let view_key = quote!(<#view as #core::schema::View>::Key);
        quote! {
            #[doc = #docs]
            #[derive(::core::clone::Clone, ::core::marker::Copy, ::core::fmt::Debug)]
            #vis struct #view;

            #[automatically_derived]
            impl #core::schema::View for #view {
                type Collection = #collection;
                type Key = #key;
                type Value = #value_type;

                fn name(&self) -> #core::schema::Name {
                    #core::schema::Name::new(#name)
                }

                #reduce_values
            }

            #[automatically_derived]
            impl #core::schema::DefaultViewSerialization for #view {}

            #[automatically_derived]
            impl #core::schema::ViewSchema for #view {
                type View = Self;
                type MappedKey<'doc> = #key;

                #policy

                #distinct

                #declaration

                fn kind(&self) -> #core::internal::catalog::ViewKind {
                    #core::internal::catalog::ViewKind::#kind
                }

                fn version(&self) -> ::core::primitive::u64 {
                    let definition: ::core::primitive::u64 = #definition;
                    #(let definition = definition.wrapping_add(#version);)*
                    definition
                }
            }

            #[automatically_derived]
            impl #core::schema::CollectionMapReduce for #view {
                fn map<'doc>(
                    &self,
                    document: #core::document::CollectionDocument<#collection>,
                ) -> #core::schema::ViewMapResult<'doc, Self> {
                    let #core::document::CollectionDocument { header, contents } = document;
                    #emissions
                }
            }

            #[automatically_derived]
            #[allow(dead_code)]
            impl #collection {
                #[doc = #query]
                #vis fn #function<Database: #core::connection::Connection>(
                    database: &Database,
                ) -> #core::connection::View<'_, Database, #view, #view_key> {
                    #core::connection::Connection::view::<#view>(database)
                }

                #core::internal::if_async! {
                    #[doc = #query]
                    #vis fn #function_async<Database: #core::connection::AsyncConnection>(
                        database: &Database,
                    ) -> #core::connection::AsyncView<'_, Database, #view, #view_key> {
                        #core::connection::AsyncConnection::view::<#view>(database)
                    }
                }
            }
        }
    }
}

/// One item as it is, several in parentheses.
fn tuple<T: ToTokens>(items: impl IntoIterator<Item = T>) -> TokenStream {
    let items: Vec<_> = items.into_iter().collect();
    match items.as_slice() {
        [one] => one.to_token_stream(),
        several => quote!((#(#several),*)),
    }
}
