//! Parsing of one import line: an envelope `{"id": 42, "doc": {...}}` from an export, or a bare document.
//!
//! A bare document keeps its natural id, or else its field `id` or `_id`, so that references between imported rows stay
//! valid.

use std::borrow::Cow;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::json::Json;
use bonsaidb_core::schema::json::FromJson;

use super::{Problem, Result};
use crate::lookup::Collection;

type Fields<'a> = [(Cow<'a, str>, Json<'a>)];

/// The fields in which `mongoexport` wraps ids.
const WRAPPERS: [&str; 4] = ["$oid", "$uuid", "$numberInt", "$numberLong"];

/// Reads a line. With `renumber`, only natural ids are kept.
pub fn read(collection: &Collection, line: &[u8], renumber: bool) -> Result<FromJson> {
    let fields = Json::parse(line)?.fields().unwrap_or_default();
    if has_only(&fields, &["id", "error"]) && fields.len() == 2 && !renumber {
        let detail = "this line is an export's placeholder for an unreadable document";
        return Err(Problem::new(422, "invalid-body", detail));
    }
    let (mut document, id_names) = if let Some(doc) = enveloped(collection, line, &fields) {
        (collection.read(doc.as_str().as_bytes())?, &["id"][..])
    } else {
        let mut document = collection.read(line)?;
        let name = ["_id", "id"]
            .into_iter()
            .find(|name| field(&fields, name).is_some());
        let is_dropped = document.ignored.iter().any(|path| Some(&**path) == name);
        document.ignored.retain(|path| Some(&**path) != name);
        if document.id.is_some() && !is_dropped {
            return Ok(document);
        }
        (document, &["_id", "id"][..])
    };
    let id = id_names
        .iter()
        .find_map(|name| Some((name, field(&fields, name)?)));
    if let Some((name, id)) = id.filter(|(_, id)| !renumber && id.as_str() != "null") {
        document.id = Some(keep_id(collection, id, document.id).map_err(|reason| {
            let detail = format!("`{name}` cannot be kept as the id: {reason}. With `renumber`, documents get new ids, and references to the old ones break");
            Problem::new(422, "other-id", detail)
        })?);
    }
    Ok(document)
}

fn keep_id(
    collection: &Collection,
    id: Json<'_>,
    natural: Option<DocumentId>,
) -> Result<DocumentId, String> {
    let id = match id.fields().as_deref() {
        Some([(name, inner)]) if WRAPPERS.contains(&&**name) => *inner,
        _ => id,
    };
    let id = collection
        .id_from_json(id)
        .map_err(|problem| problem.detail)?;
    match natural {
        Some(natural) if natural != id => Err(format!(
            "the document's natural id is {}",
            collection.id_json(&natural)
        )),
        _ => Ok(id),
    }
}

/// Returns the document in a line that is an envelope. Without `rev`, the line may be a document with a field `doc`.
fn enveloped<'a>(collection: &Collection, line: &[u8], fields: &Fields<'a>) -> Option<Json<'a>> {
    let doc = field(fields, "doc").filter(|_| has_only(fields, &["id", "rev", "doc"]))?;
    let has_id = field(fields, "id").is_some();
    let is_certain = has_id && field(fields, "rev").is_some();
    let is_likely = || {
        has_id && doc.as_str().starts_with('{') && collection.read(doc.as_str().as_bytes()).is_ok()
    };
    let is_document = || {
        collection
            .read(line)
            .is_ok_and(|whole| whole.ignored.iter().all(|path| path != "doc"))
    };
    (is_certain || is_likely() || !is_document()).then_some(doc)
}

fn field<'a>(fields: &Fields<'a>, name: &str) -> Option<Json<'a>> {
    fields
        .iter()
        .find_map(|(other, value)| (other == name).then_some(*value))
}

fn has_only(fields: &Fields<'_>, names: &[&str]) -> bool {
    fields.iter().all(|(name, _)| names.contains(&&**name))
}
