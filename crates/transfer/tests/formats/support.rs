//! Databases, exported files and their contents, for the tests of this folder.

use std::path::{Path, PathBuf};

use bonsaidb_core::Result;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::catalog::DescribedCollection;
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_core::schema::{Schema, Schematic, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_transfer::export::Export;
use bonsaidb_transfer::import::{Import, SqliteFile};
use tempfile::TempDir;

pub fn database<S: Schema>() -> Database {
    Database::open::<S>(StorageConfiguration::default().memory_only()).unwrap()
}

pub fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/fixtures")
        .join(name)
}

pub fn all<C: SerializedCollection>(database: &Database) -> Vec<(C::PrimaryKey, C::Contents)> {
    C::all(database)
        .query()
        .unwrap()
        .into_iter()
        .map(|document| (document.header.id, document.contents))
        .collect()
}

/// A database as a program without its types sees it.
pub struct Untyped<'a>(&'a Database, Schematic);

impl<'a> Untyped<'a> {
    pub fn new(database: &'a Database) -> Self {
        let typed = database.schematic();
        let collections = typed.definitions().map(|collection| DescribedCollection {
            name: collection.name.clone(),
            layout: collection.layout.clone(),
            format: collection.format,
            version: collection.version,
            is_encrypted: false,
        });
        Self(
            database,
            Schematic::described(typed.name.clone(), collections.collect(), Vec::new()),
        )
    }
}

impl HasSchema for Untyped<'_> {
    fn schematic(&self) -> &Schematic {
        &self.1
    }
}

impl Service for Untyped<'_> {
    fn call(&self, request: Request) -> Result<Response> {
        self.0.call(request)
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        self.0.scan(selection, page_bytes)
    }
}

/// A SQLite file in a temporary folder.
pub struct File {
    pub path: PathBuf,
    pub folder: TempDir,
}

impl File {
    pub fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self {
            path: folder.path().join("out.db"),
            folder,
        }
    }

    pub fn export(database: &(impl Service + HasSchema)) -> Self {
        let file = Self::new();
        Export::new(database)
            .unwrap()
            .write_sqlite(&file.path)
            .unwrap();
        file
    }

    /// Exports with the types, and without them.
    pub fn both_exports(database: &Database) -> [Self; 2] {
        [
            Self::export(database),
            Self::export(&Untyped::new(database)),
        ]
    }

    pub fn execute(&self, sql: &str) {
        rusqlite::Connection::open(&self.path)
            .unwrap()
            .execute_batch(sql)
            .unwrap();
    }

    /// Returns the result of a query as `sqlite3` prints it in the mode `quote`.
    pub fn query(&self, sql: &str) -> Vec<String> {
        let sqlite = rusqlite::Connection::open(&self.path).unwrap();
        let quote = |value: rusqlite::types::Value| {
            sqlite
                .query_row("SELECT quote(?)", [value], |row| row.get::<_, String>(0))
                .unwrap()
        };
        let mut statement = sqlite.prepare(sql).unwrap();
        let columns = statement.column_count();
        let rows = statement.query_map([], |row| {
            Ok((0..columns)
                .map(|index| quote(row.get_unwrap(index)))
                .collect::<Vec<_>>()
                .join(","))
        });
        rows.unwrap().map(Result::unwrap).collect()
    }

    pub fn columns(&self, table: &str) -> String {
        self.query(&format!(
            "SELECT trim(name || ' ' || type || iif(pk, ' KEY', '')) FROM \
             pragma_table_info('{table}')"
        ))
        .join(", ")
        .replace('\'', "")
    }

    pub fn import<S: Schema>(&self) -> Database {
        import::<S>(&self.path).unwrap()
    }
}

/// Imports all tables that have a collection into a new database.
pub fn import<S: Schema>(path: &Path) -> Result<Database, String> {
    let database = database::<S>();
    let imported = SqliteFile::open(path).and_then(|file| file.import(&Import::new(), &database));
    imported
        .map(|_| database)
        .map_err(|error| error.to_string())
}
