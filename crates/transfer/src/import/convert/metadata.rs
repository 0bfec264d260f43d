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
        // A field has the first choice of a name.
        let find = |name, second| {
            if mapping.columns.iter().any(|one| one.name == name) {
                find(second).or_else(|| find(name))
            } else {
                None
            }
        };
        Self {
            absent: find("_absent", "_absent_2"),
            version: find("_version", "_version_2").filter(|_| types.version > 1),
            current_version: types.version,
        }
    }

    pub fn has(self, column: usize) -> bool {
        [self.absent, self.version].contains(&Some(column))
    }

    /// Checks the version of a row, and marks the cells of its absent fields.
    pub fn apply(self, mapping: &Mapping, cells: &mut [Cell<'_>]) -> Result<()> {
        let text = |column: Option<usize>| {
            let column = column.filter(|column| !cells[*column].is_null())?;
            let input = Input::of_cell(cells[column]).unwrap_or(Input::Null);
            Some((column, input.digits().unwrap_or_default().into_owned()))
        };
        let current = self.current_version;
        if let Some((column, version)) = text(self.version)
            && version.parse() != Ok(current)
        {
            let reason =
                format!("the type has version {current}, and a table of another is not converted");
            return Err(bad_cell(mapping, cells, column, &reason));
        }
        if let Some((column, names)) = text(self.absent) {
            let reason = "an export lists columns there. Use `rename` or `ignore`";
            let names: std::collections::BTreeSet<String> = serde_json::from_str(&names)
                .map_err(|_| bad_cell(mapping, cells, column, reason))?;
            for name in names {
                let absent = mapping
                    .former_names
                    .get(&name)
                    .copied()
                    .or_else(|| mapping.columns.iter().position(|one| one.name == name));
                match absent.and_then(|absent| cells.get_mut(absent)) {
                    Some(cell) if cell.is_null() => *cell = Cell::Missing,
                    Some(_) => {}
                    None => return Err(bad_cell(mapping, cells, column, reason)),
                }
            }
        }
        Ok(())
    }
}
