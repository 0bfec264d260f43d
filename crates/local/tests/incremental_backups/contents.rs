//! Test helpers that dump the contents of a database or storage, to compare a restore with its original.

use std::collections::BTreeMap;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{Bound, LowLevelConnection, Range, Sort, StorageConnection};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyRange, KeyValue, Output, Value};
use bonsaidb_core::schema::{Qualified, Schema, SchemaName};
use bonsaidb_local::{Database, Storage};

use super::fixtures::{Office, Tag};

/// Documents by collection, and key-value entries by namespace.
#[derive(Debug, PartialEq)]
pub struct Contents {
    schema: SchemaName,
    documents: BTreeMap<String, Vec<(DocumentId, Vec<u8>)>>,
    keys: Vec<(&'static str, String, Option<Value>)>,
}

pub const NAMESPACES: [&str; 3] = ["", "a", "b"];

pub fn contents(database: &Database) -> Contents {
    let schematic = database.schematic();
    let documents = schematic.collections().filter_map(|collection| {
        // A restore rebuilds the catalog.
        let is_list = collection.name.as_ref() == "databases";
        let all = Range {
            start: Bound::Unbounded,
            end: Bound::Unbounded,
        };
        let documents = database.list_from_collection(all, Sort::Ascending, None, collection);
        let documents = documents.unwrap().into_iter();
        let documents =
            documents.map(|document| (document.header.id, document.contents.into_vec()));
        (!is_list).then(|| (collection.encoded(), documents.collect()))
    });
    let mut keys = Vec::new();
    for namespace in NAMESPACES {
        let owner = Some(namespace.to_owned()).filter(|name| !name.is_empty());
        let range = KeyRange {
            namespace: owner.clone(),
            prefix: String::new(),
            after: None,
            limit: None,
        };
        for key in database.list_keys_in(range).unwrap() {
            let operation = KeyOperation {
                namespace: owner.clone(),
                key: key.clone(),
                command: Command::Get { delete: false },
            };
            let Output::Value(value) = database.execute_key_operation(operation).unwrap() else {
                panic!("no value of {key}");
            };
            keys.push((namespace, key, value));
        }
    }
    Contents {
        schema: schematic.name.clone(),
        documents: documents.collect(),
        keys,
    }
}

/// Returns all contents of a storage.
pub fn everything(storage: &Storage) -> BTreeMap<String, Contents> {
    let databases = storage.list_databases().unwrap().into_iter();
    let databases = databases.map(|database| {
        let opened = if database.name == ADMIN_DATABASE_NAME {
            storage.admin()
        } else if database.schema == Office::schema_name() {
            storage.database::<Office>(&database.name).unwrap()
        } else {
            storage.database::<Tag>(&database.name).unwrap()
        };
        (database.name, contents(&opened))
    });
    databases.collect()
}
