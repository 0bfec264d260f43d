//! The schema and fixtures of the sharding tests.

use std::fmt::{Debug, Display};
use std::path::Path;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, SerializedCollection, View, ViewMapResult,
    ViewMappedValue, ViewSchema,
};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "items", views = [Sum, Min, Joined])]
pub struct Item {
    pub group: u8,
    pub amount: u64,
    pub text: String,
}

/// Views in which each document has two keys.
macro_rules! view {
    (
        $name:ident,
        $policy:ident,
        $value:ty,
        |$item:ident| $emitted:expr,
        |$values:ident| $reduced:expr
    ) => {
        #[derive(Clone, Debug, View, ViewSchema)]
        #[view(collection = Item, key = u8, value = $value)]
        #[view_schema(policy = $policy)]
        pub struct $name;

        impl CollectionMapReduce for $name {
            fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
                let $item = &document.contents;
                let emit = |key| document.header.emit_key_and_value(key, $emitted);
                Ok(emit($item.group)?.and(emit($item.group + 1)?))
            }

            fn reduce(
                &self,
                mappings: &[ViewMappedValue<'_, Self>],
                _: bool,
            ) -> ReduceResult<Self> {
                let $values = mappings.iter().map(|mapping| &mapping.value);
                Ok($reduced)
            }
        }
    };
}
view!(Sum, Eager, u64, |item| item.amount, |values| values.sum());
// Its result for no mappings is not an identity element.
view!(Min, Lazy, u64, |item| item.amount, |values| values
    .min()
    .copied()
    .unwrap_or(0));
// It depends on the order.
view!(Joined, Lazy, String, |item| item.text.clone(), |values| {
    values.map(String::as_str).collect()
});

pub fn configuration(path: impl AsRef<Path>) -> StorageConfiguration {
    StorageConfiguration::new(path.as_ref())
        .with_schema::<Item>()
        .unwrap()
}

pub fn in_memory() -> Storage {
    Storage::open(configuration(tempfile::tempdir().unwrap()).memory_only()).unwrap()
}

pub const COUNT: u64 = 20;

pub fn insertions() -> Transaction {
    let insert = |id| Operation::insert_serialized::<Item>(Some(&id), &Item::default()).unwrap();
    Transaction {
        operations: (0..COUNT).map(insert).collect(),
    }
}

/// Creates `items`, with documents in each of three shards.
pub fn filled(storage: &Storage) -> Database {
    let db = storage
        .create_sharded_database::<Item>("items", 3, false)
        .unwrap();
    let parts = insertions().split_by_shard(3);
    assert_eq!(parts.len(), 3);
    for part in parts {
        part.apply(&db).unwrap();
    }
    db
}

#[track_caller]
pub fn expect_filled(storage: &Storage, name: &str, shards: u16) -> Database {
    let db = storage.database::<Item>(name).unwrap();
    assert_eq!(db.count_shards().unwrap(), shards);
    assert_eq!(Item::all(&db).count().unwrap(), COUNT);
    assert!((0..COUNT).all(|id| Item::get(&id, &db).unwrap().is_some()));
    db
}

#[track_caller]
pub fn refused<T: Debug>(result: Result<T, impl Display>, words: &str) {
    let error = result.map_err(|error| error.to_string()).unwrap_err();
    assert!(error.contains(words), "{error}");
}
