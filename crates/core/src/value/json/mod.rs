//! JSON access to typed documents: lossless serialization and parsing, and merge patches.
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
mod probe;
mod read;
mod rounded;
mod slot;
mod spans;
mod unknown_fields;
mod untyped;

#[cfg(test)]
mod tests;
#[cfg(test)]
mod work_tests;
mod write;

use std::fmt::Display;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use self::node::Json;
use self::patch::Absent;
pub use self::probe::{Answer, Culprit, Failure, Probe};
use self::read::{Mode, Reading, format_path};
pub(crate) use self::slot::{Slot, Writable};
use self::spans::Spans;
pub use self::untyped::{decode, id_json, key_json, to_tree, value_to_string, write_portable};
use self::write::{Style, Writer};
pub use crate::value::untyped_key::quote_large_integers;
use crate::{Error, Result};

const LOSSY_FORM: &str = "a field cannot hold its `$number` or `$some`: to store that object \
                          literally, write it as a `$map`";

/// A deserialized value, and the input fields that it ignored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read<T> {
    /// The value.
    pub value: T,
    /// The paths of the fields that its type does not have, such as `address.zip`. Of very many nested ones, it has the first.
    pub ignored: Vec<String>,
}

/// Appends the JSON of `value` to `json`.
///
/// # Errors
///
/// [`Error::InvalidJson`] if the value's `Serialize` fails.
pub fn write<T: Serialize + DeserializeOwned>(value: &T, json: &mut Vec<u8>) -> Result<()> {
    write_erased(value, &mut None::<T>, json)
}

pub(crate) fn write_erased(
    value: &dyn Writable,
    scratch: &mut dyn Slot,
    json: &mut Vec<u8>,
) -> Result<()> {
    let start = json.len();
    let mut writer = Writer::new(json);
    value.write(&mut writer).map_err(invalid)?;
    // Within an untagged enum or a flattened struct, serde does not read the key `"1"` as a number, nor a list as bytes.
    let ambiguous = writer.ambiguous;
    let mut comes_back = |json| {
        let read = Json::parse(json)
            .and_then(|json| read_in(json.with(&Spans::new(json.as_str())), scratch).map(drop));
        read.is_ok() && rewrite(scratch).is_some_and(|again| again.ambiguous == ambiguous)
    };
    if ambiguous > 0 && !comes_back(&json[start..]) {
        json.truncate(start);
        let mut writer = Writer::new(json).with_style(Style::Exact);
        value.write(&mut writer).map_err(invalid)?;
    }
    Ok(())
}

/// Reads a value, with its forms.
///
/// # Errors
///
/// [`Error::InvalidJson`], which names the field at fault.
pub fn read<T: Serialize + DeserializeOwned>(json: &[u8]) -> Result<Read<T>> {
    let mut slot = None;
    let ignored = read_erased(Json::parse(json)?, &mut slot)?;
    let value = slot.expect("a successful read fills the slot");
    Ok(Read { value, ignored })
}

pub(crate) fn read_erased(json: Json<'_>, slot: &mut dyn Slot) -> Result<Vec<String>> {
    json.indexed(|json| {
        let reading = read_in(json, slot)?;
        reading.find_dropped(json, slot)?;
        Ok(reading.ignored())
    })
}

pub(crate) fn ask(json: Json<'_>, slot: &mut dyn Slot) -> Vec<Answer> {
    probe::answers(|| json.indexed(|json| slot.fill(Reading::new(Mode::Forms).root(json))))
}

pub(crate) fn failure(json: Json<'_>, slot: &mut dyn Slot) -> Option<Failure> {
    let read = json.indexed(|json| slot.fill(Reading::new(Mode::Forms).root(json)));
    Some(read.err()?.into_failure())
}

/// Reads a value that has no forms, such as the body of a request.
///
/// # Errors
///
/// The errors of [`read()`].
pub fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T> {
    let json = Json::parse(json)?;
    let spans = Spans::new(json.as_str());
    let reading = Reading::new(Mode::Literal);
    T::deserialize(reading.root(json.with(&spans))).map_err(|error| reading.explain(&error))
}

/// Returns `value` after a JSON merge patch (RFC 7396): `null` removes a field, and fields that the patch omits are
/// unchanged. Beyond the RFC, a patch that names another variant of an enum replaces the present one.
///
/// # Errors
///
/// The errors of [`read()`], also if the patch sets a field that the type does not have.
pub fn patch<T: Serialize + DeserializeOwned>(value: &T, patch: &[u8]) -> Result<T> {
    let mut slot = None;
    patch_erased(value, patch, &mut slot)?;
    Ok(slot.expect("a successful patch fills the slot"))
}

pub(crate) fn patch_erased(value: &dyn Writable, patch: &[u8], slot: &mut dyn Slot) -> Result<()> {
    let (patch, mut before, mut literal) = (Json::parse(patch)?, Vec::new(), Vec::new());
    write_erased(value, slot, &mut before)?;
    let before = Json::parse(&before)?;
    let before_spans = Spans::new(before.as_str());
    let apply = |patch: Json<'_>, absent, slot: &mut dyn Slot| {
        let patch_spans = Spans::new(patch.as_str());
        let (patch, mut after) = (patch.with(&patch_spans), Vec::new());
        patch::merge(Some(before.with(&before_spans)), patch, absent, &mut after)
            .map_err(invalid)?;
        let after = Json::parse(&after)?;
        let after_spans = Spans::new(after.as_str());
        let (after, reading) = (after.with(&after_spans), Reading::new(Mode::Patched));
        slot.read(&reading, after)?;
        reading.find_dropped(after, slot)?;
        let unknown = patch::first_named(patch, &reading.ignored.borrow(), 0).map(format_path);
        Ok::<_, Error>((unknown, holds_forms(slot, &reading)))
    };
    let mut applied = apply(patch, Absent::Unchanged, slot);
    if !matches!(applied, Ok((.., true))) {
        // The patch alone is taken literally: the forms of the document stay forms.
        patch::escape(patch.with(&Spans::new(patch.as_str())), &mut literal).map_err(invalid)?;
        applied = apply(Json::parse(&literal)?, Absent::Unchanged, slot).or(applied);
    }
    let (mut unknown, true) = applied? else {
        return Err(invalid(LOSSY_FORM));
    };
    if unknown.is_none() && patch.as_str().contains("null") {
        let probed = apply(patch, Absent::BecomesNull, &mut *slot.scratch());
        unknown = probed.ok().and_then(|(unknown, _)| unknown);
    }
    match unknown {
        Some(field) if field.starts_with('$') => {
            Err(invalid_field(field, "there is no such operator or field"))
        }
        Some(field) => Err(invalid_field(field, "there is no such field")),
        None => Ok(()),
    }
}

/// Interprets the forms in `json` if the type can hold their values, and otherwise reads them as plain objects.
fn read_in<'de>(json: Json<'de>, slot: &mut dyn Slot) -> Result<Reading<'de>> {
    let reading = Reading::new(Mode::Forms);
    let result = slot.read(&reading, json);
    if reading.has_forms.get() && !(result.is_ok() && holds_forms(slot, &reading)) {
        let literal = Reading::new(Mode::Literal);
        if slot.read(&literal, json).is_ok() {
            return Ok(literal);
        }
        return result.and_then(|()| Err(invalid(LOSSY_FORM)));
    }
    result.map(|()| reading)
}

/// Returns whether the value has the non-finite numbers and `Some`s that it was read from.
fn holds_forms(slot: &dyn Slot, reading: &Reading<'_>) -> bool {
    !reading.has_forms.get()
        || rewrite(slot).is_some_and(|again| {
            again.numbers >= reading.numbers.get() && again.somes >= reading.somes.get()
        })
}

/// The JSON of a value that was read, and the counts of its [`Writer`].
struct Rewritten {
    json: Vec<u8>,
    ambiguous: usize,
    numbers: usize,
    somes: usize,
}

fn rewrite(slot: &dyn Slot) -> Option<Rewritten> {
    let mut json = Vec::new();
    let mut writer = Writer::new(&mut json);
    slot.value()?.write(&mut writer).ok()?;
    Some(Rewritten {
        ambiguous: writer.ambiguous,
        numbers: writer.numbers,
        somes: writer.somes,
        json,
    })
}

fn invalid(error: impl Display) -> Error {
    Error::invalid_json(error)
}

fn invalid_field(path: String, problem: impl Display) -> Error {
    Error::InvalidJson {
        message: format!("{path}: {problem}"),
        field: Some(path),
    }
}
