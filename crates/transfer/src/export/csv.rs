//! The CSV writer (RFC 4180). As in `sqlite3`, `NULL` is an empty field and empty text is `""`. The writer of
//! the crate `csv` cannot tell these two apart.

use std::io::{self, Write};

use bonsaidb_core::internal::support::hex;
use bonsaidb_core::internal::value::json::Json;

use crate::relational::column_type::{ColumnType, Datum};
use crate::relational::table::{Column, Role, Table};

pub fn write_header(to: &mut dyn Write, table: &Table) -> io::Result<()> {
    write_record(
        to,
        table
            .columns
            .iter()
            .map(|column| Datum::Text(column.name.clone())),
    )
}

pub fn write_row(to: &mut dyn Write, table: &Table, row: Vec<Datum>) -> io::Result<()> {
    write_record(
        to,
        table
            .columns
            .iter()
            .zip(row)
            .map(|(column, cell)| unambiguous(column, cell)),
    )
}

/// In a column of mixed values or whole documents, text has JSON's quotes only if it could be taken for another value, or is
/// among numbers.
fn unambiguous(column: &Column, cell: Datum) -> Datum {
    let text = match (&cell, column.column_type) {
        (Datum::Text(json), ColumnType::Json) if json.starts_with('"') && !column.has_scalars => {
            serde_json::from_str::<String>(json).ok()
        }
        (Datum::Text(text), ColumnType::Text) if column.role == Role::Document => {
            Some(text.clone())
        }
        _ => None,
    };
    match text {
        Some(text) if Json::parse(text.as_bytes()).is_ok() => {
            Datum::Text(serde_json::Value::from(text).to_string())
        }
        text => text.map_or(cell, Datum::Text),
    }
}

fn write_record(to: &mut dyn Write, cells: impl IntoIterator<Item = Datum>) -> io::Result<()> {
    for (index, cell) in cells.into_iter().enumerate() {
        if index > 0 {
            to.write_all(b",")?;
        }
        match cell {
            Datum::Null => Ok(()),
            Datum::Boolean(value) => write!(to, "{value}"),
            Datum::Integer(number) => write!(to, "{number}"),
            Datum::Real(number) => write!(to, "{number:?}"),
            Datum::Text(text) => write_text(to, &text),
            Datum::Blob(bytes) => write_text(to, &hex::encode(&bytes)),
        }?;
    }
    to.write_all(b"\r\n")
}

fn write_text(to: &mut dyn Write, text: &str) -> io::Result<()> {
    if matches!(text, "" | r"\N" | "NULL") || text.contains([',', '"', '\r', '\n']) {
        write!(to, "\"{}\"", text.replace('"', "\"\""))
    } else {
        to.write_all(text.as_bytes())
    }
}
