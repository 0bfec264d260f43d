//! The definition of an exported table, and the conversion of a document to its row.

use std::borrow::Cow;
use std::collections::HashMap;

use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::{Error, Result};
use serde::{Deserialize, Serialize};

use super::column_type::{ColumnType, Datum};
use crate::dump::envelope::Envelope;
use crate::dump::manifest::{Hint, Outline};

/// The definition of a table. A SQLite export stores it as JSON, so its serialized form is a file format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Table {
    pub collection: String,
    /// The version of the rows that name none.
    pub version: u16,
    /// The JSON of the greatest id that the collection ever had.
    pub id_counter: Option<String>,
    pub columns: Vec<Column>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(clippy::struct_field_names)] // `type` is a keyword.
pub struct Column {
    pub name: String,
    #[serde(rename = "type")]
    pub column_type: ColumnType,
    pub role: Role,
    /// Whether a field has numbers or booleans.
    #[serde(skip)]
    pub has_scalars: bool,
}

/// The part of an envelope that a column holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    Id,
    /// The next field of a composite id, with its name unless the id is a tuple.
    IdPart(Option<String>),
    /// A field that equals the id.
    IdAndField(String),
    /// A field. `NULL` is `null`, unless the column [`Absent`](Self::Absent) lists the field.
    Field(String),
    /// A field that is never `null`: `NULL` means that the document lacks it.
    SparseField(String),
    /// A list of the [`Field`](Self::Field)s that the document lacks.
    Absent,
    /// An object with the fields that have no column.
    MoreFields,
    /// A whole document that has no named fields.
    Document,
    Version,
    Stored,
}

#[cfg(feature = "sqlite")]
impl Role {
    pub const fn is_id(&self) -> bool {
        matches!(self, Self::Id | Self::IdPart(_) | Self::IdAndField(_))
    }
}

/// An envelope, split into the values that columns hold.
pub struct Record<'a> {
    pub envelope: Envelope<'a>,
    pub id: Json<'a>,
    /// Empty unless the id is composite.
    pub id_parts: Vec<Json<'a>>,
    /// `None` unless the document is an object with distinct names.
    pub fields: Option<Vec<(Cow<'a, str>, Json<'a>)>>,
}

impl<'a> Record<'a> {
    pub fn new(envelope: Envelope<'a>, outline: &Outline) -> Result<Self> {
        let id = envelope
            .id
            .ok_or_else(|| Error::invalid_json("a line of the dump has no id"))?;
        let id_parts = match named_fields(id) {
            Some(fields) => fields.into_iter().map(|(_, part)| part).collect(),
            None if id.as_str().starts_with('[') => id.children().collect(),
            None => Vec::new(),
        };
        let id_parts = id_parts
            .into_iter()
            .zip(&outline.id_parts)
            .map(|(part, (_, hint))| unquoted(part, *hint));
        Ok(Self {
            envelope,
            id: unquoted(id, outline.id),
            id_parts: id_parts.collect(),
            fields: envelope.doc.and_then(named_fields),
        })
    }

    /// Returns the document, if it has no named fields.
    pub fn whole_document(&self) -> Option<Json<'a>> {
        self.envelope.doc.filter(|_| self.fields.is_none())
    }
}

/// Removes the quotes that large integers have in ids.
fn unquoted(id: Json<'_>, hint: Hint) -> Json<'_> {
    match hint {
        Hint::Integer => Json::parse(id.as_str().trim_matches('"').as_bytes()).unwrap_or(id),
        _ => id,
    }
}

fn named_fields(value: Json<'_>) -> Option<Vec<(Cow<'_, str>, Json<'_>)>> {
    let fields = value.fields()?;
    let mut names = fields.iter().map(|(name, _)| name).collect::<Vec<_>>();
    names.sort_unstable();
    names.dedup();
    let is_form = matches!(names[..], [name] if name.starts_with('$'));
    (names.len() == fields.len() && !is_form).then_some(fields)
}

/// Returns the JSON of an object, from the JSON of its values.
pub fn object<'a>(fields: impl IntoIterator<Item = (&'a str, impl AsRef<str>)>) -> String {
    let fields = fields
        .into_iter()
        .map(|(name, value)| format!("{}:{}", serde_json::Value::from(name), value.as_ref()));
    format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
}

impl Table {
    /// Returns the cells of a document that the inference of this table has seen.
    pub fn row(&self, record: &Record<'_>) -> Vec<Datum> {
        let fields = record.fields.iter().flatten();
        let mut unplaced = fields
            .clone()
            .map(|(name, value)| (&**name, *value))
            .collect::<HashMap<_, _>>();
        let (mut id_parts, mut absent) = (record.id_parts.iter().copied(), Vec::new());
        // The columns of fields precede `Absent` and `MoreFields`.
        let cells = self.columns.iter().map(
            |Column {
                 role, column_type, ..
             }| {
                let value = match role {
                    Role::Id => Some(record.id),
                    Role::IdPart(_) => id_parts.next(),
                    Role::IdAndField(name) | Role::SparseField(name) => unplaced.remove(&**name),
                    Role::Field(name) => {
                        let value = unplaced.remove(&**name);
                        absent.extend(
                            (value.is_none() && record.whole_document().is_none())
                                .then_some(&**name),
                        );
                        value
                    }
                    Role::Absent if !absent.is_empty() => {
                        return Datum::Text(serde_json::Value::from(&absent[..]).to_string());
                    }
                    Role::MoreFields if !unplaced.is_empty() => {
                        let more = fields
                            .clone()
                            .filter(|(name, _)| unplaced.contains_key(&**name));
                        return Datum::Text(object(
                            more.map(|(name, value)| (&**name, value.as_str())),
                        ));
                    }
                    Role::Absent | Role::MoreFields => None,
                    Role::Document => record.whole_document(),
                    Role::Version => record.envelope.version,
                    Role::Stored => record.envelope.stored,
                };
                let value =
                    value.filter(|value| value.as_str() != "null" || *role == Role::Document);
                value.map_or(Datum::Null, |value| column_type.datum(value))
            },
        );
        cells.collect()
    }
}
