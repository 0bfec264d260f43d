//! The wrappers of [MongoDB Extended JSON](https://www.mongodb.com/docs/manual/reference/mongodb-extended-json/).

use std::borrow::Cow;

use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::internal::value::time_text::date_time_text;
use bonsaidb_core::key::KeyLayout;
use data_encoding::BASE64;

use super::input::Input;

const UUID_SUBTYPE: u8 = 4;
const ENCRYPTED_SUBTYPE: u8 = 6;

/// Returns whether a value is an object whose first name begins with `$`.
pub(super) fn may_be_wrapper(value: Json<'_>) -> bool {
    value
        .as_str()
        .strip_prefix('{')
        .is_some_and(|rest| rest.trim_ascii_start().starts_with("\"$"))
}

/// Returns the value in a wrapper, or `None` for another object.
pub(super) fn unwrap(object: Json<'_>) -> Result<Option<Input<'_>>, String> {
    let mut parts = object.children();
    let (Some(name), Some(inner)) = (parts.next().and_then(Json::name), parts.next()) else {
        return Ok(None);
    };
    let (second, other) = (parts.next().and_then(Json::name), parts.next());
    let unwrapped = match (&*name, second.as_deref()) {
        (_, Some(_)) if parts.next().is_some() => return Ok(None),
        ("$oid", None) => inner.name().map(Input::ObjectId),
        ("$numberDecimal", None) => inner.name().map(Input::Decimal),
        ("$uuid" | "$symbol" | "$code", None) => inner.name().map(Input::Text),
        ("$numberInt" | "$numberLong", None) => integer(inner).map(Input::Integer),
        ("$numberDouble", None) => inner
            .name()
            .and_then(|digits| digits.parse().ok())
            .map(Input::Real),
        ("$date", None) => date(inner).map(Input::Text),
        ("$binary", None) => binary(field(inner, "base64"), field(inner, "subType"))?,
        // The form of the tools before MongoDB 4.2.
        ("$binary", Some("$type")) => binary(Some(inner), other)?,
        ("$type", Some("$binary")) => binary(other, Some(inner))?,
        ("$undefined", None) => Some(Input::Null),
        ("$regularExpression" | "$timestamp" | "$dbPointer", None) => Some(Input::of_json(inner)),
        (name @ ("$minKey" | "$maxKey"), None)
        | ("$code", Some(name @ "$scope"))
        | (name @ "$scope", Some("$code")) => {
            return Err(format!(
                "`{name}` has no equivalent: change the value, or use `ignore`"
            ));
        }
        _ => return Ok(None),
    };
    Ok(Some(unwrapped.ok_or("it is not valid Extended JSON")?))
}

fn field<'a>(object: Json<'a>, wanted: &str) -> Option<Json<'a>> {
    object
        .fields()?
        .into_iter()
        .find_map(|(name, value)| (name == wanted).then_some(value))
}

fn integer(digits: Json<'_>) -> Option<i64> {
    digits.as_str().trim_matches('"').parse().ok()
}

/// Reads RFC 3339 text, or milliseconds since 1970. The result has three digits of fraction, so that it also sorts as text.
fn date(time: Json<'_>) -> Option<Cow<'_, str>> {
    let Some(text) = time.name() else {
        let millis = integer(field(time, "$numberLong").unwrap_or(time))?;
        let whole = date_time_text(millis.div_euclid(1_000).into(), 0);
        return Some(format!("{whole}.{:03}Z", millis.rem_euclid(1_000)).into());
    };
    let fraction = text.len().wrapping_sub("2031-03-20T04:31:47Z".len());
    Some(match text.strip_suffix('Z') {
        Some(utc) if fraction < 4 => [utc, &".000Z"[fraction..]].concat().into(),
        _ => text,
    })
}

/// Returns `None` if it is malformed.
fn binary(
    base64: Option<Json<'_>>,
    subtype: Option<Json<'_>>,
) -> Result<Option<Input<'static>>, &'static str> {
    let bytes = base64.and_then(|text| BASE64.decode(text.name()?.as_bytes()).ok());
    let subtype = subtype.and_then(|digits| u8::from_str_radix(&digits.name()?, 16).ok());
    match bytes.zip(subtype) {
        Some((_, ENCRYPTED_SUBTYPE)) => {
            Err("the value is encrypted: export it with a client that has its key")
        }
        Some((bytes, UUID_SUBTYPE)) => Ok(KeyLayout::Uuid
            .decode(&bytes)
            .ok()
            .map(|uuid| Input::Text(uuid.to_string().into()))),
        other => Ok(other.map(|(bytes, _)| Input::Bytes(bytes.into()))),
    }
}
