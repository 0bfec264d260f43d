//! The source of [MongoDB Extended JSON](https://www.mongodb.com/docs/manual/reference/mongodb-extended-json/), which it rewrites to
//! plain JSON.

use std::io::Read;

use bonsaidb_core::internal::value::json::{Json, value_to_string};
use bonsaidb_core::internal::value::time_text::date_time_text;
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::serialization::Value;
use data_encoding::BASE64;

use super::json_lines::JsonLines;
use super::source::{Description, Row, Source};
use crate::relational::table::object;
use crate::{Cell, Error, Result};

/// The bound on stack use. MongoDB allows 180 levels.
const DEPTH_MAX: usize = 200;
const UUID_SUBTYPE: u8 = 4;
const ENCRYPTED_SUBTYPE: u8 = 6;

/// The output of `mongoexport`: canonical or relaxed, in lines or as one array. `_id` becomes the id.
///
/// | wrapper | value |
/// |---|---|
/// | `$oid`, `$numberDecimal`, `$uuid`, `$symbol`, `$code` | text |
/// | `$numberInt`, `$numberLong`, `$numberDouble` | a number |
/// | `$date` | RFC 3339 text, or a time type |
/// | `$binary` | bytes, or text if it is a UUID |
/// | `$regularExpression`, `$timestamp`, `$dbPointer` | the object inside of it |
/// | `$undefined` | `null` |
/// | `$minKey`, `$maxKey`, `$code` with `$scope`, an encrypted `$binary` | an error that names the field |
#[derive(Debug)]
pub struct ExtendedJson<R>(JsonLines<R>);

impl<R: Read> ExtendedJson<R> {
    /// Wraps an input, which needs no buffer. `name` identifies it when an import is resumed.
    pub fn new(name: impl Into<String>, input: R) -> Self {
        Self(JsonLines::new(name, input))
    }
}

impl<R: Read> Source for ExtendedJson<R> {
    fn describe(&self) -> Description {
        self.0.describe()
    }

    fn read(&mut self, push: &mut dyn FnMut(Row<'_>) -> Result<()>) -> Result<()> {
        self.0.read(&mut |row| {
            let [Cell::Json(line)] = row.cells else {
                return push(row);
            };
            let json = Json::parse(line.as_bytes()).map_err(|cause| Error::Row {
                unit: "line",
                number: row.number,
                cause,
            })?;
            let plain = to_plain(json, 0).map_err(|message| {
                Error::bad_row(
                    "line",
                    row.number,
                    message.trim_start_matches(['.', ':', ' ']),
                )
            })?;
            push(Row {
                cells: &[Cell::Untyped(&plain)],
                ..row
            })
        })
    }
}

/// Replaces the wrappers in a value. An error begins with the path within it.
fn to_plain(value: Json<'_>, depth: usize) -> Result<String, String> {
    if !value.as_str().starts_with(['{', '[']) {
        return Ok(value.as_str().to_owned());
    } else if depth == DEPTH_MAX {
        return Err(": the value is nested too deep".to_owned());
    } else if value.as_str().starts_with('[') {
        let items = value.children().enumerate().map(|(index, item)| {
            to_plain(item, depth + 1).map_err(|error| format!("[{index}]{error}"))
        });
        return Ok(format!(
            "[{}]",
            items.collect::<Result<Vec<_>, _>>()?.join(",")
        ));
    }
    let fields = value.fields().ok_or(": a name is not valid Unicode")?;
    let fields = fields
        .iter()
        .map(|(name, field)| (&**name, *field))
        .collect::<Vec<_>>();
    let unwrapped = match fields[..] {
        [("$oid" | "$numberDecimal" | "$uuid" | "$symbol" | "$code", inner)] => {
            text(inner).map(Value::Text)
        }
        [("$numberInt" | "$numberLong", digits)] => integer(digits).map(Value::from),
        [("$numberDouble", digits)] => text(digits)
            .and_then(|digits| digits.parse().ok())
            .map(Value::Float),
        [("$date", time)] => date(time).map(Value::Text),
        [("$binary", inner)] => binary(field(inner, "base64"), field(inner, "subType"))?,
        // The form of the tools before MongoDB 4.2.
        [("$binary", base64), ("$type", subtype)] | [("$type", subtype), ("$binary", base64)] => {
            binary(Some(base64), Some(subtype))?
        }
        [("$undefined", _)] => Some(Value::None),
        [("$regularExpression" | "$timestamp" | "$dbPointer", inner)] => {
            return to_plain(inner, depth + 1);
        }
        [(name @ ("$minKey" | "$maxKey"), _)]
        | [("$code", _), (name @ "$scope", _)]
        | [(name @ "$scope", _), ("$code", _)] => {
            return Err(format!(
                ": `{name}` has no equivalent: change the value, or export without this field"
            ));
        }
        _ => {
            let plain = fields.iter().map(|&(name, field)| {
                Ok((
                    name,
                    to_plain(field, depth + 1).map_err(|error| format!(".{name}{error}"))?,
                ))
            });
            return plain.collect::<Result<Vec<_>, _>>().map(object);
        }
    };
    unwrapped
        .and_then(|value| value_to_string(&value).ok())
        .ok_or_else(|| format!(": {:.100} is not valid Extended JSON", value.as_str()))
}

fn field<'a>(object: Json<'a>, wanted: &str) -> Option<Json<'a>> {
    object
        .fields()?
        .into_iter()
        .find_map(|(name, value)| (name == wanted).then_some(value))
}

fn text(value: Json<'_>) -> Option<String> {
    serde_json::from_str(value.as_str()).ok()
}

fn integer(digits: Json<'_>) -> Option<i64> {
    digits.as_str().trim_matches('"').parse().ok()
}

/// Reads RFC 3339 text, or milliseconds since 1970.
fn date(time: Json<'_>) -> Option<String> {
    text(time).or_else(|| {
        let millis = i128::from(integer(field(time, "$numberLong").unwrap_or(time))?);
        Some(
            date_time_text(
                millis.div_euclid(1_000),
                millis.rem_euclid(1_000) * 1_000_000,
            ) + "Z",
        )
    })
}

/// Returns `None` if it is malformed.
fn binary(
    base64: Option<Json<'_>>,
    subtype: Option<Json<'_>>,
) -> Result<Option<Value>, &'static str> {
    let bytes = base64
        .and_then(text)
        .and_then(|base64| BASE64.decode(base64.as_bytes()).ok());
    let subtype = subtype
        .and_then(text)
        .and_then(|digits| u8::from_str_radix(&digits, 16).ok());
    match bytes.zip(subtype) {
        Some((_, ENCRYPTED_SUBTYPE)) => {
            Err(": the value is encrypted: export it with a client that has its key")
        }
        Some((bytes, UUID_SUBTYPE)) => Ok(KeyLayout::Uuid.decode(&bytes).ok()),
        other => Ok(other.map(|(bytes, _)| Value::Bytes(bytes))),
    }
}
