//! [`Mapping`]: the columns of a source, and the options that say what its values mean.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use bonsaidb_core as core;
use serde::{Deserialize, Serialize};

use super::input::Input;
use super::number::is_json_scalar;
use super::time::{Unit, parse_zone};
use crate::error::invalid;
use crate::import::batch::Batch;
use crate::import::source::{COLUMNS_MAX, Column, Role};
use crate::{Cell, Error, Result};

/// The size limit of all column names together.
const NAME_BYTES_MAX: usize = 256 << 10;

pub(super) const NO_SUCH_FIELD: &str = "the type has no such field. Use `rename` or `ignore`";

/// The columns of a source, after the options are applied.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::import) struct Mapping {
    pub columns: Vec<Column>,
    /// The indexes of the id's columns, in the order of its fields.
    pub ids: Vec<usize>,
    pub renumbers: bool,
    /// The indexes of the renamed columns, by their names in the source.
    pub former_names: BTreeMap<String, usize>,
    /// The fields of whole documents that must not be left out.
    pub strict_fields: HashSet<String>,
    /// The paths of those that are left out on purpose.
    pub ignored: BTreeSet<String>,
    /// The unit for each path, or one under `*` for all.
    pub units: BTreeMap<String, Unit>,
    pub zone: Option<String>,
    /// For each column that has had text: whether all of that was JSON in the first such batch.
    pub has_json: Vec<Option<bool>>,
}

impl Mapping {
    /// Returns the number of cells in a row.
    pub fn width(&self) -> usize {
        self.columns.len().max(1)
    }

    pub fn name_bytes(&self) -> usize {
        self.columns.iter().map(|column| column.name.len()).sum()
    }

    /// Returns whether the documents get the ids that a source with these columns gives them.
    pub fn keeps_ids_of(&self, original: &[Column]) -> bool {
        let ids = (0..original.len())
            .filter(|index| matches!(original[*index].role, Role::Id | Role::IdAndField));
        !self.renumbers && ids.eq(self.ids.iter().copied())
    }

    pub(super) fn unit(&self, path: &str) -> Option<Unit> {
        self.units
            .get(path)
            .or_else(|| self.units.get("*"))
            .copied()
    }

    pub(super) fn names_unit(&self, path: &str) -> bool {
        self.units.contains_key(path)
    }

    /// Returns a Bloom filter of the zone and the units, if there are any.
    pub fn hint_filter(&self) -> Option<u128> {
        let units = self
            .units
            .iter()
            .map(|(path, unit)| format!("{path}={unit:?}"));
        let hashes = units
            .chain(self.zone.clone())
            .map(|hint| twox_hash::XxHash3_128::oneshot(hint.as_bytes()));
        hashes
            .flat_map(|hash| [0, 8, 16, 24].map(|shift| 1 << ((hash >> shift) % 128)))
            .reduce(|all, bit| all | bit)
    }

    /// Decides the kind of each column that has its first text in this batch.
    pub fn infer_kinds(&mut self, batch: &Batch) {
        self.has_json.resize(self.columns.len(), None);
        let is_open: Vec<_> = self.has_json.iter().map(Option::is_none).collect();
        if !is_open.contains(&true) {
            return;
        }
        for (column, cell) in (0..is_open.len()).cycle().zip(batch.cells()) {
            if let Cell::Text(text) | Cell::Untyped(text) = cell
                && is_open[column]
                && !text.is_empty()
                && self.has_json[column] != Some(false)
            {
                self.has_json[column] = Some(
                    text == "null"
                        || is_json_scalar(text)
                        || Input::Untyped(text.into()).embedded().is_some(),
                );
            }
        }
    }

    pub fn check(&self) -> Result<()> {
        self.zone
            .as_deref()
            .map(parse_zone)
            .transpose()
            .map_err(Error::Input)?;
        let mut ids = HashSet::new();
        let problem = if self.columns.len() > COLUMNS_MAX || self.name_bytes() > NAME_BYTES_MAX {
            "a table is limited to 2,000 columns, and their names to 256 KiB"
        } else if !self
            .ids
            .iter()
            .all(|index| *index < self.columns.len() && ids.insert(index))
        {
            "the columns of the id must be distinct"
        } else if self.units.len() > 1 && self.units.contains_key("*") {
            // A misspelt name would get the other unit.
            "give a `unit` either for all columns, or for each"
        } else if self
            .columns
            .iter()
            .filter(|column| column.role == Role::Document)
            .count()
            > 1
        {
            "only one column can have whole documents"
        } else {
            return Ok(());
        };
        Err(Error::Input(problem.to_owned()))
    }
}

/// Returns the error for a cell.
pub(super) fn bad_cell(
    mapping: &Mapping,
    cells: &[Cell<'_>],
    column: usize,
    reason: &str,
) -> core::Error {
    let (name, cell) = (&mapping.columns[column].name, cells[column]);
    let may_be_null = matches!(
        cell,
        Cell::Untyped("NA" | "N/A" | "None" | "null" | "nil" | "-")
    );
    let advice = if may_be_null {
        ". If that means NULL, say so with `null`"
    } else {
        ""
    };
    let former = mapping.former_names.iter().find(|(_, at)| **at == column);
    let label = match former {
        Some((former, _)) => format!("`{former}`, renamed to `{name}`,"),
        None => format!("`{name}`"),
    };
    invalid(format_args!(
        "column {label} has {cell}: {reason:.500}{advice}"
    ))
}
