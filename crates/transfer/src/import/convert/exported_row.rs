//! The conversion of a row of an exported table back to its envelope: the inverse of [`Table::row`]. The table's definition
//! gives each cell one meaning, so nothing is guessed.

use bonsaidb_core::internal::value::json::Json;

use super::input::Input;
use super::scalar::Scalar;
use super::time::{Hints, TimeForm};
use crate::Cell;
use crate::relational::column_type::ColumnType;
use crate::relational::table::{Column, Role, Table, object};

/// Returns the envelope of a row, or the reason why it has none.
pub(in crate::import) fn envelope(table: &Table, cells: &[Cell<'_>]) -> Result<String, String> {
    let (mut id, mut id_parts, mut version) =
        (String::new(), Vec::new(), table.version.to_string());
    let (mut fields, mut absent, mut whole, mut stored) =
        (Vec::new(), Vec::<String>::new(), None, None);
    for (
        Column {
            name,
            column_type,
            role,
            ..
        },
        &cell,
    ) in table.columns.iter().zip(cells)
    {
        let bad_cell = |expected| format!("column `{name}` has {cell}: expected {expected}");
        let json = to_json(*column_type, cell).ok_or_else(|| bad_cell("JSON"))?;
        match role {
            Role::Id => id = json,
            Role::IdPart(name) => id_parts.push((name.as_deref(), json)),
            Role::IdAndField(name) => {
                id.clone_from(&json);
                fields.push((name.clone(), json));
            }
            _ if cell == Cell::Null && !matches!(role, Role::Field(_)) => {}
            Role::Field(name) | Role::SparseField(name) => fields.push((name.clone(), json)),
            Role::Absent => {
                absent = serde_json::from_str(&json).map_err(|_| bad_cell("a list of names"))?;
            }
            Role::MoreFields => {
                let more = Json::parse(json.as_bytes())
                    .ok()
                    .and_then(Json::fields)
                    .ok_or_else(|| bad_cell("an object"))?;
                fields.extend(
                    more.into_iter()
                        .map(|(name, value)| (name.into_owned(), value.as_str().to_owned())),
                );
            }
            Role::Document => whole = Some(json),
            Role::Version => version = json,
            Role::Stored => stored = Some(json),
        }
    }
    fields.retain(|(name, json)| json != "null" || !absent.contains(name));
    let doc = match (whole, fields.iter().find(|(_, json)| json != "null")) {
        (Some(_), Some((name, _))) => {
            return Err(format!(
                "the row has both a whole document and the field `{name}`"
            ));
        }

        (whole, _) => {
            whole.unwrap_or_else(|| object(fields.iter().map(|(name, json)| (&**name, json))))
        }
    };
    let id = composite_id(id_parts).unwrap_or(id);
    let parts = [
        ("id", Some(id)),
        ("rev", Some("null".to_owned())),
        ("version", Some(version)),
        ("doc", Some(doc)),
        ("stored", stored),
    ];
    Ok(object(
        parts
            .into_iter()
            .filter_map(|(name, json)| Some((name, json?))),
    ))
}

fn composite_id(parts: Vec<(Option<&str>, String)>) -> Option<String> {
    Some(match parts.first()? {
        (Some(_), _) => object(
            parts
                .into_iter()
                .map(|(name, json)| (name.unwrap_or_default(), json)),
        ),
        (None, _) => format!(
            "[{}]",
            parts
                .into_iter()
                .map(|(_, json)| json)
                .collect::<Vec<_>>()
                .join(",")
        ),
    })
}

/// Converts a cell. One that an edit has given another type stays as it is, for the document's type to judge.
fn to_json(column_type: ColumnType, cell: Cell<'_>) -> Option<String> {
    let (input, mut json) = (Input::of_cell(cell).ok()?, String::new());
    let scalars: &[Scalar] = match (column_type, cell) {
        (ColumnType::Boolean, _) => &[Scalar::Bool],
        (ColumnType::Integer | ColumnType::Real | ColumnType::Number, Cell::Text(_)) => {
            &[Scalar::Signed(128), Scalar::Unsigned(128), Scalar::Float]
        }
        (ColumnType::ByteList, _) => &[Scalar::ByteList],
        (ColumnType::SystemTime, _) => &[Scalar::Time(TimeForm::SYSTEM_TIME)],
        (ColumnType::Instant, _) => &[Scalar::Time(TimeForm::Rfc3339)],
        (ColumnType::Json, Cell::Text(text)) => match Json::parse(text.as_bytes()) {
            Ok(json) => return Some(json.as_str().to_owned()),
            Err(_) if text.starts_with(['[', '{', '"']) => return None,
            Err(_) => &[],
        },
        _ => &[],
    };
    // The times of an export are in UTC, as are those of SQLite's functions.
    let utc = jiff::tz::TimeZone::UTC;
    let hints = Hints {
        unit: None,
        zone: Some(&utc),
    };
    if !scalars
        .iter()
        .any(|scalar| scalar.write(&input, hints, &mut json).is_ok())
    {
        input.write(&mut json);
    }
    Some(json)
}
