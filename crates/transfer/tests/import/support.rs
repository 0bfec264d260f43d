//! Databases, sources and assertions for the import tests.

use std::fmt::Debug;

use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_transfer::import::{Column, Csv, Description, Import, Report, Role, Row, Source};
use bonsaidb_transfer::{Cell, Result};
use serde::{Deserialize, Serialize};

/// Defines a collection that is called `rows`.
macro_rules! collection {
    ($(key = $key:ty;)? { $($definition:tt)* }) => {
        #[derive(
            Clone,
            Debug,
            PartialEq,
            serde::Serialize,
            serde::Deserialize,
            bonsaidb_core::schema::Collection
        )]
        #[collection(name = "rows" $(, primary_key = $key)?)]
        $($definition)*
    };
}
pub(crate) use collection;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "rows")]
pub struct Note {
    pub text: Option<String>,
    pub number: Option<i64>,
}

pub fn open<S: Schema>() -> Database {
    Database::open::<S>(StorageConfiguration::default().memory_only()).unwrap()
}

pub fn run(import: &Import, db: &Database, csv: impl AsRef<[u8]>) -> Result<Report> {
    import.run(&mut Csv::new("rows.csv", csv.as_ref())?, db, "rows")
}

pub fn all<C: SerializedCollection<Contents = C> + 'static>(db: &Database) -> Vec<C> {
    C::all(db)
        .query()
        .unwrap()
        .into_iter()
        .map(|document| document.contents)
        .collect()
}

/// Imports into a new database, and returns its documents.
pub fn from_source<C: SerializedCollection<Contents = C> + 'static>(
    source: &mut dyn Source,
) -> Result<Vec<C>> {
    with(&Import::new(), source)
}

pub fn with<C: SerializedCollection<Contents = C> + 'static>(
    import: &Import,
    source: &mut dyn Source,
) -> Result<Vec<C>> {
    let db = open::<C>();
    assert!(import.run(source, &db, "rows")?.ignored.is_empty());
    Ok(all(&db))
}

pub fn from_csv<C: SerializedCollection<Contents = C> + 'static>(
    csv: impl AsRef<[u8]>,
) -> Result<Vec<C>> {
    from_source(&mut Csv::new("rows.csv", csv.as_ref())?)
}

#[track_caller]
pub fn fails(result: Result<impl Debug>, expected: &str) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(expected), "{message}");
}

/// Column names with spaces between them, and the cells of all rows.
pub struct Cells<'a>(pub &'a str, pub &'a [Cell<'a>]);

impl Source for Cells<'_> {
    fn describe(&self) -> Description {
        let column = |name: &str| Column {
            name: name.to_owned(),
            role: Role::Field,
        };
        Description {
            name: "table".to_owned(),
            unit: "row",
            size: None,
            columns: self.0.split_whitespace().map(column).collect(),
        }
    }

    fn read(&mut self, push: &mut dyn FnMut(Row<'_>) -> Result<()>) -> Result<()> {
        let rows = self.1.chunks(self.0.split(' ').count());
        rows.zip(1..).try_for_each(|(cells, number)| {
            push(Row {
                number,
                progress: number,
                cells,
            })
        })
    }
}
