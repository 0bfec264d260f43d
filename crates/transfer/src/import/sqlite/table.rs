//! The source of one SQLite table. An exported table yields envelopes, and any other yields cells.

use std::sync::Arc;

use rusqlite::types::ValueRef;

use super::connection::Snapshot;
use super::schema::{
    Declared, added_columns, after_alterations, autoincrement, foreign_columns, has_jsonb,
    is_declared, missing_collation, with_json_roles,
};
use crate::import::convert::exported_row;
use crate::import::source::{Column, Description, Role, Row, Source};
use crate::relational::sql::{quoted, quoted_list};
use crate::relational::table::Table;
use crate::{Cell, Error, Result};

/// A table or view of a [`SqliteFile`](super::SqliteFile).
///
/// The ids come from its primary key, or else from a column `id`, or else from the `rowid`. Errors name a row by its `rowid` if
/// all of these are positive, and otherwise by its position in the order of the primary key.
#[derive(Debug)]
pub struct SqliteTable {
    snapshot: Arc<Snapshot>,
    name: String,
    /// The query of `columns`, followed by the `rowid` or a zero.
    select: String,
    columns: Vec<Column>,
    /// The meaning of `columns`, if BonsaiDb has exported the table.
    definition: Option<Table>,
    /// The columns that an edit has added to an exported table, or renamed.
    added: Vec<String>,
    id_counter: Option<String>,
    rows: u64,
    is_numbered_by_rowid: bool,
}

impl SqliteTable {
    pub(super) fn open(
        snapshot: &Arc<Snapshot>,
        name: &str,
        definition: Option<&Table>,
    ) -> Result<Self> {
        let found = snapshot
            .query::<(String, bool)>(
                "SELECT name, type != 'view' AND NOT wr FROM pragma_table_list(?)",
                [name],
            )?
            .pop();
        let (name, has_rowid) =
            found.ok_or_else(|| snapshot.error(format_args!("there is no table `{name}`")))?;
        if !has_rowid && let Some(collation) = missing_collation(snapshot, &name)? {
            return Err(snapshot.error(format_args!(
                "table `{name}` is `WITHOUT ROWID`, and needs the collation `{collation}` of the \
                 program that wrote it: let that copy the rows into a plain table"
            )));
        }
        let declared = snapshot.query::<Declared>(
            "SELECT name, type, pk FROM pragma_table_xinfo(?) WHERE hidden != 1 ORDER BY pk = 0, \
             pk, cid",
            [&name],
        )?;
        // A column can hide each name of the rowid.
        let rowid = ["rowid", "_rowid_", "oid"]
            .into_iter()
            .find(|alias| has_rowid && !is_declared(&declared, alias));
        let added = definition
            .iter()
            .flat_map(|table| added_columns(table, &declared))
            .map(|(name, ..)| name.clone())
            .collect();
        let definition = definition
            .map(|definition| after_alterations(definition, &declared))
            .transpose();
        let definition = definition.map_err(|column| {
            snapshot.error(format_args!("table `{name}` lacks its column `{column}`"))
        })?;
        let id_counter = match &definition {
            Some(table) => table.id_counter.clone(),
            None => autoincrement(snapshot, &name)?,
        };
        let mut columns: Vec<_> = match &definition {
            Some(table) => table
                .columns
                .iter()
                .map(|column| Column {
                    name: column.name.clone(),
                    role: Role::Field,
                })
                .collect(),
            None => with_json_roles(
                snapshot,
                &name,
                &declared,
                foreign_columns(&declared, rowid),
            )?,
        };

        let values = select_list(
            snapshot,
            &name,
            &declared,
            &mut columns,
            definition.as_ref(),
        )?;
        let order = order_by(&declared, rowid);
        let (from, rowid) = (quoted(&name), rowid.unwrap_or("0"));
        let statistics = format!(
            "SELECT count(*), (SELECT ifnull(min({rowid}), 0) > 0 FROM {from}) FROM {from}"
        );
        let (rows, is_numbered_by_rowid) = snapshot
            .query::<(i64, bool)>(&statistics, [])?
            .pop()
            .unwrap_or_default();
        let select = format!("SELECT {values}, {rowid} FROM {from} {order}");
        Ok(Self {
            snapshot: snapshot.clone(),
            name,
            select,
            columns,
            definition,
            added,
            id_counter,
            rows: rows.unsigned_abs(),
            is_numbered_by_rowid,
        })
    }

    /// Returns its name, as the file has it.
    pub fn name(&self) -> &str {
        &self.name
    }

    const fn unit(&self) -> &'static str {
        if self.is_numbered_by_rowid {
            "rowid"
        } else {
            "row"
        }
    }

    fn cells<'r>(&self, row: &'r rusqlite::Row<'_>) -> Result<Vec<Cell<'r>>, String> {
        let mut bytes_left = self.snapshot.row_bytes_max;
        let mut cells = Vec::with_capacity(self.columns.len());
        for (index, Column { name, .. }) in self.columns.iter().enumerate() {
            let value = row.get_ref(index).map_err(|error| error.to_string())?;
            bytes_left = bytes_left
                .checked_sub(value.as_bytes().map_or(0, <[u8]>::len))
                .ok_or("the row is too big for a file of this size")?;
            cells.push(match value {
                ValueRef::Null => Cell::Null,
                ValueRef::Integer(number) => Cell::Integer(number),
                ValueRef::Real(number) => Cell::Real(number),
                ValueRef::Text(text) => Cell::Text(
                    str::from_utf8(text)
                        .map_err(|_| format!("column `{name}` has text that is not UTF-8"))?,
                ),
                ValueRef::Blob(bytes) => Cell::Blob(bytes),
            });
        }
        Ok(cells)
    }
}

/// Returns the expressions for the columns, which decode JSONB.
fn select_list(
    snapshot: &Snapshot,
    table: &str,
    declared: &[Declared],
    columns: &mut [Column],
    definition: Option<&Table>,
) -> Result<String> {
    let mut values = Vec::new();
    for column in columns {
        let name = quoted(&column.name);
        // The blobs of an export are bytes, unless an edit has put one into a column of JSON.
        let own = declared.iter().find(|(name, kind, _)| {
            *name == column.name && (definition.is_none() || kind.contains("JSON"))
        });
        values.push(match own {
            Some(own) if column.role != Role::IdAndField && has_jsonb(snapshot, table, own)? => {
                column.role = Role::JsonField;
                format!("iif(typeof({name}) = 'blob', json({name}), {name})")
            }
            _ => name,
        });
    }
    Ok(values.join(", "))
}

fn order_by(declared: &[Declared], rowid: Option<&str>) -> String {
    let key = declared
        .iter()
        .filter(|(.., is_key)| *is_key)
        .map(|(name, ..)| name);
    let order = rowid.map_or_else(|| quoted_list(key), str::to_owned);
    if order.is_empty() {
        order
    } else {
        format!("ORDER BY {order}")
    }
}

impl Source for SqliteTable {
    fn describe(&self) -> Description {
        Description {
            name: format!(
                "{}/{}",
                self.snapshot.path.file_name().unwrap_or_default().display(),
                self.name
            ),
            unit: self.unit(),
            size: Some(self.rows),
            columns: if self.definition.is_some() {
                Vec::new()
            } else {
                self.columns.clone()
            },
        }
    }

    fn id_counter(&self) -> Option<&str> {
        self.id_counter.as_deref()
    }

    fn strict_fields(&self) -> &[String] {
        &self.added
    }

    fn read(&mut self, push: &mut dyn FnMut(Row<'_>) -> Result<()>) -> Result<()> {
        let failed = |error: rusqlite::Error| self.snapshot.error(error);
        let connection = self.snapshot.connection();
        let mut statement = connection.prepare(&self.select).map_err(failed)?;
        let (mut rows, mut progress) = (statement.raw_query(), 0);
        while let Some(row) = rows.next().map_err(failed)? {
            progress += 1;
            let rowid = row.get::<_, i64>(self.columns.len()).map_err(failed)?;
            let number = if self.is_numbered_by_rowid {
                rowid.unsigned_abs()
            } else {
                progress
            };
            let bad_row = |reason| Error::bad_row(self.unit(), number, reason);
            let row = Row {
                number,
                progress,
                cells: &self.cells(row).map_err(bad_row)?,
            };
            match &self.definition {
                Some(table) => push(Row {
                    cells: &[Cell::Json(
                        &exported_row::envelope(table, row.cells).map_err(bad_row)?,
                    )],
                    ..row
                })?,
                None => push(row)?,
            }
        }
        Ok(())
    }
}
