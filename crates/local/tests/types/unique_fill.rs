//! Tests of giving the documents their values of a new unique field: each kind of update does it, in linear time.

use std::cell::Cell;

use bonsaidb_core::Error;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Deserializer, Serialize};
use tempfile::TempDir;

thread_local!(static DECODED: Cell<u64> = const { Cell::new(0) });

fn counted<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    DECODED.set(DECODED.get() + 1);
    u64::deserialize(from)
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "articles")]
struct Before {
    number: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "articles")]
#[index(slug, unique)]
struct Article {
    #[serde(deserialize_with = "counted")]
    number: u64,
    #[serde(default)]
    slug: String,
}

fn open(folder: &TempDir) -> Database {
    Database::open::<Article>(StorageConfiguration::new(folder)).unwrap()
}

fn stored(count: u64) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Before>(StorageConfiguration::new(&folder)).unwrap();
    Before::push_all((1..=count).map(|number| Before { number }), &db).unwrap();
    folder
}

fn set(db: &Database, id: u64, slug: &str) -> Result<(), Error> {
    Article::update_fields(&id, db, |one| one.slug.set(slug)).map(drop)
}

fn assert_filled(db: &Database, count: u64) {
    let entries = Article::by_slug(db).query().unwrap();
    assert_eq!(entries.len() as u64, count);
    for entry in entries {
        assert_eq!(entry.key, entry.source.id.to_string());
    }
    assert!(db.verify().unwrap().is_empty());
}

#[test]
fn each_kind_of_update_fills_in_linear_time() {
    const COUNT: u64 = 200;
    let updates: [fn(&Database, u64); 4] = [
        |db, id| set(db, id, &id.to_string()).unwrap(),
        |db, id| set(db, COUNT + 1 - id, &(COUNT + 1 - id).to_string()).unwrap(),
        |db, id| {
            let mut article = Article::get(&id, db).unwrap().unwrap();
            article.contents.slug = id.to_string();
            article.update(db).unwrap();
        },
        |db, id| {
            db.transact(|tx| {
                tx.get_mut::<Article>(&id)
                    .map(|one| one.slug = id.to_string())
            })
            .unwrap();
        },
    ];
    for update in updates {
        let folder = stored(COUNT);
        let db = open(&folder);
        DECODED.set(0);
        (1..=COUNT).for_each(|id| update(&db, id));
        assert!(DECODED.get() < 20 * COUNT, "{}", DECODED.get());
        assert_filled(&db, COUNT);
    }
}

#[test]
fn a_bulk_load_records_duplicates_and_a_reopening_keeps_them() {
    const COUNT: u64 = 1_500;
    let folder = stored(COUNT);
    for batch in 0..3 {
        let db = open(&folder);
        let refused = Article::by_slug(&db).count();
        assert!(matches!(refused, Err(Error::UniqueKeyViolation { .. })));
        let problems = db.verify().unwrap();
        assert_eq!(problems.len(), 1, "{problems:?}");
        db.transact(|tx| {
            for id in (1..=COUNT).filter(|id| id % 3 == batch) {
                tx.get_mut::<Article>(&id)?.slug = id.to_string();
            }
            Ok::<_, Error>(())
        })
        .unwrap();
    }
    assert_filled(&open(&folder), COUNT);
}

/// Regression: each field update was refused, with the advice to change one of the documents.
#[test]
fn a_field_update_mends_or_keeps_a_duplicate_and_adds_none() {
    let folder = stored(4);
    let db = open(&folder);
    set(&db, 3, "3").unwrap();
    for id in 1..=3 {
        Article::update_fields(&id, &db, |one| one.number.set(8)).unwrap();
    }
    for (id, slug) in [(1, "3"), (2, "3"), (3, "")] {
        let refused = set(&db, id, slug);
        assert!(matches!(refused, Err(Error::UniqueKeyViolation { .. })));
    }
    let empty = || Article::find(&db).filter(|one| one.slug.eq("")).limit(1);
    assert_eq!(empty().update(|one| one.slug.set("1")).unwrap(), 1);
    assert_eq!(empty().update(|one| one.slug.set("2")).unwrap(), 1);
    set(&db, 4, "4").unwrap();
    assert_filled(&db, 4);
}
