//! The check of a new `#[expires]`. A document that lacks the field expires by the field's default, which is often 1970.

use bonsaidb_core::internal::catalog::CollectionDefinition;

use crate::documents::RecordedTypes;
use crate::documents::expiry_default::{has_expired, has_same_field, identity, lacks};
use crate::schema_change::{Consequence, SchemaChange, SchemaChangeKind as Kind};

pub(super) fn compare(
    types: &RecordedTypes,
    definition: &CollectionDefinition,
) -> Option<SchemaChange> {
    let expiry = definition.expiry.as_ref();
    let expiry = expiry.filter(|expiry| types.expiry != Some(identity(expiry)))?;
    let (own, field) = (definition.document_type(), expiry.field);
    // The documents of an unknown type that have not expired by this field so far have it.
    let is_new = types.expiry.is_none_or(|old| !has_same_field(expiry, old));
    let mut held = types.held();
    let may_lack = held.any(|held| lacks(held, own, field).unwrap_or(is_new));
    let is_fatal = may_lack && has_expired(expiry);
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
