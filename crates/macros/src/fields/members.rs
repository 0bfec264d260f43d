//! The fields and variants of a type, numbered and named as its reflection table lists them.

use quote::quote;
use syn::ext::IdentExt;
use syn::{Data, DeriveInput, Field, Fields, Variant};

use super::serde::{Serde, renamed};
use crate::syntax::hash;

pub const SKIPS: &[&str] = &["skip", "skip_serializing", "skip_deserializing"];

pub struct Member<'a> {
    pub number: usize,
    pub ident: syn::Member,
    pub serde_name: String,
    /// The name that serde reads, which `rename` can set apart from the one that it writes.
    pub read_name: String,
    /// The name of a variant of the core crate's `Role`.
    pub role: &'static str,
    /// `None` for a variant.
    pub field: Option<&'a Field>,
    /// The variant that this is, or is a field of.
    pub variant: Option<&'a Variant>,
}

impl Member<'_> {
    /// Returns a hash of the member's type, and of the serde attributes that apply to it.
    pub fn fingerprint(&self, input: &DeriveInput) -> u64 {
        let attributes = [
            Some(&input.attrs),
            self.variant.map(|variant| &variant.attrs),
            self.field.map(|field| &field.attrs),
        ];
        let serde = attributes
            .into_iter()
            .flatten()
            .flatten()
            .filter(|attribute| attribute.path().is_ident("serde"));
        let ty = self.field.map(|field| &field.ty);
        hash(&quote!(#ty #(#serde)*).to_string())
    }
}

pub fn rust_name(member: &syn::Member) -> String {
    match member {
        syn::Member::Named(ident) => ident.unraw().to_string(),
        syn::Member::Unnamed(index) => index.index.to_string(),
    }
}

pub fn of<'a>(input: &'a DeriveInput, container: &Serde) -> Vec<Member<'a>> {
    let mut members = Vec::new();
    match &input.data {
        Data::Struct(data) => push_fields(&mut members, &data.fields, None, container, container),
        Data::Enum(data) => {
            for variant in &data.variants {
                let serde = Serde::read(&variant.attrs);
                let [serde_name, read_name] = ["serialize", "deserialize"].map(|direction| {
                    let rule = container.text("rename_all", direction);
                    serde.text("rename", direction).unwrap_or_else(|| {
                        renamed(&variant.ident.unraw().to_string(), rule.as_deref(), true)
                    })
                });
                let is_inline = container.has(&["tag", "untagged"]) || serde.has(&["untagged"]);
                members.push(Member {
                    number: members.len(),
                    ident: variant.ident.clone().into(),
                    serde_name,
                    read_name,
                    role: if is_inline {
                        "InlineVariant"
                    } else {
                        "Variant"
                    },
                    field: None,
                    variant: Some(variant),
                });
                push_fields(
                    &mut members,
                    &variant.fields,
                    Some(variant),
                    &serde,
                    container,
                );
            }
        }
        Data::Union(_) => {}
    }
    members
}

fn push_fields<'a>(
    members: &mut Vec<Member<'a>>,
    fields: &'a Fields,
    variant: Option<&'a Variant>,
    parent: &Serde,
    container: &Serde,
) {
    let mut position = 0..;
    for (ident, field) in fields.members().zip(fields) {
        let serde = Serde::read(&field.attrs);
        let [mut serde_name, read_name] = ["serialize", "deserialize"].map(|direction| {
            let rule = parent
                .text("rename_all", direction)
                .or_else(|| container.text("rename_all_fields", direction));
            serde
                .text("rename", direction)
                .unwrap_or_else(|| renamed(&rust_name(&ident), rule.as_deref(), false))
        });
        let role = if serde.has(SKIPS) {
            "Skipped"
        } else if parent.has(&["transparent"]) || (field.ident.is_none() && fields.len() == 1) {
            "Content"
        } else if field.ident.is_none() {
            serde_name = position.next().unwrap_or(0_usize).to_string();
            "Positional"
        } else if serde.has(&["flatten"]) {
            "Flattened"
        } else if serde.has(&["with", "deserialize_with"]) || serde_name != read_name {
            "Custom"
        } else if serde.has(&["default", "alias"]) || parent.has(&["default"]) {
            "Defaulted"
        } else {
            "Plain"
        };
        members.push(Member {
            number: members.len(),
            ident,
            serde_name,
            read_name,
            role,
            field: Some(field),
            variant,
        });
    }
}
