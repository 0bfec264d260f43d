//! The conversion of one JSON line: an envelope `{"id": 42, "doc": {...}}` from an export, or a bare document.
//!
//! A bare document keeps its natural id, or else its field `id` or `_id`, so that references between imported rows stay
//! valid.

use std::borrow::Cow;

use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::{Error, Result};

use super::converter::Converter;
use super::id;
use super::input::Input;
use super::row::Item;
use crate::Cell;
use crate::dump::envelope::Envelope;
use crate::error::invalid;
use crate::relational::table::object;

const DEPTH_MAX: usize = 32;

/// The fields with the id. The last two count only if the document does not keep them.
const ID_NAMES: [&str; 4] = ["_id", "id", "ID", "Id"];
const PLACEHOLDER: &str = "an export's placeholder for an unreadable document";

type Fields<'a> = [(Cow<'a, str>, Json<'a>)];

/// Reads the only cell of a row. With `renumber`, only natural ids are kept.
pub(super) fn read(converter: &mut Converter<'_>, cell: Cell<'_>, line: &str) -> Result<FromJson> {
    let (types, mapping, line) = (
        converter.types,
        converter.mapping,
        Json::parse(line.as_bytes())?,
    );
    let fields = line.fields().unwrap_or_default();
    let is_usual = ID_NAMES[..2]
        .iter()
        .any(|name| field(&fields, name).is_some());
    let mut id = None;
    for &name in &ID_NAMES[..if is_usual { 2 } else { 4 }] {
        match field(&fields, name) {
            Some(_) if mapping.ignored.contains(name) => {
                _ = converter.omitted.insert(name.to_owned());
            }
            found => id = id.or(Some(name).zip(found)),
        }
    }
    let mut read =
        |json: Json<'_>| convert(converter, cell, json, None).map(|(document, _)| document);
    let envelope = Envelope::from_fields(&fields)
        .filter(|envelope| envelope.is_complete() || is_partial_envelope(&mut read, line, &fields));
    let mut document = if let Some(envelope) = envelope {
        // An export needs no conversion, unless it was edited or the type has changed.
        let is_export = envelope.is_complete()
            && mapping.ignored.is_empty()
            && !matches!(cell, Cell::ExtendedJson(_));
        // An older version is converted by its types, so the fields are left out before.
        let doc = envelope
            .doc
            .filter(|_| mapping.ignored.iter().any(|path| path != "id"));
        let doc = doc.map(|doc| without_ignored(converter, doc, "", 0));
        let envelope = Envelope {
            doc: doc.as_deref().map(Json::unchecked).or(envelope.doc),
            ..envelope
        };
        envelope.restore(types.schematic, types.name, &mut |json| match is_export
            .then(|| types.documents()?.read_parsed(json))
        {
            Some(Ok(exact)) if exact.ignored.is_empty() => Ok(exact),
            _ => Ok(convert(converter, cell, json, None)?.0),
        })?
    } else {
        let outcome = convert(converter, cell, line, id.map(|(name, _)| name));
        let has_error_field = || types.declares("error") && outcome.is_ok();
        if fields.len() == 2 && has_only(&fields, &["id", "error"]) && !has_error_field() {
            match &outcome {
                Ok((document, _)) if document.ignored.iter().all(|path| path != "error") => {
                    converter.warnings.insert(format!(
                        "a line with only `id` and `error` may be {PLACEHOLDER}"
                    ));
                }
                _ => return Err(invalid(format_args!("this line is {PLACEHOLDER}"))),
            }
        }
        let (mut document, omits_id) = outcome?;
        let is_id = |path: &mut String| id.is_some_and(|(name, _)| path == name);
        let is_dropped = document.ignored.extract_if(.., is_id).count() > 0 || omits_id;
        if (document.id.is_some() || !is_usual) && !is_dropped {
            return Ok(document);
        }
        document
    };
    if let Some((name, id)) = id.filter(|(_, id)| !mapping.renumbers && id.as_str() != "null") {
        let exact = envelope.and_then(|_| types.encode_id(id).ok());
        let id = exact.map_or_else(|| id::encode(converter, &[(name, Input::of_json(id))]), Ok);
        types.keep_id(&mut document, name, id)?;
    }
    Ok(document)
}

/// Returns a value without the fields to ignore. `prefix` is its path and a dot.
fn without_ignored(
    converter: &mut Converter<'_>,
    json: Json<'_>,
    prefix: &str,
    depth: usize,
) -> String {
    let ignored = &converter.mapping.ignored;
    let first = ignored.range(prefix.to_owned()..).next();
    if depth == DEPTH_MAX || !first.is_some_and(|path| path.starts_with(prefix)) {
        return json.as_str().to_owned();
    } else if json.as_str().starts_with('[') {
        let items = json
            .children()
            .map(|item| without_ignored(converter, item, prefix, depth + 1));
        return format!("[{}]", items.collect::<Vec<_>>().join(","));
    }
    let Some(fields) = json.fields() else {
        return json.as_str().to_owned();
    };
    object(fields.iter().filter_map(|(name, value)| {
        let path = format!("{prefix}{name}");
        if ignored.contains(&path) {
            converter.omitted.insert(path);
            return None;
        }
        Some((
            &**name,
            without_ignored(converter, *value, &(path + "."), depth + 1),
        ))
    }))
}

/// Converts a document. Also returns whether its id is none of its fields.
fn convert(
    converter: &mut Converter<'_>,
    cell: Cell<'_>,
    json: Json<'_>,
    id_field: Option<&str>,
) -> Result<(FromJson, bool)> {
    let read =
        json.indexed(|json| converter.read(&Item::Value(Input::of_json(json)), &[cell], id_field));
    let error = match read {
        Ok(read) => return Ok((read.document, read.omits_id)),
        Err(error) => error,
    };
    // A type may take more forms than it describes. But it does not decide about a unit, a zone or a loss.
    let Error::InvalidJson { field, .. } = &error else {
        return Err(error);
    };
    if (converter.has_refused && !converter.is_mismatch())
        || matches!(cell, Cell::ExtendedJson(_))
        || !converter.mapping.ignored.is_empty()
    {
        return Err(error);
    }
    match converter.types.documents()?.read_parsed(json) {
        Ok(exact) if exact.ignored.iter().all(|path| ID_NAMES.contains(&&**path)) => {
            Ok((exact, false))
        }
        Err(own) if matches!(&own, Error::InvalidJson { field: same, .. } if same == field) => {
            Err(own)
        }
        _ => Err(error),
    }
}

/// Returns whether a line is an envelope that lacks `id` or `rev`. It may also be a document with a field `doc`.
fn is_partial_envelope(
    read: &mut dyn FnMut(Json<'_>) -> Result<FromJson>,
    line: Json<'_>,
    fields: &Fields<'_>,
) -> bool {
    let Some(doc) =
        field(fields, "doc").filter(|_| has_only(fields, &["id", "rev", "doc", "version"]))
    else {
        return false;
    };
    let has_id = field(fields, "id").is_some();

    let is_likely = has_id && doc.as_str().starts_with('{') && read(doc).is_ok();
    is_likely || !read(line).is_ok_and(|whole| whole.ignored.iter().all(|path| path != "doc"))
}

fn field<'a>(fields: &Fields<'a>, name: &str) -> Option<Json<'a>> {
    fields
        .iter()
        .find_map(|(other, value)| (other == name).then_some(*value))
}

fn has_only(fields: &Fields<'_>, names: &[&str]) -> bool {
    fields.iter().all(|(name, _)| names.contains(&&**name))
}
