//! `#[derive(Collection)]`: the implementations of `Collection` and of its serialization.

#[cfg(feature = "access")]
mod access;
mod expires;
mod generated_id;
mod index;
mod marked_field;
mod natural_id;
mod references;
#[cfg(feature = "search")]
mod search;
#[cfg(test)]
mod tests;
mod versions;

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, quote};
use syn::{DeriveInput, Error, Expr, Path, Result, Type, TypePath, parse_quote};

#[cfg(feature = "access")]
use self::access::expand as access;
use self::generated_id::GeneratedId;
use self::index::Index;
use self::natural_id::NaturalId;
use self::versions::Versions;
use crate::arguments::{Flag, Once, Text, Unit, arguments};
use crate::core_path::core_path;
use crate::definitions::{qualified_name, schema_parameter};
use crate::derive_lints;

arguments! {
    "collection":
    authority: Once<Expr>,
    name: Once<Text>,
    views: Vec<Unit>,
    serialization: Once<TypePath>,
    previous: Vec<Type>,
    removed: Vec<Text>,
    protect_unknown_fields: Flag,
    encryption_key: Once<Expr>,
    encryption_required: Flag,
    encryption_optional: Flag,
    primary_key: Once<Type>,
    natural_id: Once<Expr>,
    id: Once<Path>,
    validate: Once<Path>,
    validate_delete: Once<Path>,
    core: Once<Path>,
}

/// Expands the collection with its valid indexes and versions, and emits errors for the invalid ones.
pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let arguments = Arguments::read(&input.attrs)?;
    let core = core_path(&arguments.core);
    let natural_id = NaturalId::find(input, arguments.natural_id.get())?;
    let generated_id = GeneratedId::find(input, &arguments, natural_id.is_some())?;
    let generated_type = generated_type(&arguments, &core, natural_id.is_some())?;
    let primary_key = arguments
        .primary_key
        .get()
        .or(natural_id.as_ref().and_then(NaturalId::field_type))
        .or(generated_id.as_ref().map(GeneratedId::field_type))
        .cloned()
        .or(generated_type)
        .unwrap_or_else(|| parse_quote!(::core::primitive::u64));
    let fields = crate::syntax::fields(input);
    let (indexes, errors) = index::find(input, &fields);
    let (versions, version_error) =
        match Versions::find(&arguments.previous, &arguments.serialization) {
            Ok(versions) => (versions, None),
            Err(error) => (None, Some(error)),
        };
    let versions = versions.as_ref();
    let id = (&primary_key, natural_id.is_some(), generated_id.is_some());
    let collection = collection(input, &arguments, &core, id, &indexes, versions)?;
    let id = (natural_id.as_ref(), generated_id.as_ref());
    let serialization = serialization(input, &arguments, &core, id, versions)?;
    let indexes = indexes.iter().map(|index| index.expand(&core));
    let errors = errors.into_iter().chain(version_error);
    let errors = errors.map(Error::into_compile_error);
    Ok(quote!(#collection #serialization #(#indexes)* #(#errors)*))
}

/// Returns the type of the ids that `id = ..` generates.
fn generated_type(
    arguments: &Arguments,
    core: &Path,
    has_natural_id: bool,
) -> Result<Option<Type>> {
    let Some(id) = arguments.id.get() else {
        return Ok(None);
    };
    let message = if !id.is_ident("uuid_v7") {
        "expected `id = uuid_v7`; `primary_key = ..` gives the type of other ids"
    } else if has_natural_id {
        "an id is either generated or natural: remove `id` or `natural_id`"
    } else {
        return Ok(Some(parse_quote!(#core::uuid::Uuid)));
    };
    Err(Error::new_spanned(id, message))
}

fn collection(
    input: &DeriveInput,
    arguments: &Arguments,
    core: &Path,
    id @ (primary_key, has_natural_id, _): (&Type, bool, bool),
    indexes: &[Index<'_>],
    versions: Option<&Versions<'_>>,
) -> Result<TokenStream> {
    let ident = &input.ident;
    let (generics, type_generics, bounds) = input.generics.split_for_impl();
    let name = arguments
        .name
        .required("name", "collection(name = \"my-collection\")")?;
    let name_type = parse_quote!(#core::schema::CollectionName);
    let name = qualified_name(core, &name_type, arguments.authority.get(), name);
    let protection = arguments
        .protect_unknown_fields
        .is_set()
        .then(|| quote!(#core::schema::Schematic::protect_unknown_fields::<Self>(schema)?;));
    let removed = &arguments.removed;
    let removed = (!removed.is_empty()).then(|| {
        quote!(#core::schema::Schematic::define_removed_fields::<Self>(schema, &[#(#removed),*])?;)
    });
    let (search, search_marker) = search(input, core).unzip();
    let (access, access_markers) = access(input, arguments, core);
    let constraints = [
        expires::expand(input, core),
        references::expand(input, core),
        Vec::from_iter(protection),
        Vec::from_iter(removed),
        Vec::from_iter(search),
        access,
    ]
    .concat();
    let schema = schema_parameter(
        arguments.views.is_empty() && indexes.is_empty() && constraints.is_empty(),
    );
    let views = arguments.views.iter().map(ToTokens::to_token_stream);
    let views = views.chain(indexes.iter().map(|index| index.view.to_token_stream()));
    let encryption_key = encryption_key(arguments, core)?;
    let format_name = format_name(arguments);
    let reflection = crate::fields::reflection(
        input,
        core,
        primary_key,
        arguments.serialization.get().is_none(),
        versions.map_or(&[], |_| &arguments.previous),
    );
    let paths = crate::fields::implementations(input, core);
    let version = versions.map(Versions::version);
    // Without a natural id to find, the reflection decodes documents.
    let decoder = (has_natural_id || reflection.is_none()).then(|| {
        quote! {
            fn decoder() -> ::core::option::Option<#core::internal::catalog::Decode> {
                #[allow(unused_imports)]
                use #core::internal::derive_support::decoder::{Typed as _, Untyped as _};
                (&#core::internal::derive_support::Probe::<Self>::new()).decoder()
            }
        }
    });
    let id_methods = id_methods(arguments, core, id);
    let feature_methods = feature_methods(arguments, core);
    let view_markers = view_markers(input, arguments, core, indexes);
    Ok(quote! {
        #[automatically_derived]
        impl #generics #core::schema::Collection for #ident #type_generics #bounds {
            type PrimaryKey = #primary_key;

            fn collection_name() -> #core::schema::CollectionName {
                #name
            }

            fn define_views(
                #schema: &mut #core::schema::Schematic,
            ) -> ::core::result::Result<(), #core::Error> {
                #(#core::schema::Schematic::define_view(schema, #views)?;)*
                #(#constraints)*
                ::core::result::Result::Ok(())
            }

            #encryption_key

            #format_name
            #reflection

            fn json_documents() -> ::core::option::Option<#core::internal::catalog::JsonDocuments> {
                #[allow(unused_imports)]
                use #core::internal::derive_support::json::{ByType as _, Unknown as _};
                (&#core::internal::derive_support::Probe::<Self>::new()).json_documents()
            }

            #decoder

            #id_methods

            #version

            #feature_methods
        }

        #view_markers
        #search_marker
        #access_markers
        #paths
    })
}

fn id_methods(
    arguments: &Arguments,
    core: &Path,
    (primary_key, has_natural_id, has_generated_id): (&Type, bool, bool),
) -> TokenStream {
    let id_writer = has_generated_id.then(|| GeneratedId::writer(core));
    let has_natural_id = has_natural_id.then(|| {
        quote! {
            fn has_natural_id() -> ::core::primitive::bool {
                true
            }
        }
    });
    let id_generator = arguments.id.get().map(|_| {
        quote! {
            fn id_generator() -> ::core::option::Option<fn() -> #primary_key> {
                ::core::option::Option::Some(
                    || ::core::convert::From::from(#core::uuid::Uuid::now_v7())
                )
            }
        }
    });
    quote!(#id_writer #has_natural_id #id_generator)
}

/// Returns the methods of `Collection` that exist only with a feature.
fn feature_methods(arguments: &Arguments, core: &Path) -> TokenStream {
    let mut methods = TokenStream::new();
    if cfg!(feature = "access") && arguments.validate.get().is_some() {
        methods.extend(quote! {
            const HAS_VALIDATOR: ::core::primitive::bool = true;
        });
    }
    if cfg!(feature = "schemars") {
        methods.extend(quote! {
            fn contents_schema() -> ::core::option::Option<#core::internal::catalog::Describe> {
                #[allow(unused_imports)]
                use #core::internal::derive_support::json_schema::{OfContents as _, Unknown as _};
                (&#core::internal::derive_support::Probe::<Self>::new()).schema()
            }
        });
    }
    methods
}

/// Refuses rules, memberships and validators.
#[cfg(not(feature = "access"))]
fn access(input: &DeriveInput, arguments: &Arguments, _: &Path) -> (Vec<TokenStream>, TokenStream) {
    let marks = ["access", "membership"]
        .map(|name| marked_field::marks(input, name))
        .concat();
    let used = marks
        .first()
        .map(|mark| mark.path())
        .or(arguments.validate.get())
        .or(arguments.validate_delete.get());
    let message = "rules, memberships and validators need the feature `access`: run `cargo add \
                   bonsaidb --features access`";
    let error = used.map(|used| Error::new_spanned(used, message).into_compile_error());
    (Vec::new(), error.unwrap_or_default())
}

/// Expands `#[search(..)]`, if there is one, to a statement and an item.
#[cfg_attr(not(feature = "search"), allow(unused_variables))]
fn search(input: &DeriveInput, core: &Path) -> Option<(TokenStream, TokenStream)> {
    let marks = marked_field::marks(input, "search");
    #[cfg(feature = "search")]
    return (!marks.is_empty()).then(|| search::expand(input, core, &marks));
    #[cfg(not(feature = "search"))]
    marks.first().map(|mark| {
        let message =
            "`#[search]` needs the feature `search`: run `cargo add bonsaidb --features search`";
        (
            Error::new_spanned(mark, message).into_compile_error(),
            TokenStream::new(),
        )
    })
}

/// Implements the marker traits that list the collection's views, if all are named by type.
fn view_markers(
    input: &DeriveInput,
    arguments: &Arguments,
    core: &Path,
    indexes: &[Index<'_>],
) -> Option<TokenStream> {
    let ident = &input.ident;
    let (generics, type_generics, bounds) = input.generics.split_for_impl();
    let mut views = Vec::new();
    for view in &arguments.views {
        let view = view.as_type()?.to_token_stream();
        let is_new = |other: &TokenStream| other.to_string() != view.to_string();
        if views.iter().all(is_new) {
            views.push(view);
        }
    }
    views.extend(indexes.iter().map(|index| index.view.to_token_stream()));
    let lints = quote!(#core::internal::derive_support::lints);
    Some(quote! {
        #[automatically_derived]
        impl #generics #lints::Lists for #ident #type_generics #bounds {}
        #(
            #[automatically_derived]
            impl #generics #lints::ListsView<#views> for #ident #type_generics #bounds {}
        )*
    })
}

fn format_name(arguments: &Arguments) -> Option<TokenStream> {
    let name = match arguments.serialization.get() {
        None => "pot".to_owned(),
        Some(format) if format.path.is_ident("None") => return None,
        Some(format) if format.path.is_ident("Key") => "key".to_owned(),
        Some(format) => format.to_token_stream().to_string().replace(' ', ""),
    };
    Some(quote! {
        fn format_name() -> ::core::option::Option<&'static ::core::primitive::str> {
            ::core::option::Option::Some(#name)
        }
    })
}

fn encryption_key(arguments: &Arguments, core: &Path) -> Result<Option<TokenStream>> {
    let required = arguments.encryption_required.is_set();
    let optional = arguments.encryption_optional.is_set() && !required;
    let Some(key) = arguments.encryption_key.get() else {
        if required {
            return Err(Error::new(
                Span::call_site(),
                "`encryption_required` needs a key: supply it with `encryption_key`\nhelp: \
                 #[collection(encryption_key = Some(KeyId::Master))]",
            ));
        }
        return Ok(None);
    };
    let body = if optional {
        quote! {
            if #core::ENCRYPTION_ENABLED { #key } else { ::core::option::Option::None }
        }
    } else {
        quote!(#key)
    };
    Ok(Some(quote! {
        fn encryption_key() -> ::core::option::Option<#core::document::KeyId> {
            #body
        }
    }))
}

fn serialization(
    input: &DeriveInput,
    arguments: &Arguments,
    core: &Path,
    (natural_id, generated_id): (Option<&NaturalId>, Option<&GeneratedId>),
    versions: Option<&Versions<'_>>,
) -> Result<Option<TokenStream>> {
    let ident = &input.ident;
    let (generics, type_generics, bounds) = input.generics.split_for_impl();
    let generated_id = generated_id.map(|id| id.accessor(core));
    if let Some(versions) = versions {
        let format = arguments.serialization.get();
        let natural_id = natural_id.map(|id| id.function(input, core));
        let id_items = quote!(#generated_id #natural_id);
        return Ok(Some(versions.serialization(input, core, format, &id_items)));
    }
    let format: TypePath = match arguments.serialization.get() {
        None => {
            let natural_id = natural_id.map(|id| id.method(core));
            let serde_warning = derive_lints::serde(input, core);
            return Ok(Some(quote! {
                #[automatically_derived]
                impl #generics #core::schema::DefaultSerialization for #ident #type_generics
                #bounds
                {
                    #generated_id
                    #natural_id
                }

                #serde_warning
            }));
        }
        Some(word) if word.path.is_ident("None") => {
            return match natural_id {
                None => Ok(None),
                Some(id) => Err(id.error(
                    "with `serialization = None`, `natural_id` has to be written by hand, in the \
                     implementation of `SerializedCollection`",
                )),
            };
        }
        Some(word) if word.path.is_ident("Key") => parse_quote!(#core::key::KeyFormat),
        Some(format) => format.clone(),
    };
    let natural_id = natural_id.map(|id| id.function(input, core));
    Ok(Some(quote! {
        #[automatically_derived]
        impl #generics #core::schema::SerializedCollection for #ident #type_generics #bounds {
            type Contents = Self;
            type Format = #format;

            fn format() -> #format {
                <#format as ::core::default::Default>::default()
            }

            #generated_id
            #natural_id
        }
    }))
}
