//! The SQLite engine: one connection behind a mutex, cached statements, WAL, `synchronous=full` and a cache of 128 MiB.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rusqlite::types::ToSqlOutput;
use rusqlite::{Connection, ToSql, params_from_iter};

use crate::consistency::WarehouseTotals;
use crate::engine::Engine;
use crate::inputs::Input;
use crate::sql::{Row, Statements, Value, tables, totals, transactions};
use crate::{Result, population};

struct Sqlite(Mutex<Connection>);

pub fn open(folder: &Path) -> Result<Box<dyn Engine>> {
    let path = folder.join("tpcc.sqlite");
    let is_new = !path.exists();
    let connection = Connection::open(path)?;
    connection.execute_batch(
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -131072;",
    )?;
    connection.set_prepared_statement_cache_capacity(128); // The default of 16 is too small.
    if is_new {
        connection.execute_batch(tables::SCHEMA)?;
    }
    Ok(Box::new(Sqlite(Mutex::new(connection))))
}

impl Sqlite {
    fn lock(&self) -> MutexGuard<'_, Connection> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Engine for Sqlite {
    // No `ANALYZE` follows: with its samples, the bundled SQLite plans a statement again for new parameters.
    fn load(&self) -> Result {
        let db = &*self.lock();
        let mut inserts = BTreeMap::new();
        db.atomically("BEGIN", || {
            population::generate(|record| {
                let (table, values) = tables::columns(record);
                let insert = inserts.entry(table).or_insert_with(|| {
                    let parameters = vec!["?"; values.len()].join(", ");
                    format!("INSERT INTO {table} VALUES ({parameters})")
                });
                Statements::execute(db, insert, &values)
            })
        })
    }

    fn execute(&self, _: usize, input: &Input, attempts: &mut u32) -> Result<i64> {
        *attempts += 1;
        let db = &*self.lock();
        db.atomically("BEGIN", || transactions::execute(input, db))
    }

    fn look_up(&self, names: &[String]) -> Result<usize> {
        let db = &*self.lock();
        db.atomically("BEGIN", || transactions::look_up(names, db))
    }

    fn totals(&self, warehouse: u32) -> Result<WarehouseTotals> {
        totals::of_warehouse(warehouse, &*self.lock())
    }

    fn close(self: Box<Self>) -> Result {
        let connection = self.0.into_inner().unwrap_or_else(PoisonError::into_inner);
        Ok(connection.close().map_err(|(_, error)| error)?)
    }
}

impl Statements for Connection {
    fn each(
        &self,
        sql: &str,
        parameters: &[Value<'_>],
        mut visit: impl FnMut(&dyn Row) -> Result,
    ) -> Result {
        let mut statement = self.prepare_cached(sql)?;
        let mut rows = statement.query(params_from_iter(parameters))?;
        while let Some(row) = rows.next()? {
            visit(row)?;
        }
        Ok(())
    }
}

impl Row for rusqlite::Row<'_> {
    fn integer(&self, column: usize) -> Result<i64> {
        Ok(self.get(column)?)
    }

    fn text(&self, column: usize) -> Result<&str> {
        Ok(self.get_ref(column)?.as_str()?)
    }
}

impl ToSql for Value<'_> {
    fn to_sql(&self) -> rusqlite::Result<ToSqlOutput<'_>> {
        match self {
            Self::Integer(number) => number.to_sql(),
            Self::Text(text) => Ok(ToSqlOutput::from(*text)),
        }
    }
}
