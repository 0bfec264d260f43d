//! The check of a new `#[expires]`. A document that lacks the field expires by the field's default, which is often 1970.

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::value::types::{DocumentType, Type};

use crate::documents::RecordedTypes;
use crate::schema_change::{Consequence, SchemaChange, SchemaChangeKind as Kind};
use crate::user_code;

pub(super) fn compare(
    types: &RecordedTypes,
    definition: &CollectionDefinition,
) -> Option<SchemaChange> {
    let expiry = definition.expiry.as_ref();
    let expiry = expiry.filter(|expiry| types.expiry != Some(expiry.version))?;
    let (own, field) = (definition.document_type(), expiry.field);
    let has_expired = || {
        let call = || Ok::<_, core::Error>(expiry.has_expired_default());
        // A default that panics makes the document unreadable, and so it stays.
        user_code::call("the default of a field", call).unwrap_or(false)
    };
    let is_fatal = types.held().any(|held| may_lack(held, own, field)) && has_expired();
    let (consequence, text) = if is_fatal {
        let text = format!(
            "documents may lack the field `{field}`, whose default has expired, so `#[expires]` \
             would delete them all. Give it a default that returns the present time, or make it \
             optional: `#[expires] {field}: Option<..>`"
        );
        (Consequence::Refused, text)
    } else {
        let text = "`#[expires]` is new or has changed, and also deletes the documents that are \
                    stored already, when their time has passed";
        (Consequence::Warning, text.to_owned())
    };
    let name = Some(&definition.name);
    Some(SchemaChange::new(name, Kind::Expiry, consequence, text).at(field))
}

/// Whether the program may read the default of a field in a document that `held` wrote.
fn may_lack(held: &DocumentType, own: &DocumentType, name: &str) -> bool {
    // A conversion sets the field in a document of an earlier version.
    if ![0, own.version].contains(&held.version) {
        return false;
    }
    let aliases = match &own.contents {
        Type::Struct(own) => own.field(name).map(|field| &*field.aliases),
        _ => None,
    };
    let is_read = |stored: &str| {
        stored == name || aliases.is_some_and(|all| all.iter().any(|alias| alias == stored))
    };
    match &held.contents {
        Type::Struct(held) => !held.fields.iter().any(|field| is_read(&field.name)),
        _ => true,
    }
}
