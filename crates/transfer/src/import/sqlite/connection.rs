//! The read transaction on a SQLite file, which its tables share.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags, Params, Row};

use crate::{Error, Result};

#[derive(Debug)]
pub(super) struct Snapshot {
    pub path: PathBuf,
    /// The size limit of a row. No stored one reaches it, but a generated column can have any size.
    pub row_bytes_max: usize,
    connection: Mutex<Connection>,
}

impl Snapshot {
    pub fn open(path: &Path) -> Result<Self> {
        let failed = |error| unreadable(path, error);
        let connection = Connection::open_with_flags(
            path,
            OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX,
        )
        .map_err(failed)?;
        // The pragmas are those for untrusted files (https://sqlite.org/security.html). The first read takes the snapshot.
        connection
            .execute_batch("PRAGMA trusted_schema = OFF; PRAGMA cell_size_check = ON; BEGIN")
            .map_err(failed)?;
        connection
            .query_row("SELECT count(*) FROM sqlite_schema", [], |_| Ok(()))
            .map_err(failed)?;
        let pragma = |name| {
            connection
                .pragma_query_value(None, name, |row| row.get::<_, i64>(0))
                .map_err(failed)
        };
        let file_bytes = pragma("page_count")? * pragma("page_size")?;
        let limit = i32::try_from(4 * file_bytes + (1 << 20)).unwrap_or(i32::MAX);
        connection
            .set_limit(Limit::SQLITE_LIMIT_LENGTH, limit)
            .map_err(failed)?;
        Ok(Self {
            row_bytes_max: limit.unsigned_abs() as usize,
            path: path.to_owned(),
            connection: Mutex::new(connection),
        })
    }

    pub fn connection(&self) -> MutexGuard<'_, Connection> {
        self.connection
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns all rows of a small result, as tuples.
    pub fn query<T: for<'r> TryFrom<&'r Row<'r>, Error = rusqlite::Error>>(
        &self,
        sql: &str,
        parameters: impl Params,
    ) -> Result<Vec<T>> {
        let connection = self.connection();
        let rows = connection.prepare(sql).and_then(|mut statement| {
            statement
                .query_map(parameters, |row| T::try_from(row))?
                .collect()
        });
        rows.map_err(|error| self.error(error))
    }

    pub fn error(&self, reason: impl Display) -> Error {
        unreadable(&self.path, reason)
    }
}

fn unreadable(path: &Path, reason: impl Display) -> Error {
    Error::Input(format!("cannot import {}: {reason}", path.display()))
}
