//! The conversion of values at any depth of a foreign JSON document, such as RFC 3339 text for a `SystemTime`.

use bonsaidb_core::Result;
use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::internal::value::json::Json;

use super::form::{Form, Kind};
use super::types::{Codec, strip_path};
use crate::Cell;
use crate::error::reason;

/// Reads a document. Each value that the type refuses is replaced by the first of its forms that fits, at the cost of a few more reads.
pub(super) fn read(codec: &Codec<'_>, json: &str) -> Result<FromJson> {
    let mut json = json.to_owned();
    loop {
        match codec.read(&json) {
            Err(error) => json = replace_refused(codec, &json, &reason(&error)).ok_or(error)?,
            document => return document,
        }
    }
}

fn replace_refused(codec: &Codec<'_>, json: &str, message: &str) -> Option<String> {
    let (value, rest) = locate(Json::parse(json.as_bytes()).ok()?, message)?;
    let (path, written) = (message.strip_suffix(rest)?, value.as_str());
    let (text, bytes) = (serde_json::from_str::<String>(written), value.bytes());
    let cell = match (&text, &bytes) {
        (Ok(text), _) => Cell::Text(text),
        (_, Some(bytes)) => Cell::Blob(bytes),
        _ if written.contains(['.', 'e', 'E']) => Cell::Real(written.parse().ok()?),
        _ => Cell::Integer(written.parse().ok()?),
    };
    let start = written.as_ptr().addr() - json.as_ptr().addr();
    let replaced = |form: Form| {
        let mut replaced = json[..start].to_owned();
        form.write(cell, &mut replaced)
            .map(|()| replaced + &json[start + written.len()..])
    };
    let mut refusal = |form| match replaced(form) {
        Some(replaced) => strip_path(&codec.refusal(&replaced), path).map(str::to_owned),
        None => Some(String::new()),
    };
    replaced(Form::choose(cell, Kind::Other, &mut refusal).ok()?)
}

/// Follows the path at the start of a message. Returns the value there, and the rest of the message.
fn locate<'j, 'm>(mut value: Json<'j>, mut message: &'m str) -> Option<(Json<'j>, &'m str)> {
    while !message.starts_with(": ") {
        (value, message) = if let Some(fields) = value.fields() {
            let message = message.strip_prefix('.').unwrap_or(message);
            fields
                .iter()
                .find_map(|(name, field)| Some((*field, strip_path(message, name)?)))?
        } else {
            let (index, rest) = message.strip_prefix('[')?.split_once(']')?;
            (value.children().nth(index.parse().ok()?)?, rest)
        };
    }
    Some((value, message))
}
