//! The adapter for SQLite's FTS5, with positions and external content.
//!
//! The body is the first column, because a posting in any other column takes two more bytes. The adapter writes to the
//! index directly, without triggers. With teams, a third column has the team as a word.

use std::path::Path;

use rusqlite::{Connection, Row, params};

use super::{Engine, Hit, Layout};
use crate::Result;
use crate::corpus::Entry;
use crate::query::{Filter, Query};

const SETUP: &str = "
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -196608;
    CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, team INTEGER, title TEXT, body \
        TEXT, tag AS ('team' || team))";
/// It is faster than `ORDER BY rank`, which sorts all matches.
const TOP_TEN: &str = "
    SELECT id, team, title, body, score
    FROM (SELECT rowid AS id, bm25(words, 1, 3, 0) AS score FROM words(?1) ORDER BY score LIMIT 10)
    CROSS JOIN entries USING (id) ORDER BY score";
const FILTERED: &str = "
    SELECT id, team, entries.title, entries.body, bm25(words, 1, 3) AS score
    FROM words(?1) CROSS JOIN entries ON id = words.rowid WHERE team < ?2 ORDER BY score LIMIT 10";
const SNIPPETS: &str = "
    SELECT rowid, 0, snippet(words, 1, '<mark>', '</mark>', '…', 20), snippet(words, 0, '<mark>', \
        '</mark>', '…', 20), rank
    FROM words(?1, 'bm25(1, 3)') ORDER BY rank LIMIT 10";
const INDEX: &str = "INSERT INTO words (rowid, title, body) VALUES (?, ?, ?)";

struct Fts5 {
    connection: Connection,
    layout: Layout,
}

pub fn open(folder: &Path, layout: Layout) -> Result<Box<dyn Engine>> {
    let connection = Connection::open(folder.join("data.sqlite"))?;
    connection.execute_batch(SETUP)?;
    if layout != Layout::Unindexed {
        let tag = if layout == Layout::Teams { "tag," } else { "" };
        connection.execute_batch(&format!(
            "CREATE VIRTUAL TABLE IF NOT EXISTS words
             USING fts5(body, title, {tag} content = entries, content_rowid = id, tokenize = \
                 'porter unicode61')"
        ))?;
    }
    Ok(Box::new(Fts5 { connection, layout }))
}

/// The stem that FTS5 indexes for each word.
pub fn stems(words: &[&str]) -> Result<Vec<String>> {
    let connection = Connection::open_in_memory()?;
    connection.execute_batch(
        "CREATE VIRTUAL TABLE words USING fts5(word, content = '', columnsize = 0, tokenize = \
         'porter unicode61');
         CREATE VIRTUAL TABLE stems USING fts5vocab(words, instance); BEGIN",
    )?;
    let mut insert = connection.prepare("INSERT INTO words (rowid, word) VALUES (?, ?)")?;
    for row in (0_u32..).zip(words) {
        insert.execute(row)?;
    }
    connection.execute_batch("COMMIT")?;
    let mut stems = vec![String::new(); words.len()];
    let mut select = connection.prepare("SELECT doc, term FROM stems")?;
    for row in select.query_map([], |row| <(u32, String)>::try_from(row))? {
        let (index, stem) = row?;
        stems[index as usize] = stem;
    }
    Ok(stems)
}

fn hit(row: &Row<'_>) -> rusqlite::Result<Hit> {
    let (id, team, title, body, rank): (_, _, _, _, f64) = row.try_into()?;
    Ok(Hit {
        entry: Entry {
            id,
            team,
            title,
            body,
        },
        score: -rank,
    })
}

impl Fts5 {
    fn execute(&self, sql: &str, parameters: impl rusqlite::Params) -> Result {
        self.connection.prepare_cached(sql)?.execute(parameters)?;
        Ok(())
    }

    fn select(&self, sql: &str, parameters: impl rusqlite::Params) -> Result<Vec<Hit>> {
        let mut statement = self.connection.prepare_cached(sql)?;
        Ok(statement
            .query_map(parameters, hit)?
            .collect::<rusqlite::Result<_>>()?)
    }
}

impl Engine for Fts5 {
    fn insert(&mut self, entries: &[Entry]) -> Result {
        self.execute("BEGIN", [])?;
        for entry in entries {
            let row = params![entry.id, entry.team, entry.title, entry.body];
            self.execute("INSERT INTO entries VALUES (?, ?, ?, ?)", row)?;
            if self.layout != Layout::Unindexed {
                self.execute(INDEX, params![entry.id, entry.title, entry.body])?;
            }
        }
        self.execute("COMMIT", [])
    }

    fn update(&mut self, entries: &[Entry]) -> Result {
        self.execute("BEGIN", [])?;
        for entry in entries {
            let row = params![entry.id, entry.title, entry.body];
            self.execute("DELETE FROM words WHERE rowid = ?", [entry.id])?;
            self.execute(
                "UPDATE entries SET title = ?2, body = ?3 WHERE id = ?1",
                row,
            )?;
            self.execute(INDEX, row)?;
        }
        self.execute("COMMIT", [])
    }

    fn build(&mut self, _: &Path) -> Result {
        self.execute("INSERT INTO words (words) VALUES ('rebuild')", [])
    }

    fn optimize(&mut self) -> Result {
        self.execute("INSERT INTO words (words) VALUES ('optimize')", [])
    }

    fn compact(&mut self) -> Result {
        self.execute("VACUUM", [])
    }

    fn search(&self, query: &Query) -> Result<Vec<Hit>> {
        let text = query.text();
        match query.filter {
            Filter::None if query.has_snippets => self.select(SNIPPETS, [text]),
            Filter::None => self.select(TOP_TEN, [text]),
            Filter::TeamBelow(team) => self.select(FILTERED, params![text, team]),
            Filter::Team(team) => self.select(TOP_TEN, [format!("team{team} AND ({text})")]),
        }
    }

    fn count(&self, query: &Query) -> Result<u64> {
        let mut statement = self
            .connection
            .prepare_cached("SELECT count(*) FROM words(?)")?;
        Ok(statement
            .query_row([query.text()], |row| row.get::<_, u32>(0))?
            .into())
    }

    fn close(self: Box<Self>) -> Result {
        Ok(self.connection.close().map_err(|(_, error)| error)?)
    }
}
