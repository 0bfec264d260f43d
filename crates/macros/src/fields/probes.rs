//! Code generation for the probes that find which traits a field's type and its element types implement.
//!
//! The spelling of a type only decides how many probes there are. An alias or a shadowed name gives less reflection, never a
//! wrong one.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{DeriveInput, GenericArgument, PathArguments, Type};

use super::members::Member;
use crate::syntax::last_segment;

/// The arguments of attributes with which a field's type needs no `Deserialize`.
const CUSTOM_DECODING: [&str; 8] = [
    "bound",
    "deserialize_with",
    "from",
    "serialization",
    "skip",
    "skip_deserializing",
    "try_from",
    "with",
];

const SCALARS: [&str; 17] = [
    "String",
    "SystemTime",
    "bool",
    "f32",
    "f64",
    "i8",
    "i16",
    "i32",
    "i64",
    "i128",
    "isize",
    "u8",
    "u16",
    "u32",
    "u64",
    "u128",
    "usize",
];

/// Returns whether a field can have an alias of a reference such as `&'static str`, and a probe can test that.
///
/// Serde's plain derive refuses such a field, so most types are spared the build time of that probe.
pub fn may_borrow(input: &DeriveInput, member: &Member<'_>) -> bool {
    let Some(field) = member.field else {
        return false;
    };
    let of_variant = member
        .variant
        .into_iter()
        .flat_map(|variant| &variant.attrs);
    let attributes = input.attrs.iter().chain(of_variant).chain(&field.attrs);
    let attributes =
        attributes.filter(|one| one.path().is_ident("serde") || one.path().is_ident("collection"));
    let parameters: Vec<_> = input
        .generics
        .type_params()
        .map(|one| &one.ident)
        .chain(input.generics.const_params().map(|one| &one.ident))
        .collect();
    has_word(&quote!(#(#attributes)*), &|word| {
        CUSTOM_DECODING.contains(&word)
    }) && !has_word(&field.ty.to_token_stream(), &|word| {
        word == "Self" || parameters.iter().any(|one| *one == word)
    })
}

pub fn has_word(tokens: &TokenStream, test: &dyn Fn(&str) -> bool) -> bool {
    tokens
        .to_string()
        .split(|one: char| !one.is_alphanumeric() && one != '_')
        .any(test)
}

/// Returns the slice of `Level`s of a type.
pub fn levels(ty: &Type, may_borrow: bool) -> TokenStream {
    // Probes do not see lifetimes, so one would select `DeserializeOwned` for a borrowing type, and fail to compile.
    if text_of(ty).replace("Cow<'", "").contains('\'') {
        return quote!(&[]);
    }
    let is_scalar = |ty| SCALARS.contains(&&*split(ty).0) && !text_of(ty).contains('<');
    let (outer, element) = split(ty);
    if is_scalar(ty)
        || (matches!(&*outer, "Option" | "Vec")
            && element.is_some_and(is_scalar)
            && !text_of(ty).contains(','))
    {
        return quote!(__::Probe::<#ty>::COMMON);
    }
    let (mut levels, mut selector, mut spelled) = (Vec::new(), quote!(()), Some(ty));
    if may_borrow {
        let parts = innermost(ty);
        selector = quote!(__::Unless<{ #(__::Probe::<#parts>::BORROWS)|* }>);
    }
    loop {
        let (name, element) = spelled.map(split).unwrap_or_default();
        let probe = quote!(__::Probe::<#ty, #selector>);

        // An option's key is made from that of its content.
        let key = if name == "Option" && element.is_some() {
            quote!(__::None)
        } else {
            quote!(#probe::KEY)
        };
        levels.push(quote!(__::Level(#key, #probe::CODEC, #probe::SHAPE)));
        // One level more than is spelled covers an alias such as `type Tags = Vec<String>`.
        if spelled.is_none_or(is_scalar) {
            return quote!(&[#(#levels),*]);
        }
        (selector, spelled) = (quote!((#selector,)), element);
    }
}

/// Returns the types that tuples and the standard containers hold, or else the type itself.
fn innermost(ty: &Type) -> Vec<&Type> {
    match (ty, split(ty)) {
        (Type::Tuple(tuple), _) if !tuple.elems.is_empty() => {
            tuple.elems.iter().flat_map(innermost).collect()
        }
        (_, (name, Some(element))) => {
            let key = last_segment(ty)
                .and_then(|(_, first)| first)
                .filter(|_| name.ends_with("Map"));
            key.into_iter()
                .chain([element])
                .flat_map(innermost)
                .collect()
        }
        _ => vec![ty],
    }
}

fn text_of(ty: &Type) -> String {
    ty.to_token_stream().to_string().replace(' ', "")
}

/// Returns the name of a type, and the argument that its elements probably have.
fn split(ty: &Type) -> (String, Option<&Type>) {
    let last = match ty {
        Type::Group(group) => return split(&group.elem),
        Type::Paren(inner) => return split(&inner.elem),
        Type::Array(array) => return (String::new(), Some(&array.elem)),
        Type::Slice(slice) => return split(&slice.elem),
        Type::Path(path) => path.path.segments.last(),
        _ => None,
    };
    let name = last.map(|last| last.ident.to_string()).unwrap_or_default();
    let position = match &*name {
        "BTreeMap" | "HashMap" => 1,
        "Arc" | "BTreeSet" | "Box" | "HashSet" | "Option" | "Vec" | "VecDeque" => 0,
        _ => return (name, None),
    };
    match last.map(|last| &last.arguments) {
        Some(PathArguments::AngleBracketed(all)) => match all.args.iter().nth(position) {
            Some(GenericArgument::Type(element)) => (name, Some(element)),
            _ => (name, None),
        },
        _ => (name, None),
    }
}
