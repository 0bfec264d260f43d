//! Tests of an older program on the database of a newer one.

mod documents;
mod fields;
mod indexes;

use std::fmt::Debug;
use std::path::Path;

use bonsaidb_core::schema::Schema;
use bonsaidb_core::{Error, NewerDocument};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

fn open<S: Schema>(folder: impl AsRef<Path>) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder)).unwrap()
}

#[track_caller]
fn error<T: Debug>(result: Result<T, impl Into<Error>>) -> Error {
    result.map_err(Into::into).unwrap_err()
}

#[track_caller]
fn refusal<T: Debug>(result: Result<T, impl Into<Error>>) -> NewerDocument {
    match error(result) {
        Error::NewerDocument(newer) => *newer,
        other => panic!("{other:?}"),
    }
}
