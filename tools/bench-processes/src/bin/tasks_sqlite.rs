//! The to-do tool on SQLite in WAL mode, with durable commits and a busy timeout.

use std::path::Path;
use std::time::Duration;

use bonsaidb_bench_processes::{Result, TITLE, Tasks, run};
use rusqlite::Connection;

struct Sqlite(Connection);

impl Tasks for Sqlite {
    fn open(path: &Path) -> Result<Self> {
        let connection = Connection::open(path)?;
        connection.busy_timeout(Duration::from_secs(60))?;
        connection.execute_batch(
            "pragma journal_mode = wal;
             pragma synchronous = full;
             create table if not exists tasks (id integer primary key, title text, due integer);
             create index if not exists tasks_by_due on tasks (due);",
        )?;
        Ok(Self(connection))
    }

    fn add(&self, due: u32) -> Result {
        let sql = "insert into tasks (title, due) values (?, ?)";
        Ok(self
            .0
            .prepare_cached(sql)?
            .execute((TITLE, due))
            .map(drop)?)
    }

    fn get(&self, id: u32) -> Result<String> {
        let sql = "select title, due from tasks where id = ?";
        Ok(self
            .0
            .prepare_cached(sql)?
            .query_row([id], |row| row.get(0))?)
    }

    fn list(&self) -> Result<Vec<String>> {
        let sql = "select title from tasks order by due limit 10";
        let mut first = self.0.prepare_cached(sql)?;
        Ok(first
            .query_map([], |row| row.get(0))?
            .collect::<rusqlite::Result<_>>()?)
    }

    fn count(&self) -> Result<u64> {
        let sql = "select count(*) from tasks";
        Ok(self
            .0
            .query_row(sql, [], |row| row.get::<_, u32>(0))?
            .into())
    }
}

fn main() -> Result {
    run::<Sqlite>()
}
