//! The schema and storage fixtures of the incremental backup tests.

use std::path::Path;

use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::Random;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(text)]
pub struct Note {
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "tags", primary_key = String)]
pub struct Tag(pub u64);

#[derive(Debug, Schema)]
#[schema(name = "office", collections = [Note, Tag])]
pub struct Office;

pub fn configuration(folder: &Path) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(folder).with_schema::<Office>();
    configuration.unwrap().with_schema::<Tag>().unwrap()
}

pub fn open(folder: &Path) -> Storage {
    Storage::open(configuration(folder)).unwrap()
}

pub fn note(text: impl Into<String>) -> Note {
    Note { text: text.into() }
}

/// About a megabyte each, which cannot be compressed.
pub fn push_long(database: &Database, seed: u64, count: usize) {
    let random = &mut Random::new(seed);
    for _ in 0..count {
        let text = (0..60_000).map(|_| format!("{:016x}", random.number()));
        note(text.collect::<String>()).push_into(database).unwrap();
    }
}
