//! The conversion of one JSON line: an envelope `{"id": 42, "doc": {...}}` from an export, or a bare document.
//!
//! A bare document keeps its natural id, or else its field `id` or `_id`, so that references between imported rows stay
//! valid.

use std::borrow::Cow;

use bonsaidb_core::Result;
use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::internal::value::json::Json;

use super::types::Types;
use crate::dump::envelope::Envelope;
use crate::error::invalid;

type Fields<'a> = [(Cow<'a, str>, Json<'a>)];
type ReadDocument<'a> = &'a dyn Fn(&str) -> Result<FromJson>;

/// The fields in which `mongoexport` wraps ids.
const WRAPPERS: [&str; 4] = ["$oid", "$uuid", "$numberInt", "$numberLong"];

/// Reads a line. With `renumber`, only natural ids are kept.
pub(super) fn read(
    types: Types<'_>,
    read: ReadDocument<'_>,
    line: &str,
    renumber: bool,
) -> Result<FromJson> {
    let fields = Json::parse(line.as_bytes())?.fields().unwrap_or_default();
    if has_only(&fields, &["id", "error"]) && fields.len() == 2 && !renumber {
        return Err(invalid(
            "this line is an export's placeholder for an unreadable document",
        ));
    }
    let id = ["_id", "id"]
        .into_iter()
        .find_map(|name| Some((name, field(&fields, name)?)));
    let envelope = Envelope::from_fields(&fields)
        .filter(|envelope| envelope.is_complete() || is_partial_envelope(read, line, &fields));
    let mut document = if let Some(envelope) = envelope {
        envelope.restore(types.schematic, types.name, read)?
    } else {
        let mut document = read(line)?;
        let is_id = |path: &mut String| id.is_some_and(|(name, _)| path == name);
        let is_dropped = document.ignored.extract_if(.., is_id).count() > 0;
        if document.id.is_some() && !is_dropped {
            return Ok(document);
        }
        document
    };
    if let Some((name, id)) = id.filter(|(_, id)| !renumber && id.as_str() != "null") {
        let id = match id.fields().as_deref() {
            Some([(name, inner)]) if WRAPPERS.contains(&&**name) => *inner,
            _ => id,
        };
        types.keep_id(&mut document, name, types.encode_id(id))?;
    }
    Ok(document)
}

/// Returns whether a line is an envelope that lacks `id` or `rev`. It may also be a document with a field `doc`.
fn is_partial_envelope(read: ReadDocument<'_>, line: &str, fields: &Fields<'_>) -> bool {
    let Some(doc) =
        field(fields, "doc").filter(|_| has_only(fields, &["id", "rev", "doc", "version"]))
    else {
        return false;
    };
    let has_id = field(fields, "id").is_some();

    let is_likely = || has_id && doc.as_str().starts_with('{') && read(doc.as_str()).is_ok();
    let is_document =
        || read(line).is_ok_and(|whole| whole.ignored.iter().all(|path| path != "doc"));
    is_likely() || !is_document()
}

fn field<'a>(fields: &Fields<'a>, name: &str) -> Option<Json<'a>> {
    fields
        .iter()
        .find_map(|(other, value)| (other == name).then_some(*value))
}

fn has_only(fields: &Fields<'_>, names: &[&str]) -> bool {
    fields.iter().all(|(name, _)| names.contains(&&**name))
}
