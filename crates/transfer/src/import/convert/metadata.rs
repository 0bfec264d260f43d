//! [`Metadata`]: the columns of an exported CSV file that describe a row, and are no fields.

use bonsaidb_core::Result;

use super::input::Input;
use super::mapping::{Mapping, bad_cell};
use super::types::Types;
use crate::Cell;
use crate::import::source::Role;

#[derive(Clone, Copy)]
pub(super) struct Metadata {
    /// The column with the names of the fields that a document lacks.
    pub absent: Option<usize>,
    /// The column with the version of its type.
    pub version: Option<usize>,
    current_version: u16,
}

impl Metadata {
    pub fn new(mapping: &Mapping, types: Types<'_>) -> Self {
        let find = |name| {
            let mut columns = mapping.columns.iter();
            columns
                .position(|one| one.name == name && one.role != Role::Ignored)
                .filter(|_| !types.declares(name))
        };
        Self {
            absent: find("_absent"),
            version: find("_version").filter(|_| types.version > 1),
            current_version: types.version,
        }
    }

    pub fn has(self, column: usize) -> bool {
        [self.absent, self.version].contains(&Some(column))
    }

    /// Checks the version of a row, and marks the cells of its absent fields. `find` returns the column of a field.
    pub fn apply(
        self,
        mapping: &Mapping,
        cells: &mut [Cell<'_>],
        find: impl Fn(&str) -> Option<usize>,
    ) -> Result<()> {
        let text = |column: Option<usize>| {
            let column = column.filter(|column| !cells[*column].is_null())?;
            let input = Input::of_cell(cells[column]).unwrap_or(Input::Null);
            Some((column, input.digits().unwrap_or_default().into_owned()))
        };
        let current = self.current_version;
        if let Some((column, version)) = text(self.version)
            && version.parse() != Ok(current)
        {
            let reason = format!(
                "the type has version {current}. Only SQLite and JSON lines convert older ones: export those"
            );
            return Err(bad_cell(mapping, cells, column, &reason));
        }
        if let Some((column, names)) = text(self.absent) {
            let reason = "an export lists columns there. Use `rename` or `ignore`";
            let names: Vec<String> = serde_json::from_str(&names)
                .map_err(|_| bad_cell(mapping, cells, column, reason))?;
            for column in names.iter().filter_map(|name| find(name)) {
                if cells[column].is_null() {
                    cells[column] = Cell::Missing;
                }
            }
        }
        Ok(())
    }
}
