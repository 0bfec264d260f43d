//! The SQLite adapter of the events benchmark: a table with row ids and a blob as its primary key, WAL, `synchronous=full`,
//! and prepared statements.

use std::path::Path;

use rusqlite::{Connection, OptionalExtension, Row, params};
use uuid::Uuid;

use crate::Result;
use crate::event::{Event, Events, PAGE};

pub struct Sqlite(Connection);

fn event(row: &Row<'_>) -> rusqlite::Result<Event> {
    Ok(Event {
        device: row.get(1)?,
        at: row.get(2)?,
        kind: row.get(3)?,
        value: row.get(4)?,
        counter: row.get::<_, i64>(5)?.cast_unsigned(),
        path: row.get(6)?,
    })
}

impl Events for Sqlite {
    fn open(folder: &Path, memory: usize) -> Result<Self> {
        let connection = Connection::open(folder.join("events.sqlite"))?;
        connection.execute_batch(&format!(
            "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -{};
            CREATE TABLE IF NOT EXISTS events
                (id BLOB PRIMARY KEY, device INTEGER, at INTEGER, kind TEXT, value REAL, counter \
                    INTEGER, path TEXT);
            CREATE INDEX IF NOT EXISTS by_device ON events (device, at);
            CREATE INDEX IF NOT EXISTS by_time ON events (at);",
            memory >> 10
        ))?;
        Ok(Self(connection))
    }

    fn close(self) -> Result {
        Ok(self.0.close().map_err(|(_, error)| error)?)
    }

    fn insert(&mut self, events: &[(Uuid, Event)]) -> Result {
        let transaction = self.0.transaction()?;
        let mut statement =
            transaction.prepare_cached("INSERT INTO events VALUES (?, ?, ?, ?, ?, ?, ?)")?;
        for (id, event) in events {
            statement.execute(params![
                id.as_bytes(),
                event.device,
                event.at,
                event.kind,
                event.value,
                event.counter.cast_signed(),
                event.path,
            ])?;
        }
        drop(statement);
        Ok(transaction.commit()?)
    }

    fn get(&mut self, id: Uuid) -> Result<Option<Event>> {
        let mut statement = self.0.prepare_cached("SELECT * FROM events WHERE id = ?")?;
        Ok(statement.query_row([id.as_bytes()], event).optional()?)
    }

    fn newest(&mut self, device: u32) -> Result<Vec<Event>> {
        const { assert!(PAGE == 10) };
        let sql = "SELECT * FROM events WHERE device = ? ORDER BY at DESC LIMIT 10";
        let mut statement = self.0.prepare_cached(sql)?;
        let page = statement.query_map([device], event)?;
        Ok(page.collect::<rusqlite::Result<_>>()?)
    }

    fn first_time(&mut self) -> Result<Option<i64>> {
        let sql = "SELECT min(at) FROM events";
        Ok(self.0.query_row(sql, [], |row| row.get(0))?)
    }

    fn increment(&mut self, ids: &[Uuid]) -> Result {
        let transaction = self.0.transaction()?;
        let mut statement =
            transaction.prepare_cached("UPDATE events SET counter = counter + 1 WHERE id = ?")?;
        for id in ids {
            statement.execute([id.as_bytes()])?;
        }
        drop(statement);
        Ok(transaction.commit()?)
    }

    fn delete_oldest(&mut self, count: u64) -> Result<u64> {
        let sql =
            "DELETE FROM events WHERE rowid IN (SELECT rowid FROM events ORDER BY at LIMIT ?)";
        Ok(self.0.prepare_cached(sql)?.execute([count.cast_signed()])? as u64)
    }
}
