//! The conversion of a table's rows: the contents, the id, and the check that no value is left out.

use std::collections::HashMap;

use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::internal::value::json::{Culprit, Failure, Json};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::{Error, Result};

use super::converter::Converter;
use super::id;
use super::input::Input;
use super::mapping::{Mapping, NO_SUCH_FIELD, bad_cell};
use super::metadata::Metadata;
use super::names::folded;
use super::row::{Item, Part};
use crate::Cell;
use crate::error::invalid;
use crate::import::source::Role;

/// The columns of one table.
pub(super) struct Table<'a> {
    mapping: &'a Mapping,
    fields: Vec<Part<'a>>,
    /// The columns of the fields, by their names and by their folded names.
    by_name: HashMap<String, usize>,
    /// The column that has whole documents.
    whole: Option<usize>,
    metadata: Metadata,
}

impl<'a> Table<'a> {
    pub fn new(converter: &mut Converter<'a>) -> Result<Self> {
        let (mapping, version) = (converter.mapping, converter.types.version);
        let metadata = Metadata::new(mapping, converter.types);
        if version > 1 && metadata.version.is_none() {
            converter.warnings.insert(format!(
                "there is no column `_version`, so the rows are read as version {version} of \
                 the type"
            ));
        }
        let role = |column: &usize| mapping.columns[*column].role;
        let all = 0..mapping.columns.len();
        let mut fields: Vec<_> = all
            .clone()
            .filter(|one| !matches!(role(one), Role::Id | Role::Ignored | Role::Document))
            .filter(|one| !metadata.has(*one))
            .collect();
        // A type that denies unknown fields stops at an id that it lacks.
        fields.sort_by_key(|column| role(column) == Role::IdAndField);
        let mut by_name = HashMap::new();
        for &column in &fields {
            let name = &mapping.columns[column].name;
            if let Some(other) = by_name.insert(name.clone(), column) {
                return Err(invalid(format_args!(
                    "columns {} and {} are both the field `{name}`",
                    other + 1,
                    column + 1
                )));
            }
        }
        for &column in &fields {
            by_name
                .entry(folded(&mapping.columns[column].name))
                .or_insert(column);
        }
        let whole = all
            .into_iter()
            .find(|column| role(column) == Role::Document);
        Ok(Self {
            mapping,
            fields: Part::group(mapping, &fields, 0),
            by_name,
            whole,
            metadata,
        })
    }

    pub fn convert(
        &self,
        converter: &mut Converter<'_>,
        cells: &mut [Cell<'_>],
    ) -> Result<FromJson> {
        self.metadata.apply(self.mapping, cells)?;
        let cells = &*cells;
        let read = converter.read(&self.item(cells)?, cells, None);
        let read = read.map_err(|error| {
            if converter.has_refused {
                error
            } else {
                self.explain(error, converter.failure().as_ref(), cells)
            }
        })?;
        let (mut document, mut omits_id) = (read.document, read.omits_id || self.whole.is_some());
        let Mapping {
            columns,
            ids,
            renumbers,
            ..
        } = self.mapping;
        for path in std::mem::take(&mut document.ignored) {
            let nested = || {
                self.by_name.iter().filter(|(name, _)| {
                    name.strip_prefix(&path)
                        .is_some_and(|rest| rest.starts_with('.'))
                })
            };
            let fullest = || {
                nested()
                    .map(|(_, column)| *column)
                    .min_by_key(|column| (cells[*column].is_null(), *column))
            };
            match self.column(&path).or_else(fullest) {
                Some(column) if ids.contains(&column) => omits_id = true,
                Some(column) if cells[column].is_null() => {}
                Some(column) => return Err(bad_cell(self.mapping, cells, column, NO_SUCH_FIELD)),
                None => document.ignored.push(path),
            }
        }
        let has_natural_id = document.id.is_some() && !omits_id;
        // The collection cannot assign a composite id, so that error names the empty column.
        let is_composite = ids.len() > 1 && matches!(converter.types.id, KeyLayout::Composite(_));
        let is_empty =
            ids.iter().all(|id| cells[*id].is_null()) && (!is_composite || document.id.is_some());
        if !(*renumbers || has_natural_id || is_empty) {
            let part = |id: &usize| {
                Ok((
                    &*columns[*id].name,
                    Input::of_cell(cells[*id]).map_err(invalid)?,
                ))
            };
            let id = id::encode(
                converter,
                &ids.iter().map(part).collect::<Result<Vec<_>>>()?,
            );
            converter
                .types
                .keep_id(&mut document, &columns[ids[0]].name, id)?;
        }
        Ok(document)
    }

    /// Returns the whole document of a row, if it has one, or else its fields.
    fn item<'c>(&'c self, cells: &[Cell<'c>]) -> Result<Item<'c>> {
        let fields = Item::Columns(&self.fields);
        let Some(whole) = self.whole else {
            return Ok(fields);
        };
        let columns = || {
            self.by_name
                .values()
                .filter(|column| !self.mapping.ids.contains(column))
        };
        Ok(match cells[whole] {
            cell if cell.is_null() && columns().next().is_some() => fields,
            _ if columns().any(|column| !cells[*column].is_null()) => {
                return Err(invalid("the row has both a whole document and fields"));
            }
            Cell::Text(text) | Cell::Untyped(text) if text.starts_with('"') => {
                Json::parse(text.as_bytes()).map_or(Item::Column(whole), |json| {
                    Item::Value(Input::of_json(json))
                })
            }
            _ => Item::Column(whole),
        })
    }

    fn column(&self, path: &str) -> Option<usize> {
        self.by_name
            .get(path)
            .or_else(|| self.by_name.get(&folded(path)))
            .copied()
    }

    /// Adds the column to an error of the type, if that has its path, or quotes its value.
    fn explain(&self, error: Error, failure: Option<&Failure>, cells: &[Cell<'_>]) -> Error {
        let Error::InvalidJson { message, field } = &error else {
            return error;
        };
        let path = field.as_deref().unwrap_or_default();
        let reason = &**failure.map_or(message, |failure| &failure.reason);
        let (missing, variant) = match failure.and_then(|failure| failure.culprit.as_ref()) {
            Some(Culprit::MissingField(_)) => (Some(path), None),
            Some(Culprit::UnknownVariant(name)) => (None, Some(&**name)),
            None => (None, None),
        };
        let is_quoted = |cell: &Cell<'_>| match *cell {
            Cell::Text(text) | Cell::Untyped(text) => Some(text) == variant,
            _ => false,
        };
        let above = || {
            path.rmatch_indices(['.', '['])
                .find_map(|(end, _)| self.column(&path[..end]))
        };
        let empty = missing
            .and_then(|path| self.column(path))
            .filter(|column| cells[*column].bytes() == 0);
        let found = empty
            .map(|column| (column, "the field is no `Option`, and has no default"))
            .or_else(|| Some((self.column(field.as_ref()?)?, reason)))
            .or_else(|| {
                Some((
                    above().or_else(|| cells.iter().position(is_quoted))?,
                    message,
                ))
            });
        found
            .map(|(column, reason)| bad_cell(self.mapping, cells, column, reason))
            .unwrap_or(error)
    }
}
