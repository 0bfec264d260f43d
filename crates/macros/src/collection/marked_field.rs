//! The fields of a collection that carry an attribute such as `#[expires]`, and the code that reads one from stored contents.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::{Attribute, Data, DeriveInput, Error, Field, Ident, Path, Result};

use crate::syntax::hash;

/// A named field of a struct, and its attribute.
pub struct MarkedField<'a> {
    input: &'a DeriveInput,
    pub name: &'a Ident,
    pub field: &'a Field,
    pub mark: &'a Attribute,
}

impl<'a> MarkedField<'a> {
    /// Returns each use of `attribute`, or an error where it is misplaced.
    pub fn all(input: &'a DeriveInput, attribute: &str) -> Vec<Result<Self>> {
        let mut found = Vec::new();
        for (attributes, field) in places(input) {
            for (count, mark) in attributes
                .iter()
                .filter(|mark| mark.path().is_ident(attribute))
                .enumerate()
            {
                let error =
                    |text| Err(Error::new_spanned(mark, format!("`#[{attribute}]` {text}")));
                found.push(match field {
                    _ if count > 0 => error("is given twice"),
                    Some(
                        field @ Field {
                            ident: Some(name), ..
                        },
                    ) => Ok(Self {
                        input,
                        name,
                        field,
                        mark,
                    }),
                    _ => error("belongs on a named field of a struct"),
                });
            }
        }
        found
    }

    /// Returns the hash of everything that determines the field's value. A change rebuilds its index.
    pub fn version(&self) -> u64 {
        let (name, ty) = (self.name, &self.field.ty);
        let attributes = self.field.attrs.iter().chain(&self.input.attrs);
        let serde = attributes.filter(|attribute| attribute.path().is_ident("serde"));
        hash(&quote!(#name: #ty #(#serde)*).to_string())
    }

    /// Returns the expression that decodes the variable `bytes`.
    pub fn decode(&self, core: &Path) -> TokenStream {
        let collection = quote_spanned!(self.name.span()=> Self);
        quote!(<#collection as #core::schema::SerializedCollection>::deserialize(bytes)?)
    }
}

/// Returns the attributes of the type, and then those of each of its parts, with the field if it is that of a struct.
pub fn places(input: &DeriveInput) -> Vec<(&Vec<Attribute>, Option<&Field>)> {
    let mut places = vec![(&input.attrs, None)];
    match &input.data {
        Data::Struct(data) => {
            places.extend(data.fields.iter().map(|field| (&field.attrs, Some(field))));
        }
        Data::Enum(data) => {
            for variant in &data.variants {
                places.push((&variant.attrs, None));
                places.extend(variant.fields.iter().map(|field| (&field.attrs, None)));
            }
        }
        Data::Union(_) => {}
    }
    places
}

/// Returns the attributes of this name, on the type and on its parts.
pub fn marks<'a>(input: &'a DeriveInput, name: &str) -> Vec<&'a Attribute> {
    let attributes = places(input)
        .into_iter()
        .flat_map(|(attributes, _)| attributes);
    attributes
        .filter(|mark| mark.path().is_ident(name))
        .collect()
}

/// Returns the field that an attribute names, which serde must store.
#[cfg(any(feature = "access", feature = "search"))]
pub fn stored_field<'a>(input: &'a DeriveInput, name: &Ident) -> Result<&'a Field> {
    use syn::ext::IdentExt;

    let fields = crate::syntax::fields(input);
    let names = fields.iter().filter_map(|field| field.ident.as_ref());
    let message = match names
        .clone()
        .zip(&fields)
        .find(|(other, _)| other.unraw() == name.unraw())
    {
        Some((_, field)) if crate::fields::is_skipped(field) => {
            format!("serde skips `{name}`, so stored documents do not have it")
        }
        Some((_, field)) => return Ok(field),
        None if fields.is_empty() => {
            format!("there is no field `{name}`: use a struct with named fields")
        }
        None => {
            let names: Vec<_> = names.map(|name| format!("`{name}`")).collect();
            format!("there is no field `{name}`, but {}", names.join(", "))
        }
    };
    Err(Error::new(name.span(), message))
}
