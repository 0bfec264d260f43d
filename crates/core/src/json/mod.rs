//! Lossless JSON: reading what was written gives the same value.
//!
//! Values have the JSON that `serde_json` gives them. Those that it would change or refuse have a *form*, an object with one field:
//!
//! | value | JSON |
//! |---|---|
//! | infinite numbers, not-a-number | `{"$number": "inf"}`, `"-inf"`, `"NaN"` |
//! | `Some` of a value whose JSON is `null` | `{"$some": null}` |
//! | maps with keys that are no text, number or `bool` | `{"$map": [[key, value], ...]}` |
//! | objects whose only field has the name of a form | the same `$map` |
//!
//! `{"$bytes": "00ff"}`, and `{"$number": ".."}` of an integer beyond 64 bits, are read as well: programs without the types write them.
//! An object that looks like a form is read literally where the type cannot hold what the form stands for.

mod node;
mod patch;
mod read;
#[cfg(test)]
mod tests;
mod write;

use std::fmt::Display;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use self::node::Json;
use self::read::{Mode, Reading};
use self::write::Writer;
use crate::Error;

/// A value that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read<T> {
    /// The value.
    pub value: T,
    /// The paths of the fields that its type does not have, such as `address.zip`.
    pub ignored: Vec<String>,
}

/// Appends the JSON of `value` to `json`.
///
/// # Errors
///
/// [`Error::Other`] of origin `json` if the value's `Serialize` fails.
pub fn write<T: Serialize + DeserializeOwned>(value: &T, json: &mut Vec<u8>) -> Result<(), Error> {
    let start = json.len();
    let mut writer = Writer::new(json);
    value.serialize(&mut writer).map_err(invalid)?;
    // Within an untagged enum or a flattened struct, serde does not read the key `"1"` as a number.
    if writer.has_quoted_keys && read::<T>(&json[start..]).is_err() {
        json.truncate(start);
        let mut writer = Writer::new(json).without_quoting();
        value.serialize(&mut writer).map_err(invalid)?;
    }
    Ok(())
}

/// Reads a value, with its forms.
///
/// # Errors
///
/// [`Error::Other`] of origin `json`, which names the field at fault.
pub fn read<T: Serialize + DeserializeOwned>(json: &[u8]) -> Result<Read<T>, Error> {
    let (value, reading) = read_in(Json::parse(json)?, Mode::Forms)?;
    let ignored = reading.ignored(|_| true);
    Ok(Read { value, ignored })
}

/// Reads a value that has no forms, such as the body of a request.
///
/// # Errors
///
/// Those of [`read`].
pub fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T, Error> {
    Reading::new(Mode::Literal).value(Json::parse(json)?)
}

/// Returns `value` after a JSON merge patch (RFC 7396): `null` removes a field, and all that the patch does not name stays as it is.
/// Beyond the RFC, a patch that names another variant of an enum replaces the present one.
///
/// # Errors
///
/// Those of [`read`], also if the patch sets a field that the type does not have.
pub fn patch<T: Serialize + DeserializeOwned>(value: &T, patch: &[u8]) -> Result<T, Error> {
    let (patch, mut before, mut after) = (Json::parse(patch)?, Vec::new(), Vec::new());
    write(value, &mut before)?;
    patch::merge(Some(Json::parse(&before)?), patch, &mut after).map_err(invalid)?;
    let (value, reading) = read_in(Json::parse(&after)?, Mode::Patched)?;
    match reading.ignored(|steps| patch::names(patch, steps)).first() {
        Some(field) => Err(invalid(format_args!("{field}: there is no such field"))),
        None => Ok(value),
    }
}

/// Reads the forms of `json` as what they stand for if `T` holds that, and else literally.
fn read_in<T: Serialize + DeserializeOwned>(
    json: Json<'_>,
    mode: Mode,
) -> Result<(T, Reading<'_>), Error> {
    let reading = Reading::new(mode);
    let value = reading.value::<T>(json);
    let holds_forms = |value: &T| {
        let mut json = Vec::new();
        let mut writer = Writer::new(&mut json);
        value.serialize(&mut writer).is_ok() && writer.value_forms >= reading.value_forms()
    };
    if reading.has_forms() && !value.as_ref().is_ok_and(holds_forms) {
        let literal = Reading::new(Mode::Literal);
        if let Ok(value) = literal.value(json) {
            return Ok((value, literal));
        }
    }
    Ok((value?, reading))
}

fn invalid(error: impl Display) -> Error {
    Error::other("json", error)
}
