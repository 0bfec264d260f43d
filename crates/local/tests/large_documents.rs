//! Tests of large documents, which are split into overflow rows.

use std::collections::BTreeMap;

use bonsaidb_core::connection::{Connection, LowLevelConnection};
use bonsaidb_core::document::{BorrowedDocument, Emit, Header};
use bonsaidb_core::schema::{
    Collection, MapReduce, ReduceResult, View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::Random;

#[derive(Clone, Debug, Collection)]
#[collection(
    name = "blobs",
    primary_key = Vec<u8>,
    serialization = None,
    views = [ByLength, ByLengthAtOnce]
)]
struct Blob;

/// The length of each document, and how many bytes there are in all.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Blob, key = u32, value = u64, name = "by-length")]
struct ByLength;

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Blob, key = u32, value = u64, name = "by-length-at-once")]
#[view_schema(policy = Eager)]
struct ByLengthAtOnce;

macro_rules! sum_lengths {
    ($view:ident) => {
        impl MapReduce for $view {
            fn map<'doc>(&self, blob: &'doc BorrowedDocument<'_>) -> ViewMapResult<'doc, Self> {
                let length = blob.contents.len();
                blob.header
                    .emit_key_and_value(u32::try_from(length).unwrap(), length as u64)
            }

            fn reduce(&self, lengths: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
                Ok(lengths.iter().map(|length| length.value).sum())
            }
        }
    };
}

sum_lengths!(ByLength);
sum_lengths!(ByLengthAtOnce);

/// Some of these ids equal another id followed by a chunk number.
fn id(random: &mut Random) -> Vec<u8> {
    let mut id = vec![0; random.below(12)];
    if random.chance(30) {
        id.push(1);
    }
    id
}

fn contents(random: &mut Random) -> Vec<u8> {
    let length = match random.below(4) {
        0 => random.below(100),
        1 => 31_990 + random.below(20),
        2 => 64_990 * (1 + random.below(4)) + random.below(80),
        _ => random.below(500_000),
    };
    vec![u8::try_from(random.below(256)).unwrap(); length]
}

#[test]
fn documents_of_all_lengths_replace_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Database::open::<Blob>(StorageConfiguration::new(folder.path())).unwrap();
    let mut db = open();
    let mut random = Random::new(7);
    let mut expected = BTreeMap::new();
    for round in 0..400 {
        let id = id(&mut random);
        if random.chance(25) {
            let stored = db.collection::<Blob>().get(&id).unwrap();
            assert_eq!(stored.is_some(), expected.remove(&id).is_some());
            if let Some(stored) = stored {
                db.collection::<Blob>().delete(&stored).unwrap();
            }
        } else {
            let contents = contents(&mut random);
            let overwritten = db.overwrite::<Blob, _>(&id, contents.clone());
            overwritten.unwrap();
            expected.insert(id, contents);
        }
        if round % 40 == 0 {
            check(&db, &expected);
        }
        if round % 150 == 149 {
            drop(db);
            db = open();
        }
    }
    check(&db, &expected);

    let lengths = db.view::<ByLength>().query().unwrap();
    assert_eq!(lengths.len(), expected.len());
    db.view::<ByLength>().delete_docs().unwrap();
    check(&db, &BTreeMap::new());
    // No chunks remain.
    db.compact().unwrap();
    let file = folder.path().join("default").join("data.btree");
    let length = file.metadata().unwrap().len();
    assert!(length < 2_000_000, "{length}");
}

fn check(db: &Database, expected: &BTreeMap<Vec<u8>, Vec<u8>>) {
    let all = db.collection::<Blob>().all().query().unwrap();
    let found = all
        .iter()
        .map(|one| (one.header.id.to_vec(), one.contents.to_vec()));
    assert!(found.eq(expected.clone()));
    for document in &all {
        let read = db
            .collection::<Blob>()
            .get(&document.header.id.to_vec())
            .unwrap();
        let read = read.unwrap();
        assert!(read.header == document.header && read.contents == document.contents);
    }
    let headers = db.collection::<Blob>().all().headers().unwrap();
    let listed = all.iter().map(|one| one.header.clone());
    assert_eq!(headers, listed.collect::<Vec<Header>>());
    let bytes = expected
        .values()
        .map(|contents| contents.len() as u64)
        .sum::<u64>();
    assert_eq!(db.view::<ByLength>().reduce().unwrap(), bytes);
    assert_eq!(db.view::<ByLengthAtOnce>().reduce().unwrap(), bytes);
}
