//! Tests that backups contain all shards, or report the missing ones.

use std::fs;
use std::path::Path;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_local::{IncrementalBackups, RestoreOptions};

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

/// Rewrites the manifest of the first backup, as if these parts had been on other nodes.
fn remove_parts(folder: &Path, parts: &[&str]) {
    let mut manifest = crate::backup_manifest::read(folder);
    let databases = manifest["databases"].as_array_mut().unwrap();
    databases.retain(|database| parts.iter().all(|part| database["name"] != *part));
    let (manifest, series) = (manifest.to_string(), folder.join("bonsaidb.backups/series"));
    let name = hex::encode(&Revision::new(manifest.as_bytes()).sha256);
    let object = format!("BonsaiBk\0{manifest}");
    fs::write(series.join("objects").join(&name), object).unwrap();
    fs::write(series.join("backups/000001"), name).unwrap();
}

#[test]
fn a_backup_that_lacks_a_shard_is_restored_only_part_by_part() {
    let folder = tempfile::tempdir().unwrap();
    let lacking = folder.path().join("lacking");
    let storage = in_memory();
    filled(&storage);
    storage.backup(&lacking).unwrap();
    let repository = IncrementalBackups::new(&storage, folder.path().join("series"));
    let number = repository.add().unwrap().number;
    storage.delete_database("items").unwrap();
    refused(
        repository.restore_until("items", 1, "then"),
        "each shard numbers its own",
    );

    remove_parts(&lacking, &["items_0of3", "items_2of3"]);
    let parts = RestoreOptions::default()
        .only("items_1of3")
        .only("items_3of3");
    refused(storage.restore(&lacking), "lacks part `items_0of3`");
    storage.restore_with(&lacking, &parts).unwrap();
    repository
        .restore_backup(number, &RestoreOptions::default().only("items_2of3"))
        .unwrap();
    expect_filled(&storage, "items", 3);
}
