//! The conversion of a table's rows: the contents, the id, and the check that no value is left out.

use std::collections::BTreeSet;

use bonsaidb_core::Result;
use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::key::{KeyKind, KeyLayout};
use bonsaidb_core::serialization::Value;

use super::fields::{Field, Mapping};
use super::form::Form;
use super::search::Search;
use super::time::{AMBIGUOUS, TimeForm, is_ambiguous};
use super::types::Codec;
use crate::Cell;
use crate::error::invalid;
use crate::import::source::Role;

/// The converter of one table.
pub(super) struct Table<'a> {
    codec: &'a Codec<'a>,
    mapping: &'a Mapping,
    search: Search<'a>,
    /// The column that has whole documents.
    whole: Option<usize>,
}

impl<'a> Table<'a> {
    pub fn new(codec: &'a Codec<'a>, mapping: &'a Mapping) -> Result<Self> {
        let whole = mapping
            .columns
            .iter()
            .position(|column| column.role == Role::Document);
        let fields = if whole.is_some() {
            Vec::new()
        } else {
            Field::bind(codec, mapping)?
        };
        Ok(Self {
            codec,
            mapping,
            search: Search::new(codec, &mapping.columns, fields),
            whole,
        })
    }

    pub fn convert(&mut self, cells: &[Cell<'_>]) -> Result<FromJson> {
        let (mut document, mut unused) = (self.read(cells)?, BTreeSet::new());
        while !document.ignored.is_empty() && self.take_unused(&mut document, cells, &mut unused)? {
            // The search for unknown fields stops after a few, so empty ones could hide another.
            document = self.read(&without(cells, &unused))?;
        }
        let Mapping {
            columns,
            ids,
            renumbers,
            ..
        } = self.mapping;
        let is_field = |id: &usize| {
            !unused.contains(id) && self.search.fields.iter().any(|field| field.column == *id)
        };
        let has_natural_id = document.id.is_some()
            && ids
                .iter()
                .all(|id| columns[*id].role == Role::Id || is_field(id));
        if !(*renumbers || has_natural_id || ids.iter().all(|id| cells[*id].is_null())) {
            self.codec
                .types
                .keep_id(&mut document, &columns[ids[0]].name, self.id(cells))?;
        }
        Ok(document)
    }

    fn read(&mut self, cells: &[Cell<'_>]) -> Result<FromJson> {
        if let Some(whole) = self.whole {
            let mut json = String::new();
            let forms = if cells[whole].is_null() {
                &[Form::Literal("null")][..]
            } else {
                &[Form::Json, Form::Plain]
            };
            forms
                .iter()
                .find_map(|form| form.write(cells[whole], &mut json));
            return self.codec.read(&json);
        }
        if self
            .search
            .fields
            .last()
            .is_none_or(|field| field.keys.len() == 1)
        {
            return self.search.read(cells);
        }
        // A nested struct whose cells are all empty is `None`, if the type allows that.
        let mut empty = BTreeSet::new();
        for depth in 1..self
            .search
            .fields
            .iter()
            .map(|field| field.keys.len())
            .max()
            .unwrap_or_default()
        {
            let structs = self
                .search
                .fields
                .chunk_by(|one, next| one.keys.get(..depth) == next.keys.get(..depth));
            let structs = structs.filter(|fields| {
                fields
                    .iter()
                    .all(|field| field.keys.len() > depth && cells[field.column].is_null())
            });
            empty.extend(structs.flatten().map(|field| field.column));
        }
        self.search
            .read(&without(cells, &empty))
            .or_else(|_| self.search.read(cells))
    }

    /// Moves the columns that the type has ignored to `unused`, and fails if one has a value. Returns whether there were several.
    fn take_unused(
        &self,
        document: &mut FromJson,
        cells: &[Cell<'_>],
        unused: &mut BTreeSet<usize>,
    ) -> Result<bool> {
        let (before, mut ignored) = (
            unused.len(),
            document.ignored.drain(..).collect::<BTreeSet<_>>(),
        );
        for (index, field) in self.search.fields.iter().enumerate() {
            if !ignored.remove(&field.path) {
                continue;
            }
            if !cells[field.column].is_null() && !self.mapping.ids.contains(&field.column) {
                return Err(self.search.bad_cell(
                    cells,
                    index,
                    "the type has no such field. Use `rename` or `ignore`",
                ));
            }
            unused.insert(field.column);
        }
        document.ignored.extend(ignored);
        Ok(unused.len() > before + 1)
    }

    /// Encodes the id of a row.
    fn id(&self, cells: &[Cell<'_>]) -> Result<Vec<u8>> {
        let types = self.codec.types;
        match (&self.mapping.ids[..], types.id) {
            (&[column], layout) => {
                layout
                    .encode(&key_value(cells[column], layout)?)
                    .or_else(|error| match cells[column] {
                        Cell::Text(text) | Cell::Untyped(text) => {
                            let from_json =
                                Json::parse(text.as_bytes()).and_then(|json| types.encode_id(json));
                            from_json.or_else(|_| layout.parse(text)).or(Err(error))
                        }
                        _ => Err(error),
                    })
            }
            (columns, KeyLayout::Composite(fields)) if columns.len() == fields.len() => {
                let parts = columns
                    .iter()
                    .zip(fields)
                    .map(|(column, field)| key_value(cells[*column], &field.layout));
                types.id.encode(&Value::List(parts.collect::<Result<_>>()?))
            }
            (columns, layout) => Err(invalid(format_args!(
                "the id has {} columns, and its type is {layout}",
                columns.len()
            ))),
        }
    }
}

/// Returns a row in which these columns are missing.
fn without<'c>(cells: &[Cell<'c>], columns: &BTreeSet<usize>) -> Vec<Cell<'c>> {
    let mut cells = cells.to_vec();
    for column in columns {
        cells[*column] = Cell::Missing;
    }
    cells
}

/// Converts a cell to the value that [`KeyLayout::encode`] takes.
fn key_value(cell: Cell<'_>, layout: &KeyLayout) -> Result<Value> {
    let form = match layout {
        KeyLayout::Option(_) if cell.is_null() => return Ok(Value::None),
        KeyLayout::Option(inner) => return key_value(cell, inner),
        KeyLayout::Basic(KeyKind::Bool) => Form::Bool,
        KeyLayout::Instant
        | KeyLayout::SystemTime
        | KeyLayout::Timestamp
        | KeyLayout::Units { epoch: Some(_), .. } => Form::Time(TimeForm::Rfc3339),
        KeyLayout::DateTime => Form::Time(TimeForm::Civil),
        KeyLayout::Date => Form::Time(TimeForm::Date),
        _ => Form::Absent,
    };
    if matches!(form, Form::Time(_)) && is_ambiguous(cell) {
        return Err(invalid(AMBIGUOUS));
    }
    let mut converted = String::new();
    Ok(
        match form
            .write(cell, &mut converted)
            .map_or(cell, |()| Cell::Json(&converted))
        {
            Cell::Missing | Cell::Null => Value::None,
            Cell::Integer(number) => number.to_string().into(),
            Cell::Real(number) => number.to_string().into(),
            Cell::Text(text) | Cell::Untyped(text) => text.into(),
            Cell::Blob(bytes) if *layout == KeyLayout::Uuid => hex::encode(bytes).into(),
            Cell::Blob(bytes) => bytes.to_vec().into(),
            Cell::Json(text) => {
                Value::from_serialize(&Json::parse(text.as_bytes())?).map_err(invalid)?
            }
        },
    )
}
