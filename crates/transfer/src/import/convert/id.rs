//! The conversion of ids, whose types are known by their key layout. They take the same forms as fields.

use bonsaidb_core::Result;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::key::{KeyField, KeyKind, KeyLayout};
use bonsaidb_core::serialization::Value;

use super::converter::Converter;
use super::extended;
use super::input::Input;
use super::names::folded;
use super::scalar::{Scalar, bytes};
use super::time::{DurationForm, TimeForm};
use crate::error::invalid;

/// A part of an id, with the name of its column or the path of its field.
pub(super) type IdPart<'a> = (&'a str, Input<'a>);

/// Encodes an id from one value, or from several columns.
pub(super) fn encode(converter: &Converter<'_>, parts: &[IdPart<'_>]) -> Result<Vec<u8>> {
    let layout = converter.types.id;
    match (parts, layout) {
        ([(_, Input::Integer(number @ 0..))], KeyLayout::Basic(KeyKind::U64)) => {
            Ok(number.to_be_bytes().into())
        }
        ([(name, input)], _) => {
            let outcome =
                value(converter, layout, name, input).and_then(|value| layout.encode(&value));
            // An export may have the encoded bytes, and a user the text that the command line takes.
            outcome.or_else(|error| match (input.json(), input.text(), layout) {
                (Some(json), ..) => converter.types.encode_id(json).or(Err(error)),
                (_, Some(text), KeyLayout::Composite(_) | KeyLayout::Enum { .. }) => {
                    layout.parse(text).or(Err(error))
                }
                _ => Err(error),
            })
        }
        (_, KeyLayout::Composite(fields)) => layout.encode(&composite(converter, fields, parts)?),
        _ => Err(invalid(format_args!(
            "the id has {} columns, and its type is {layout}",
            parts.len()
        ))),
    }
}

/// Returns the value that [`KeyLayout::encode`] takes.
fn value(
    converter: &Converter<'_>,
    layout: &KeyLayout,
    path: &str,
    input: &Input<'_>,
) -> Result<Value> {
    if let Input::Json(json) = *input
        && extended::may_be_wrapper(json)
        && let Some(inner) = extended::unwrap(json)
            .map_err(invalid)?
            .filter(|inner| !matches!(inner, Input::Json(_)))
    {
        return value(converter, layout, path, &inner);
    }
    let (mut json, is_empty) = (
        String::new(),
        matches!(input, Input::Untyped(text) if text.is_empty()),
    );
    match (layout, input, scalar(layout)) {
        (KeyLayout::Option(_), ..) if is_empty || matches!(input, Input::Null) => {
            return Ok(Value::None);
        }
        (KeyLayout::Option(inner), ..) => return value(converter, inner, path, input),
        (KeyLayout::Descending(field), ..) => return value(converter, &field.layout, path, input),
        (KeyLayout::Composite(fields), ..) => {
            let parts = match input.json() {
                Some(json) => json
                    .fields()
                    .unwrap_or_else(|| json.children().map(|part| ("".into(), part)).collect()),
                None => return composite(converter, fields, &[(path, input.clone())]),
            };
            let paths: Vec<_> = parts
                .iter()
                .map(|(name, _)| format!("{path}.{name}"))
                .collect();
            let parts = paths
                .iter()
                .zip(&parts)
                .map(|(path, (_, part))| (&**path, Input::of_json(*part)));
            return composite(converter, fields, &parts.collect::<Vec<_>>());
        }
        (_, Input::Null, Some(_)) => {
            return Err(invalid(format_args!(
                "`{path}` is NULL, and its part of the id is no `Option`"
            )));
        }
        (_, Input::Integer(number), Some(Scalar::Signed(_))) => return Ok(Value::from(*number)),
        (_, _, Some(Scalar::Bytes)) => match bytes(input) {
            Some(bytes) => return Ok(bytes.into()),
            None => input.write(&mut json),
        },
        (_, Input::Json(_), _) | (.., None) => input.write(&mut json),
        (.., Some(scalar)) => {
            let written = scalar.write(input, converter.hints(path), &mut json);
            written.map_err(|reason| match scalar {
                Scalar::Signed(_) | Scalar::Unsigned(_) => {
                    invalid(format_args!("{input} is not a valid {layout}"))
                }
                _ => invalid(format_args!("it has {input}: {reason}")),
            })?;
        }
    }
    Json::unchecked(&json).to_value()
}

/// Gives each field the part of its name, also if only one of them ends in `id`. The others go by position.
fn composite(
    converter: &Converter<'_>,
    fields: &[KeyField],
    parts: &[IdPart<'_>],
) -> Result<Value> {
    if parts.len() != fields.len() {
        return Err(invalid(format_args!(
            "the id has {} parts, and its type has {}",
            parts.len(),
            fields.len()
        )));
    }
    let last = |path: &str| folded(path.rsplit('.').next().unwrap_or(path));
    let stem = |name: &str| {
        last(name)
            .trim_end_matches("id")
            .trim_start_matches("id")
            .to_owned()
    };
    let (mut free, mut chosen) = (Vec::from_iter(parts), vec![None; fields.len()]);
    for key in [&last as &dyn Fn(&str) -> String, &stem] {
        for (field, chosen) in fields
            .iter()
            .zip(&mut chosen)
            .filter(|(_, chosen)| chosen.is_none())
        {
            let name = field
                .name
                .as_deref()
                .map(key)
                .filter(|name| !name.is_empty());
            let index = name.and_then(|name| free.iter().position(|(path, _)| key(path) == name));
            *chosen = index.map(|index| free.remove(index));
        }
    }
    let values = fields.iter().zip(chosen).map(|(field, chosen)| {
        let (path, input) = chosen.unwrap_or_else(|| free.remove(0));
        value(converter, &field.layout, path.trim_end_matches('.'), input)
    });
    values.collect::<Result<_>>().map(Value::List)
}

fn scalar(layout: &KeyLayout) -> Option<Scalar> {
    use KeyLayout as Layout;
    Some(match layout {
        Layout::Basic(KeyKind::Unit) => return None,
        Layout::Basic(KeyKind::Bool) => Scalar::Bool,
        Layout::Basic(KeyKind::Bytes) => Scalar::Bytes,
        Layout::Basic(KeyKind::String) | Layout::Char | Layout::Lowercase | Layout::Path => {
            Scalar::Text
        }
        Layout::Basic(KeyKind::U128 | KeyKind::Unsigned) => Scalar::Unsigned(128),
        Layout::Basic(_) => Scalar::Signed(128),
        Layout::F32 | Layout::F64 => Scalar::Float,
        Layout::Decimal => Scalar::Decimal,
        Layout::Uuid => Scalar::Uuid,
        Layout::Instant
        | Layout::SystemTime
        | Layout::Timestamp
        | Layout::Units { epoch: Some(_), .. } => Scalar::Time(TimeForm::Rfc3339),
        Layout::DateTime => Scalar::Time(TimeForm::Civil { is_tuple: false }),
        Layout::Date => Scalar::Time(TimeForm::Date { is_tuple: false }),
        Layout::TimeOfDay => Scalar::Time(TimeForm::Time { is_tuple: false }),
        Layout::Duration | Layout::SignedDuration | Layout::Units { .. } => {
            Scalar::Duration(DurationForm::Seconds)
        }
        _ => return None,
    })
}
