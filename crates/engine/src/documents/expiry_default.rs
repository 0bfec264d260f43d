//! The documents that lack the field with `#[expires]`. They expire by its default, which is often 1970.

use bonsaidb_core::internal::catalog::{CollectionDefinition, ExpiryDefinition};
use bonsaidb_core::internal::value::types::{DocumentType, Type};
use bonsaidb_core::{self as core, NewerDocument};

use crate::{Result, user_code};

/// Returns the recorded form of an `#[expires]`: a hash of its field's name, and below it half of its version.
pub fn identity(expiry: &ExpiryDefinition) -> u64 {
    let field = u64::from(crc32fast::hash(expiry.field.as_bytes()));
    (field << 32) | ((expiry.version ^ (expiry.version >> 32)) & u64::from(u32::MAX))
}

/// Whether a recorded [`identity`] is of the same field, which had a default then too.
pub fn has_same_field(expiry: &ExpiryDefinition, recorded: u64) -> bool {
    (identity(expiry) >> 32) == (recorded >> 32)
}

/// Whether a document that lacks the field has expired.
pub fn has_expired(expiry: &ExpiryDefinition) -> bool {
    let call = || Ok::<_, core::Error>(expiry.has_expired_default());
    // A default that panics makes the document unreadable, and so it stays.
    user_code::call("the default of a field", call).unwrap_or(false)
}

/// Whether the program reads the default of a field in the documents of `writer`. Returns `None` if that is not known.
pub fn lacks(writer: &DocumentType, own: &DocumentType, name: &str) -> Option<bool> {
    // A conversion sets the field in a document of an earlier version.
    if ![0, own.version].contains(&writer.version) {
        return Some(false);
    }
    let Type::Struct(written) = &writer.contents else {
        return None;
    };
    let aliases = match &own.contents {
        Type::Struct(own) => own.field(name).map(|field| &*field.aliases),
        _ => None,
    };
    let is_read = |stored: &str| {
        stored == name || aliases.is_some_and(|all| all.iter().any(|alias| alias == stored))
    };
    if written.fields.iter().any(|field| is_read(&field.name)) {
        return Some(false);
    }
    (!written.hides_names()).then_some(true)
}

/// Fails if contents would expire at once, by the default of the field. JSON that omits the field has got that default by now.
#[inline(never)]
pub fn check(
    definition: &CollectionDefinition,
    writer: Option<&DocumentType>,
    contents: &[u8],
) -> Result<()> {
    let call = |expiry: &ExpiryDefinition| {
        let call = || Ok::<_, core::Error>(expiry.expires_by_default(contents));
        user_code::call("deserialization", call).unwrap_or(false)
    };
    let Some(expiry) = definition.expiry.as_ref().filter(|expiry| call(expiry)) else {
        return Ok(());
    };
    let (own, collection, field) = (definition.document_type(), &definition.name, expiry.field);
    let Some(writer) = writer.filter(|writer| lacks(writer, own, field) == Some(true)) else {
        let reason = format!(
            "it would expire at once, by the default of the field `{field}`: give that field a time"
        );
        let collection = collection.clone();
        return Err(core::Error::InvalidDocument { collection, reason }.into());
    };
    let reason = format!(
        "a new document of `{collection}` would expire at once, because this program lacks the \
         field `{field}`: update the program"
    );
    let refusal = NewerDocument {
        collection: collection.clone(),
        id: None,
        stored_version: own.version,
        known_version: writer.version,
        unknown_fields: vec![field.to_owned()],
        reason: Some(reason),
    };
    Err(core::Error::NewerDocument(Box::new(refusal)).into())
}
