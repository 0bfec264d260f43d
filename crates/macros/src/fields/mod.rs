//! `#[derive(Fields)]`, which `#[derive(Collection)]` implies: the reflection table and the typed paths of a struct or enum.

mod attributes;
mod forms;
mod members;
mod paths;
mod probes;
pub mod serde;

use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::{Data, DeriveInput, Error, Fields, Meta, Path, Result, Type, parse_quote};

use self::members::{Member, rust_name};
use self::serde::Serde;
use crate::arguments::{Once, arguments};
use crate::core_path::core_path;
use crate::field_path::nested_fields;

arguments! {
    "fields":
    core: Once<Path>,
}

pub fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let core = core_path(&Arguments::read(&input.attrs)?.core);
    if let Some(kind) = unsupported(input) {
        return Err(Error::new_spanned(
            &input.ident,
            format!("{kind} cannot derive `Fields`"),
        ));
    }
    let is_collection = input
        .attrs
        .iter()
        .any(|attribute| attribute.path().is_ident("collection"));
    let implementations = (!is_collection).then(|| implementations(input, &core));
    let nested = nested_fields(input, &core);
    let lints = (!is_collection)
        .then(|| reference_lints(input, &core))
        .flatten();
    Ok(quote!(#implementations #nested #lints))
}

/// Puts the warnings for references where `Self` and its parameters are in scope.
fn reference_lints(input: &DeriveInput, core: &Path) -> Option<TokenStream> {
    let statements = crate::reference_lint::nested(input, core);
    let (ident, (parameters, arguments, bounds)) = (&input.ident, input.generics.split_for_impl());
    (!statements.is_empty()).then(|| {
        quote! {
            impl #parameters #ident #arguments #bounds {
                fn __lint_references() { #(#statements)* }
            }
        }
    })
}

/// Names the kind of type whose fields cannot be passed as `&dyn Any`.
pub fn unsupported(input: &DeriveInput) -> Option<&'static str> {
    let is_packed = |meta: &Meta| {
        matches!(
            meta,
            Meta::List(list)
                if list.path.is_ident("repr") && list.tokens.to_string().contains("packed")
        )
    };
    let is_unsized = |ty: &Type| {
        matches!(ty, Type::Slice(_) | Type::TraitObject(_))
            || matches!(ty, Type::Path(path) if path.path.is_ident("str"))
    };
    let (generics, bounds) = (&input.generics, &input.generics.where_clause);
    match &input.data {
        Data::Union(_) => Some("a union"),
        Data::Struct(data) if data.fields.iter().any(|field| is_unsized(&field.ty)) => {
            Some("an unsized type")
        }
        _ if quote!(#generics #bounds).to_string().contains('?') => {
            Some("a type with unsized parameters")
        }
        _ if generics.lifetimes().next().is_some() => Some("a type with a lifetime"),
        _ if input
            .attrs
            .iter()
            .any(|attribute| is_packed(&attribute.meta)) =>
        {
            Some("a packed struct")
        }
        _ => None,
    }
}

/// Returns whether serde does not write a field, or does not read it.
pub fn is_skipped(field: &syn::Field) -> bool {
    Serde::read(&field.attrs).has(members::SKIPS)
}

/// Returns whether a field is marked as the id of its document.
pub fn is_id(field: &syn::Field) -> bool {
    let mut paths = field.attrs.iter().map(syn::Attribute::path);
    paths.any(|path| path.is_ident("natural_id") || path.is_ident("generated_id"))
}

/// Implements `Reflect` and `Fields`, where that is possible.
pub fn implementations(input: &DeriveInput, core: &Path) -> TokenStream {
    if unsupported(input).is_some() {
        return TokenStream::new();
    }
    let mut generics = input.generics.clone();
    for parameter in generics.type_params_mut() {
        parameter.bounds.push(parse_quote!('static));
    }
    let serde = Serde::read(&input.attrs);
    let members = members::of(input, &serde);
    let (ident, (parameters, arguments, bounds)) = (&input.ident, generics.split_for_impl());
    let (structure, paths) = (
        structure(input, &members, &serde),
        paths::expand(input, &generics, &members),
    );
    let allowed = allowed_lints(input, &members);
    let errors = attributes::errors(&members);
    quote! {
        #errors
        #allowed
        const _: () = {
            use #core::internal::derive_support::fields::{self as __, Fallback as _};

            #[automatically_derived]
            impl #parameters __::Reflect for #ident #arguments #bounds {
                #structure
            }

            #paths
        };
    }
}

/// Repeats the exceptions from lints that the type and its members have, since their types and names are repeated.
fn allowed_lints(input: &DeriveInput, members: &[Member<'_>]) -> TokenStream {
    let of_members = members.iter().filter_map(|member| {
        member
            .field
            .map(|field| &field.attrs)
            .or(member.variant.map(|variant| &variant.attrs))
    });
    let lints = of_members
        .flatten()
        .chain(&input.attrs)
        .filter_map(|attribute| match &attribute.meta {
            Meta::List(list) if list.path.is_ident("allow") || list.path.is_ident("expect") => {
                Some(list.tokens.clone())
            }
            other => other
                .path()
                .is_ident("deprecated")
                .then(|| quote!(deprecated)),
        });
    quote!(#(#[allow(#lints)])*)
}

fn structure(input: &DeriveInput, members: &[Member<'_>], serde: &Serde) -> TokenStream {
    let (mut spellings, mut types, mut rows) = (Vec::new(), Vec::new(), Vec::new());
    for member in members {
        let ty = member
            .field
            .filter(|_| member.role != "Skipped")
            .map(|field| &field.ty);
        let spelling = ty.to_token_stream().to_string();
        let index = spellings
            .iter()
            .position(|other| *other == spelling)
            .unwrap_or(types.len());
        if index == types.len() {
            spellings.push(spelling);
            types.push(ty.map_or_else(
                || quote!(&[]),
                |ty| probes::levels(ty, probes::may_borrow(input, member)),
            ));
        }
        let (rust_name, serde_name, role) = (
            rust_name(&member.ident),
            &member.serde_name,
            format_ident!("{}", member.role),
        );
        rows.push(quote!(__::Member(#rust_name, #serde_name, #index, __::Role::#role)));
    }
    let fingerprints = members.iter().map(|member| member.fingerprint(input));
    let tags = ["tag", "content"]
        .into_iter()
        .filter_map(|name| serde.text(name, ""));
    let (get, get_mut) = (accessor(members, false), accessor(members, true));
    let tags = serde
        .has(&["tag"])
        .then(|| quote!(const TAGS: &'static [&'static __::str] = &[#(#tags),*];));
    let attributes = attributes::table(input, members, serde);
    let forms = forms::table(input, members, serde);
    quote! {
        const MEMBERS: &'static [__::Member] = &[#(#rows),*];
        const FINGERPRINTS: &'static [__::u64] = &[#(#fingerprints),*];
        const TYPES: &'static [&'static [__::Level]] = &[#(#types),*];
        #tags
        #attributes
        #forms
        #get
        #get_mut
    }
}

fn accessor(members: &[Member<'_>], is_mut: bool) -> TokenStream {
    let (name, cast, borrow) = if is_mut {
        (quote!(member_mut), quote!(cast_mut), quote!(&mut))
    } else {
        (quote!(member), quote!(cast), quote!(&))
    };
    let members = members
        .iter()
        .filter(|member| member.role != "Skipped" && !(is_mut && member.field.is_none()));
    let arms: Vec<_> = members.map(|member| {
    let Member { number, ident, field, variant, .. } = member;
    match (variant.map(|variant| &variant.ident), field) {
        (None, _) => quote!(#number => #borrow __this.#ident),
        (Some(variant), None) => quote!(
            #number => match __this { Self::#variant { .. } => __this, _ => return __::None }
        ),
        (Some(variant), Some(_)) => quote!(
            #number => match __this {
                Self::#variant { #ident: __field, .. } => __field,
                _ => return __::None
            }
        ),
    }}).collect();
    if arms.is_empty() {
        return TokenStream::new();
    }
    quote!(fn #name(
        __this: #borrow dyn __::Any,
        __number: __::usize,
    ) -> __::Option<#borrow dyn __::Any> {
        let __this = __::#cast::<Self>(__this);
        __::Some(match __number { #(#arms,)* _ => return __::None })
    })
}

/// Returns `fn reflection()` or `fn concrete_reflection()`, for `Collection`.
pub fn reflection(
    input: &DeriveInput,
    core: &Path,
    id: &Type,
    has_default_format: bool,
    previous: &[Type],
) -> Option<TokenStream> {
    if input.generics.lifetimes().next().is_some() {
        return None;
    }
    let fields = match &input.data {
        Data::Struct(data) => &data.fields,
        _ => &Fields::Unit,
    };
    let is_converted =
        Serde::read(&input.attrs).has(&["from", "try_from", "remote", "transparent"]);
    let is_plain = if has_default_format && matches!(fields, Fields::Named(_)) && !is_converted {
        quote!(__::Probe::<Self>::IS_PLAIN)
    } else {
        quote!(__::None)
    };
    let marked = fields.members().zip(fields).find(|(_, field)| is_id(field));
    let natural_id = marked
        .map(|(member, _)| rust_name(&member))
        .map_or_else(|| quote!(__::None), |name| quote!(__::Some(#name)));
    let (contents, id) = (
        quote!(__::Probe::<Self, __::Contents>),
        probes::levels(id, false),
    );
    let previous = previous.iter().map(|ty| match ty {
        Type::Infer(_) => quote!(__::Level(__::None, __::None, __::Shape::Leaf)),
        ty => quote!(__::Level(__::None, __::Probe::<#ty>::CODEC, __::Probe::<#ty>::SHAPE)),
    });
    let support = quote!(#core::internal::derive_support::fields);
    let (name, bound) = if input.generics.params.is_empty() {
        (quote!(concrete_reflection), None)
    } else {
        (quote!(reflection), Some(quote!(where Self: 'static)))
    };
    Some(quote! {
        fn #name() -> ::core::option::Option<&'static #support::Reflection> #bound {
            use #support::{self as __, Fallback as _};
            __::Some(const {
                &__::Reflection {
                    format: __::Probe::<Self>::FORMAT,
                    contents: &[__::Level(#contents::KEY, #contents::CODEC, #contents::SHAPE)],
                    previous: &[#(#previous),*],
                    id: #id,
                    natural_id: #natural_id,
                    is_plain: #is_plain,
                }
            })
        }
    })
}
