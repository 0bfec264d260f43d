//! Tests that backups contain all shards, or report the missing ones.

use std::fs;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_local::RestoreOptions;
use bonsaidb_maintenance::IncrementalBackups;

use super::fixtures::{Item, expect_filled, filled, in_memory, refused};

#[test]
fn a_backup_is_restored_with_its_shards_or_into_any_other_number() {
    let (storage, folder) = (in_memory(), tempfile::tempdir().unwrap());
    filled(&storage)
        .set_numeric_key("key", 7_u64)
        .execute()
        .unwrap();
    storage.backup(folder.path()).unwrap();
    for (name, shards) in [("new", None), ("one", Some(1)), ("two", Some(2))] {
        if let Some(shards) = shards {
            storage
                .create_sharded_database::<Item>(name, shards, false)
                .unwrap();
        }
        let options = RestoreOptions::default()
            .only("items")
            .rename("items", name);
        storage.restore_with(folder.path(), &options).unwrap();
        let db = expect_filled(&storage, name, shards.unwrap_or(3));
        assert_eq!(db.get_key("key").into_u64().unwrap(), Some(7));
    }
}

#[test]
fn a_backup_that_lacks_a_shard_is_restored_only_part_by_part() {
    let folder = tempfile::tempdir().unwrap();
    let [lacking, whole] = ["lacking", "whole"].map(|name| folder.path().join(name));
    let storage = in_memory();
    filled(&storage);
    storage.backup(&whole).unwrap();
    let repository = IncrementalBackups::new(&storage, folder.path().join("series"));
    let number = repository.add().unwrap().number;
    storage.delete_database("items").unwrap();
    refused(
        repository.restore_until("items", 1, "then"),
        "each shard numbers its own",
    );

    let schema = "private.items";
    fs::create_dir_all(lacking.join(schema)).unwrap();
    let mut parts = RestoreOptions::default();
    for part in ["items_1of3", "items_3of3"] {
        fs::rename(
            whole.join(schema).join(part),
            lacking.join(schema).join(part),
        )
        .unwrap();
        parts = parts.only(part);
    }
    let list = lacking.join("khonsulabs.bonsaidb-admin/_admin/_backup");
    fs::create_dir_all(&list).unwrap();
    fs::write(list.join("databases"), "unchecked").unwrap();
    refused(storage.restore(&lacking), "lacks part `items_0of3`");
    storage.restore_with(&lacking, &parts).unwrap();
    repository
        .restore_backup(number, &RestoreOptions::default().only("items_2of3"))
        .unwrap();
    expect_filled(&storage, "items", 3);
}
