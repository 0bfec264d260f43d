//! Code generation for the probes that find which traits a field's type and its element types implement.
//!
//! The spelling of a type only decides how many probes there are. An alias or a shadowed name gives less reflection, never a
//! wrong one.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{GenericArgument, PathArguments, Type};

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

/// Returns the slice of `Level`s of a type.
pub fn levels(ty: &Type) -> TokenStream {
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
