//! Code generation for `#[index(..)]`, which declares a secondary index on a document's fields: the view that
//! implements it, and its query functions.

mod arguments;

use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::ext::IdentExt;
use syn::parse::{Parse, Parser};
use syn::{Attribute, Data, DeriveInput, Error, Field, Fields, Ident, Meta, Path, Result, Type};

use self::arguments::{Arguments, NO_FIELD, REDUCTIONS, Value, field_named, last_segment};
use crate::arguments::all;
use crate::case::camel_case;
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

/// Returns the fields that an index can be over.
pub fn fields(input: &DeriveInput) -> Vec<&Field> {
    match &input.data {
        Data::Struct(data) if matches!(data.fields, Fields::Named(_)) => {
            data.fields.iter().collect()
        }
        _ => Vec::new(),
    }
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
        all(used.map(|field| field_named(fields, field).map(drop)))?;
        let is_unique = matches!(&arguments.policy, Some(policy) if policy == "unique");
        let keys = arguments.keys.iter();
        let keys = keys.map(|key| key.check(fields, is_unique));
        let values = arguments.values.iter().flatten();
        all(keys.chain(values.map(|value| value.check(fields))))?;

        let function = arguments.name.take().unwrap_or_else(|| {
            let names = arguments
                .keys
                .iter()
                .map(|key| key.field.unraw().to_string());
            let names = names.collect::<Vec<_>>().join("_and_");
            Ident::new(&format!("by_{names}"), arguments.keys[0].field.span())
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

    fn type_of(&self, field: &Ident) -> &'a Type {
        &self.field(field).ty
    }

    /// The type of the keys.
    fn key_type(&self) -> TokenStream {
        let types = self.arguments.keys.iter().map(|key| {
            let ty = self.type_of(&key.field);
            if key.is_each {
                quote!(<#ty as ::core::iter::IntoIterator>::Item)
            } else {
                ty.to_token_stream()
            }
        });
        tuple(types)
    }

    /// The type of the values, and the value of one document.
    fn value(&self, core: &Path) -> (TokenStream, TokenStream) {
        let reductions = quote!(#core::schema::reductions);
        let count = || (quote!(#reductions::Count), quote!(#reductions::Count::ONE));
        let Some(values) = &self.arguments.values else {
            return count();
        };
        let (types, values): (Vec<_>, Vec<_>) = values
            .iter()
            .map(|Value { reduction, field }| {
                let Some(field) = field else {
                    return count();
                };
                let known = REDUCTIONS.iter().find(|(name, ..)| reduction == name);
                let name = Ident::new(
                    known.map_or("Count", |(_, name, _)| *name),
                    reduction.span(),
                );
                let ty = self.type_of(field);
                // `None` counts neither as a number nor as an extreme.
                let inner = match last_segment(ty) {
                    Some((word, Some(inner)))
                        if word == "Option" && ["Min", "Max", "Average"].iter().any(|one| name == one) =>
                    {
                        Some(inner)
                    }
                    _ => None,
                };
                let of = inner.unwrap_or(ty);
                let ty = if name == "Average" {
                    quote!(#reductions::#name)
                } else {
                    quote!(#reductions::#name<#of>)
                };
                let value = quote!(::core::clone::Clone::clone(&contents.#field));
                let value = if inner.is_some() {
                    quote!(::core::option::Option::map_or_else(#value, ::core::default::Default::default, <#ty>::of))
                } else {
                    quote!(<#ty>::of(#value))
                };
                (ty, value)
            })
            .unzip();
        (tuple(types), tuple(values))
    }

    /// Returns a canonical text of everything that determines the index's entries.
    fn definition(&self) -> String {
        let is_serde = |attribute: &&Attribute| attribute.path().is_ident("serde");
        // Serde attributes affect how a field is deserialized.
        let field = |name: &Ident| {
            let field = self.field(name);
            let serde = field.attrs.iter().filter(is_serde);
            let ty = &field.ty;
            format!("{name}: {}", quote!(#ty #(#serde)*))
        };
        let keys = self.arguments.keys.iter();
        let keys = keys.map(|key| format!("{} {}", field(&key.field), key.is_each));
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

    /// The body of the map function, with `header` and `contents` in scope.
    fn emissions(&self, core: &Path, value: &TokenStream) -> TokenStream {
        let keys = &self.arguments.keys;
        let fields = keys.iter().map(|key| &key.field);
        let locals: Vec<_> = (0..keys.len())
            .map(|i| format_ident!("field_{i}"))
            .collect();
        let emit = quote!(#core::document::Emit::emit_key_and_value);
        let take = quote! {
            let value = #value;
            #(let #locals = contents.#fields;)*
        };
        let Some(each) = keys.iter().position(|key| key.is_each) else {
            let key = tuple(&locals);
            return quote!(#take #emit(&header, #key, value));
        };
        let elements = &locals[each];
        let key = tuple(locals.iter().enumerate().map(|(i, local)| {
            if i == each {
                quote!(element)
            } else {
                quote!(::core::clone::Clone::clone(&#local))
            }
        }));
        quote! {
            #take
            ::core::iter::Iterator::collect(::core::iter::Iterator::map(
                ::core::iter::IntoIterator::into_iter(#elements),
                |element| #emit(&header, #key, ::core::clone::Clone::clone(&value)),
            ))
        }
    }

    /// The view, and the functions that query it.
    pub fn expand(&self, core: &Path) -> TokenStream {
        let (view, function, vis) = (&self.view, &self.function, &self.collection.vis);
        let function_async = format_ident!("{}_async", function.unraw(), span = function.span());
        let collection = &self.collection.ident;
        let name = function.unraw().to_string().replace('_', "-");
        let key = self.key_type();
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

                fn kind(&self) -> #core::schema::view::ViewKind {
                    #core::schema::view::ViewKind::#kind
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
                ) -> #core::connection::View<'_, Database, #view, <#view as #core::schema::View>::Key> {
                    #core::connection::Connection::view::<#view>(database)
                }

                #core::__if_async! {
                    #[doc = #query]
                    #vis fn #function_async<Database: #core::connection::AsyncConnection>(
                        database: &Database,
                    ) -> #core::connection::AsyncView<'_, Database, #view, <#view as #core::schema::View>::Key> {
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

/// Returns the FNV-1a hash of a text without whitespace, so that it is stable across compiler versions.
pub fn hash(text: &str) -> u64 {
    let bytes = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
