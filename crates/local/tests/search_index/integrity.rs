//! Encrypted and corrupt indexes, and unreadable documents.

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::KeyId;
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::search::Searchable;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::{DiskFolder, Read, Scope};
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::files::files_with;
use bonsaidb_testkit::seeds::with_seeds;

use super::generate;
use super::harness::{open, segments, wait_for_jobs};
use super::model::{BROAD, Model, refresh, scores};
use super::schema::{ByTeam, Issue, Variant};

#[test]
fn an_encrypted_index_shows_no_words() {
    for is_encrypted in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let mut configuration = StorageConfiguration::new(&folder);
        if is_encrypted {
            configuration = configuration.default_encryption_key(KeyId::Master);
        }
        // Only the index has the word in lower case.
        let is_hidden = || files_with(&DiskFolder::new(folder.path()), "topsecret").is_empty();
        let db = Database::open::<ByTeam>(configuration).unwrap();
        for count in 1..=2 {
            ByTeam::from(Issue {
                title: "TOPSECRET".to_owned(),
                ..Issue::default()
            })
            .push_into(&db)
            .unwrap();
            assert_eq!(ByTeam::search(&db, "topsecret").count().unwrap(), count);
        }
        assert_eq!(is_hidden(), is_encrypted, "in the WAL");
        drop(db);
        assert_eq!(is_hidden(), is_encrypted, "in the file");
    }
}

#[test]
fn an_unreadable_document_is_named_or_skipped_until_it_is_replaced() {
    let (disk, mut model) = (FaultyFolder::new(0), Model::<ByTeam>::new(0));
    let db = open::<ByTeam>(&disk);
    model.write(&db, 50, 0);
    let expected = model.compare(&db, &BROAD.into()).unwrap();
    db.collection::<ByTeam>()
        .insert_bytes(&900, b"not pot".to_vec())
        .unwrap();
    let check_named = |db: &Database| {
        let error = ByTeam::search(db, BROAD).count().unwrap_err();
        assert!(
            matches!(error, Error::IncompleteView(_)) && error.to_string().contains("900"),
            "{error}"
        );
    };
    check_named(&db);
    assert_eq!(
        scores(ByTeam::search(&db, BROAD).skip_unreadable().hits().unwrap()),
        expected
    );
    let query = ByTeam::search(&db, BROAD).skip_unreadable().into_query();
    let page = db.access().select(query.select(Projection::Headers));
    assert_eq!(page.unwrap().damaged.len(), 1);
    drop(db);
    let mut first = None;
    for _ in 0..12 {
        let db = open::<ByTeam>(&disk);
        model.write(&db, 20, 3);
        check_named(&db);
        first.get_or_insert_with(|| segments(&db));
        wait_for_jobs(&db);
    }
    let db = open::<ByTeam>(&disk);
    assert!(first.unwrap().is_disjoint(&segments(&db)), "no merge");
    model
        .apply(&db, &[(900, Some(Issue::default()))].into())
        .unwrap();
    model.check(&db);
}

/// The rows are changed through the store, so its checksums hold.
#[test]
fn verify_reports_each_corruption_that_changes_a_result() {
    with_seeds(1, |seed| {
        let (disk, mut model) = (FaultyFolder::new(seed), Model::<ByTeam>::new(seed));
        for (inserts, changes) in [(300, 0), (5, 5)] {
            let db = open::<ByTeam>(&disk);
            model.write(&db, inserts, changes);
            refresh::<ByTeam>(&db);
        }
        let db = open::<ByTeam>(&disk.fork());
        let snapshot = db.access().engine.store.snapshot().unwrap();
        let main = snapshot
            .find_table("search/private.issues", Scope::Node)
            .unwrap();
        let rows = segments(&db).into_iter().chain([main]).flat_map(|table| {
            snapshot
                .range_from(table, &[])
                .unwrap()
                .map(move |row| (table, row.unwrap()))
        });
        for (table, (key, value)) in rows {
            let mut flipped = value.clone();
            let (offset, bit) = (model.random.below(value.len()), model.random.below(8));
            flipped[offset] ^= 1 << bit;
            eprintln!("{table:?}, row {key:?}, bit {bit} of byte {offset}");
            for changed in [None, Some(flipped)] {
                let disk = disk.fork();
                let db = open::<ByTeam>(&disk);
                let written = db.access().engine.store.derive(|plan| {
                    match &changed {
                        Some(value) => plan.put(table, key.clone(), value.clone()),
                        None => plan.delete(table, key.clone()),
                    }
                    Ok::<_, bonsaidb_store::Error>(())
                });
                written.unwrap();
                drop(db);
                let db = open::<ByTeam>(&disk);
                if let Some(problem) = db.verify().unwrap().first() {
                    assert!(problem.to_string().contains("_search"), "{problem}");
                    // It may fail, but must not panic.
                    let _ = ByTeam::select(&db, &generate::query(&mut model.random))
                        .limit(5)
                        .hits();
                } else {
                    assert!(
                        changed.is_some() || table == main,
                        "a missing row is not reported"
                    );
                    model.check(&db);
                }
            }
        }
    });
}
