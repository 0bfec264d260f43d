//! Queries on the syntax of a type: its named fields, the spelling of their types, and a stable hash.

use syn::{Data, DeriveInput, Field, Fields, GenericArgument, Ident, PathArguments, Type};

/// Returns the fields that an index can be over.
pub fn fields(input: &DeriveInput) -> Vec<&Field> {
    match &input.data {
        Data::Struct(data) if matches!(data.fields, Fields::Named(_)) => {
            data.fields.iter().collect()
        }
        _ => Vec::new(),
    }
}

/// `Vec` and `u8` of `std::vec::Vec<u8>`.
pub fn last_segment(ty: &Type) -> Option<(&Ident, Option<&Type>)> {
    let Type::Path(path) = ty else {
        return None;
    };
    let word = path.path.segments.last()?;
    let inner = match &word.arguments {
        PathArguments::AngleBracketed(arguments) => match arguments.args.first() {
            Some(GenericArgument::Type(ty)) => Some(ty),
            _ => None,
        },
        _ => None,
    };
    Some((&word.ident, inner))
}

/// `T` of `Option<T>`.
pub fn option_content(ty: &Type) -> Option<&Type> {
    last_segment(ty).filter(|(name, _)| *name == "Option")?.1
}

/// Returns the FNV-1a hash of a text without whitespace, so that it is stable across compiler versions.
pub fn hash(text: &str) -> u64 {
    let bytes = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
