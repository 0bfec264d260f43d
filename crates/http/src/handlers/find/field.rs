//! The fields that a request selects, groups by or reduces, and the JSON of their values.

use std::fmt::Display;

use bonsaidb_core::Error;
use bonsaidb_core::internal::expr::evaluate::{Column, Conversion};
use bonsaidb_core::internal::expr::syntax::{DisplayPath, Path, Segment, parse_paths};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::internal::value::json::{id_json, write_portable};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::limits::QUERY_COLUMNS_MAX;
use bonsaidb_core::serialization::Value;

use super::CollectionQuery;
use crate::handlers::{Problem, Query, Result};

/// A path that is bound to a collection.
pub struct Field {
    /// Its name in the response.
    pub name: String,
    pub path: Path,
    pub column: Column,
    /// The path as the request has it, which leads into the JSON of a document.
    json_path: Path,
    conversion: Option<Conversion>,
}

impl CollectionQuery {
    pub(super) fn field(&self, json_path: Path) -> Result<Field> {
        let (path, conversion) = self.evaluator.translate_path(&json_path)?;
        Ok(Field {
            name: DisplayPath(&json_path).to_string(),
            column: self.evaluator.group_key(&path)?,
            path,
            json_path,
            conversion,
        })
    }

    /// Takes a parameter that lists paths.
    pub(super) fn take_fields(&self, parameters: &mut Query, name: &str) -> Result<Vec<Field>> {
        let fields = parameters.take_with(name, |text| {
            limited(parse_paths(text)?)?
                .into_iter()
                .map(|path| self.field(path))
                .collect()
        });
        Ok(fields?.unwrap_or_default())
    }
}

/// Fails if a list has more fields than a query may have.
pub fn limited<T>(fields: Vec<T>) -> Result<Vec<T>> {
    if fields.len() > QUERY_COLUMNS_MAX {
        return Err(Problem::invalid(format!(
            "a list is limited to {QUERY_COLUMNS_MAX} fields"
        )));
    }
    Ok(fields)
}

impl Field {
    /// Returns the field's part of a document's JSON, or `None` if it is absent or computed.
    pub fn within<'a>(&self, document: Json<'a>) -> Option<Json<'a>> {
        self.json_path
            .iter()
            .try_fold(document, |json, segment| match segment {
                Segment::Name(name) => Some(
                    json.fields()?
                        .into_iter()
                        .find(|(other, _)| other == name)?
                        .1,
                ),
                Segment::Index(index) if json.as_str().starts_with('[') => {
                    let start = if *index < 0 {
                        json.children().count()
                    } else {
                        0
                    };
                    json.children()
                        .nth(start.checked_add_signed((*index).try_into().ok()?)?)
                }
                _ => None,
            })
    }

    /// Returns the JSON of one of its values.
    pub fn json(&self, value: &Value) -> Result<Vec<u8>, Error> {
        if let Some(conversion) = &self.conversion {
            return match conversion.to_stored(value) {
                Err(_) if *value == Value::None => untyped_json(value),
                // A typed document has its bytes as a list.
                Ok(Value::Bytes(bytes)) => serde_json::to_vec(&bytes).map_err(Error::internal),
                Ok(stored @ Value::Float(_)) if stored == *value => self.own_json(value),
                stored => untyped_json(&stored?),
            };
        }
        self.own_json(value)
    }

    /// Returns the JSON of its least or greatest value. `None` means that there is none.
    pub fn extreme_json(&self, value: &Value) -> Result<Vec<u8>, Error> {
        match value {
            Value::None => untyped_json(value),
            _ => self.json(value),
        }
    }

    fn own_json(&self, value: &Value) -> Result<Vec<u8>, Error> {
        match (self.column.layout(), value) {
            #[allow(clippy::cast_possible_truncation)] // It was an `f32`.
            (Some(KeyLayout::F32), Value::Float(number)) if number.is_finite() => {
                serde_json::to_vec(&(*number as f32)).map_err(Error::internal)
            }
            (layout, _) if self.path == [Segment::Id] => {
                Ok(id_json(layout.as_ref(), &self.column.encode_key(value)?)
                    .to_string()
                    .into_bytes())
            }
            // Some crates serialize an instant as a tuple, unless an attribute of the field asks for RFC 3339.
            (Some(layout @ KeyLayout::Instant), Value::Text(_) | Value::List(_)) => {
                let key = self.column.encode_key(value)?;
                untyped_json(&layout.decode(&key[key.len().saturating_sub(INSTANT_BYTES)..])?)
            }
            _ => untyped_json(value),
        }
    }
}

/// The length of the key of an instant, which follows the tags of its options.
const INSTANT_BYTES: usize = 12;

/// Returns the JSON of a value by itself.
pub fn untyped_json(value: &Value) -> Result<Vec<u8>, Error> {
    let mut json = Vec::new();
    write_portable(value, &mut json)?;
    Ok(json)
}

/// Appends an object with these names and JSON values, in their order.
pub fn write_object(
    fields: impl Iterator<Item = (impl Display, Result<Vec<u8>, Error>)>,
    json: &mut Vec<u8>,
) -> Result<(), Error> {
    json.push(b'{');
    for (name, value) in fields {
        serde_json::to_writer(&mut *json, &name.to_string()).map_err(Error::internal)?;
        json.push(b':');
        json.append(&mut value?);
        json.push(b',');
    }
    json.pop_if(|last| *last == b',');
    json.push(b'}');
    Ok(())
}
