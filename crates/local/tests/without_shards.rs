//! A test that a build without the feature `shards` refuses to open a sharded database, instead of showing it as empty.

use bonsaidb_core::admin;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{Schema, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};

const ADVICE: &str = "database `notes` has 2 shards: turn on the feature `shards`";

fn open(folder: &tempfile::TempDir) -> Storage {
    let configuration = StorageConfiguration::new(folder.path());
    Storage::open(configuration.with_schema::<()>().unwrap()).unwrap()
}

#[test]
fn a_sharded_database_is_not_created() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    let error = storage.create_sharded_database::<()>("notes", 2, false);
    assert!(error.unwrap_err().to_string().contains(ADVICE));
    assert_eq!(storage.list_databases().unwrap().len(), 1);
}

#[test]
fn a_sharded_database_is_not_opened() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    storage.create_database::<()>("notes", false).unwrap();
    // Write the catalog entries of a build with shards.
    for name in ["notes_1of2", "notes_2of2"] {
        let (name, schema) = (name.to_owned(), <()>::schema_name());
        let shard = admin::Database { name, schema };
        shard.push_into(&storage.admin()).unwrap();
    }
    storage.close().unwrap();
    let error = open(&folder).database::<()>("notes").unwrap_err();
    assert!(error.to_string().contains(ADVICE), "{error}");
}
