//! The SQLite adapter of the typed-records benchmark: a column per field, WAL, `synchronous=full`, a 128 MiB cache, and
//! prepared statements.

use std::ops::Range;
use std::path::Path;

use rusqlite::{Connection, Params, Row, Statement, params};

use crate::Result;
use crate::record::{Database, Group, PAGE, STATUSES};

pub const INDEXES: &str = "CREATE INDEX IF NOT EXISTS by_author ON records (author, created_at);
    CREATE INDEX IF NOT EXISTS by_group ON records (project, status, priority);
    CREATE UNIQUE INDEX IF NOT EXISTS by_reference ON records (reference);";

/// A record as a row.
pub trait Columns: Sized {
    /// The column definitions after the id.
    const COLUMNS: &str;

    fn insert(&self, statement: &mut Statement<'_>) -> Result;
    fn from_row(row: &Row<'_>) -> Result<Self>;
}

pub struct Sqlite {
    pub connection: Connection,
    insert: String,
}

impl Sqlite {
    pub fn select<R: Columns>(
        &self,
        sql: &str,
        parameters: impl Params,
        mut each: impl FnMut(R),
    ) -> Result {
        let mut statement = self.connection.prepare_cached(sql)?;
        let mut rows = statement.query(parameters)?;
        while let Some(row) = rows.next()? {
            each(R::from_row(row)?);
        }
        Ok(())
    }
}

impl<R: Columns> Database<R> for Sqlite {
    fn open(folder: &Path, memory: Option<usize>) -> Result<Self> {
        let cache_kib = memory.unwrap_or(128 << 20) >> 10;
        let connection = Connection::open(folder.join("records.sqlite"))?;
        connection.execute_batch(&format!(
            "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -{cache_kib};
            CREATE TABLE IF NOT EXISTS records (id INTEGER PRIMARY KEY, {});
            {INDEXES}",
            R::COLUMNS
        ))?;
        let insert = format!(
            "INSERT INTO records VALUES (NULL{})",
            ", ?".repeat(R::COLUMNS.split(',').count())
        );
        Ok(Self { connection, insert })
    }

    fn close(self) -> Result {
        Ok(self.connection.close().map_err(|(_, error)| error)?)
    }

    fn insert(&mut self, _: u64, records: Vec<R>) -> Result {
        let transaction = self.connection.transaction()?;
        let mut statement = transaction.prepare_cached(&self.insert)?;
        records
            .iter()
            .try_for_each(|record| record.insert(&mut statement))?;
        drop(statement);
        Ok(transaction.commit()?)
    }

    fn get(&mut self, id: u64) -> Result<Option<R>> {
        let mut found = None;
        self.select(
            "SELECT * FROM records WHERE id = ?",
            [id.cast_signed()],
            |record| found = Some(record),
        )?;
        Ok(found)
    }

    fn scan(&mut self, each: impl FnMut(R)) -> Result {
        self.select("SELECT * FROM records", [], each)
    }

    fn newest(&mut self, author: u32) -> Result<Vec<R>> {
        let (sql, mut page) = (
            "SELECT * FROM records WHERE author = ? ORDER BY created_at DESC LIMIT 20",
            Vec::new(),
        );
        const { assert!(PAGE == 20) };
        self.select(sql, [author], |record| page.push(record))?;
        Ok(page)
    }

    fn advance(&mut self, ids: &[u64]) -> Result {
        let transaction = self.connection.transaction()?;
        let mut statement = transaction
            .prepare_cached("UPDATE records SET status = (status + 1) % ? WHERE id = ?")?;
        for id in ids {
            statement.execute(params![STATUSES, id.cast_signed()])?;
        }
        drop(statement);
        Ok(transaction.commit()?)
    }

    fn count(&mut self, Range { start, end }: Range<Group>) -> Result<u64> {
        let sql = "SELECT count(*) FROM records WHERE (project, status, priority) >= (?, ?, ?) AND \
            (project, status, priority) < (?, ?, ?)";
        // A single key is faster to count by equality.
        let one = "SELECT count(*) FROM records WHERE project = ? AND status = ? AND priority = ?";
        let count: i64 = if end == (start.0, start.1, start.2 + 1) {
            self.connection
                .prepare_cached(one)?
                .query_row(start, |row| row.get(0))?
        } else {
            let bounds = (start.0, start.1, start.2, end.0, end.1, end.2);
            self.connection
                .prepare_cached(sql)?
                .query_row(bounds, |row| row.get(0))?
        };
        Ok(count.try_into()?)
    }
}
