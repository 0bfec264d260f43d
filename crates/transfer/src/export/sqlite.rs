//! The export to a SQLite file: a table for each collection, and one with their definitions.

use std::collections::HashMap;
use std::io;
use std::path::Path;

use bonsaidb_core::Error;
use rusqlite::types::{ToSqlOutput, ValueRef};
use rusqlite::{Connection, ToSql, params_from_iter};

use super::error::{Result, writing};
use super::output_file::{OutputFile, folder_of};
use super::{Export, Exported};
use crate::dump::manifest::Outline;
use crate::relational::column_type::{ColumnType, Datum};
use crate::relational::names::Names;
use crate::relational::sql::{DEFINITIONS, FORMAT, quoted, quoted_list};
use crate::relational::table::{Column, Role, Table};

/// The file is synced once, and deleted after an error, so it needs no journal.
const BEGIN: &str =
    "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA foreign_keys = OFF; BEGIN";

/// The name of each collection's table, by the name of the collection.
type TableNames<'a> = HashMap<&'a str, String>;

impl Export<'_> {
    /// Writes a new SQLite file with a table for each collection. The file gets its name once it is complete and synced.
    ///
    /// # Tables
    ///
    /// Each collection is a table, with `_` for punctuation in its name. Each field is a column, whose type holds all
    /// of its values:
    ///
    /// | values | column |
    /// |---|---|
    /// | `bool` | `BOOLEAN`: 0 or 1 |
    /// | integers | `INTEGER` |
    /// | floats | `REAL`. Any NaN is the text `NaN` |
    /// | numbers that those two would change: -0, integers beyond `i64`, or both kinds together | no declared type. Integers beyond `i64` are text |
    /// | text, unit variants, and what serde writes as text: UUIDs, decimals, dates | `TEXT`. Compare decimals by `CAST(price AS REAL)` |
    /// | `Vec<u8>`, `Bytes` | `BLOB` |
    /// | `SystemTime`, and with their features the instants of `jiff` and `chrono` | `DATETIME`: RFC 3339 in UTC, with nine digits of fraction, so that it sorts |
    /// | lists, maps, structs, variants with fields, and mixed values | `JSON TEXT`, with forms for what JSON lacks |
    /// | `None` | `NULL` |
    ///
    /// The primary key is the natural id's column, or else `id`. It is `_id` if another field has that name. A
    /// composite id has a column for each part, such as `id_0` or `id_country`. A reference becomes a foreign key.
    /// Of the fields `a` and `A`, the second is the column `A_2`.
    ///
    /// A table has these columns only if it needs them:
    ///
    /// | column | contents |
    /// |---|---|
    /// | `_doc` | a document that has no named fields, such as a list |
    /// | `_more` | the fields beyond the first thousand, and those with names above 255 bytes |
    /// | `_absent` | the fields that the document lacks, in columns where `NULL` also means `None` |
    /// | `_version` | the version of the document's type |
    /// | `_stored` | the stored bytes, if the columns may not determine them |
    ///
    /// The table `_bonsaidb` records the meaning of each column. Rows and columns may be edited before an import, but a
    /// new column needs a field of its name. An insertion-ordered map may come back in another order.
    ///
    /// # Errors
    ///
    /// Any [`ExportError`](super::ExportError) but `NotOneCollection`.
    pub fn write_sqlite(mut self, path: impl AsRef<Path>) -> Result<Vec<Exported>> {
        let path = path.as_ref();
        let file = OutputFile::create(path, self.overwrites)?;
        check_no_journal(path)?;
        let exported = self.write_tables(file.temporary.path(), path)?;
        file.commit(self.input.unreadable == 0)?;
        self.input.finish().map(|()| exported)
    }

    fn write_tables(&mut self, temporary: &Path, path: &Path) -> Result<Vec<Exported>> {
        let failed = |error: rusqlite::Error| writing(path)(io::Error::other(error));
        let sqlite = Connection::open(temporary).map_err(failed)?;
        let create = format!(
            "CREATE TABLE {DEFINITIONS} (name TEXT PRIMARY KEY, format INTEGER, definition JSON \
             TEXT)"
        );
        sqlite
            .execute_batch(&format!("{BEGIN}; {create}"))
            .map_err(failed)?;
        let (names, mut exported) = (table_names(&self.manifest.collections), Vec::new());
        for outline in &self.manifest.collections {
            let (name, spool) = (
                &names[&*outline.name],
                self.input.spool(outline, folder_of(path), true)?,
            );
            sqlite
                .execute(&create_table(&spool.table, outline, &names), [])
                .map_err(failed)?;
            let definition = serde_json::to_string(&spool.table).map_err(Error::internal)?;
            sqlite
                .execute(
                    &format!("INSERT INTO {DEFINITIONS} VALUES (?, ?, ?)"),
                    (name, FORMAT, definition),
                )
                .map_err(failed)?;

            let parameters = vec!["?"; spool.table.columns.len()].join(",");
            let mut insert = sqlite
                .prepare(&format!(
                    "INSERT INTO {} VALUES ({parameters})",
                    quoted(name)
                ))
                .map_err(failed)?;
            self.input.each_row(&spool, |row| {
                insert
                    .execute(params_from_iter(row))
                    .map(drop)
                    .map_err(failed)
            })?;
            exported.push(Exported::new(name.clone(), &self.input));
        }
        sqlite.execute_batch("COMMIT").map_err(failed)?;
        sqlite.close().map_err(|(_, error)| failed(error))?;
        Ok(exported)
    }
}

/// SQLite would apply the journal of an earlier file to the new one.
fn check_no_journal(path: &Path) -> Result<()> {
    for suffix in ["-journal", "-wal"] {
        let mut journal = path.to_owned();
        journal.as_mut_os_string().push(suffix);
        if journal.exists() {
            let reason = format!(
                "{} belongs to an earlier database: close the program that uses it, or delete it",
                journal.display()
            );
            return Err(writing(path)(io::Error::other(reason)));
        }
    }
    Ok(())
}

/// Chooses names without punctuation, which a query would have to quote.
fn table_names(collections: &[Outline]) -> TableNames<'_> {
    let mut names = Names::default();
    names.take(DEFINITIONS);
    let tables = collections.iter().map(|outline| {
        let name = outline.name.replace(|c: char| !c.is_alphanumeric(), "_");
        let is_reserved = name.to_ascii_lowercase().starts_with("sqlite");
        (
            &*outline.name,
            names.take(&if is_reserved {
                format!("_{name}")
            } else {
                name
            }),
        )
    });
    tables.collect()
}

fn create_table(table: &Table, outline: &Outline, names: &TableNames<'_>) -> String {
    let target = |column: &Column| {
        let (Role::Field(name) | Role::SparseField(name) | Role::IdAndField(name)) = &column.role
        else {
            return None;
        };
        let field = outline
            .fields
            .iter()
            .find(|field| field.name == *name && column.column_type != ColumnType::Json)?;
        names.get(field.references.as_deref()?)
    };
    let columns = table.columns.iter().map(|column| {
        let references = target(column)
            .map(|target| format!(" REFERENCES {}", quoted(target)))
            .unwrap_or_default();
        format!(
            "{}{}{references}",
            quoted(&column.name),
            declared_type(column.column_type)
        )
    });
    let key = table.columns.iter().filter(|column| column.role.is_id());
    let key = format!(
        "PRIMARY KEY ({})",
        quoted_list(key.map(|column| &column.name))
    );
    format!(
        "CREATE TABLE {} (\n  {}\n)",
        quoted(&names[&*outline.name]),
        columns.chain([key]).collect::<Vec<_>>().join(",\n  ")
    )
}

/// Returns a type whose affinity changes no value. `JSON` alone would have numeric affinity.
const fn declared_type(column_type: ColumnType) -> &'static str {
    match column_type {
        ColumnType::Boolean => " BOOLEAN",
        ColumnType::Integer => " INTEGER",
        ColumnType::Real => " REAL",
        ColumnType::Number => "",
        ColumnType::Text => " TEXT",
        ColumnType::Bytes | ColumnType::ByteList => " BLOB",
        ColumnType::SystemTime | ColumnType::Instant => " DATETIME",
        ColumnType::Json => " JSON TEXT",
    }
}

impl ToSql for Datum {
    fn to_sql(&self) -> rusqlite::Result<ToSqlOutput<'_>> {
        Ok(ToSqlOutput::Borrowed(match self {
            Self::Null => ValueRef::Null,
            Self::Boolean(value) => ValueRef::Integer((*value).into()),
            Self::Integer(number) => ValueRef::Integer(*number),
            Self::Real(number) => ValueRef::Real(*number),
            Self::Text(text) => ValueRef::Text(text.as_bytes()),
            Self::Blob(bytes) => ValueRef::Blob(bytes),
        }))
    }
}
