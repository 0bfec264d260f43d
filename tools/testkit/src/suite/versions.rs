//! Conformance tests of document versions and their migration.

use bonsaidb_core::Error;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::Transaction;
use bonsaidb_macros::twin;

use super::schema::memos::{First, Later, Second};
use super::schema::{Memo, MemosByTitle};

behaviours! { $ versions:
    earlier_documents_are_read_as_the_present_type,
    writes_use_the_current_version,
    views_map_converted_documents,
    a_migration_converts_each_document_once,
    a_migration_may_end_after_any_step,
    a_migration_with_concurrent_writers_loses_no_update,
    newer_versions_are_rejected_and_unchanged,
    an_older_type_replaces_no_newer_document,
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::AsyncConnection;

    use super::*;
    use crate::suite::{AsyncFixture, basic_async, concurrently_async};

    /// A database with a document of each version, under the ids 1 to 3.
    async fn memos_async<F: AsyncFixture>(fixture: &F) -> F::Database {
        let db = basic_async(fixture).await;
        let first = First(String::from("a"));
        first.push_into_async(&db).await.unwrap();
        let text = String::from("b");
        let second = Second { text, reads: 2 };
        second.push_into_async(&db).await.unwrap();
        Memo::new("c", 3).push_into_async(&db).await.unwrap();
        db
    }

    /// The versions that the stored documents begin with.
    async fn stored_async<D: AsyncConnection>(db: &D) -> Vec<u16> {
        let documents = db.collection::<Memo>().all().query().await.unwrap();
        let versions = documents
            .iter()
            .map(|document| versions::split(&document.contents).0);
        versions.collect()
    }

    pub async fn earlier_documents_are_read_as_the_present_type<F: AsyncFixture>(fixture: &F) {
        let db = memos_async(fixture).await;
        let expected = [Memo::new("A", 0), Memo::new("B", 2), Memo::new("c", 3)];
        let listed = Memo::all_async(&db).query().await.unwrap();
        for ((id, listed), expected) in (1_u64..).zip(listed).zip(expected) {
            let got = Memo::get_async(&id, &db).await.unwrap().unwrap();
            assert_eq!(got.contents, expected);
            assert_eq!(got, listed);
        }
        assert_eq!(stored_async(&db).await, [1, 2, 3]);
    }

    pub async fn writes_use_the_current_version<F: AsyncFixture>(fixture: &F) {
        let db = memos_async(fixture).await;
        let mut first = Memo::get_async(&1, &db).await.unwrap().unwrap();
        first.contents.reads = 7;
        first.update_async(&db).await.unwrap();
        let mut second = Memo::get_async(&2, &db).await.unwrap().unwrap();
        second
            .modify_async(&db, |memo| memo.contents.reads += 1)
            .await
            .unwrap();
        let mut transaction = Transaction::new();
        Memo::new("d", 0)
            .push_in_transaction(&mut transaction)
            .unwrap();
        Memo::new("e", 0)
            .overwrite_in_transaction(&9, &mut transaction)
            .unwrap();
        transaction.apply_async(&db).await.unwrap();
        assert_eq!(stored_async(&db).await, [3; 5]);
        let read = Memo::get_async(&2, &db).await.unwrap().unwrap();
        assert_eq!(read.contents, Memo::new("B", 3));
    }

    pub async fn views_map_converted_documents<F: AsyncFixture>(fixture: &F) {
        let db = memos_async(fixture).await;
        let found = db
            .view::<MemosByTitle>()
            .query_with_collection_docs()
            .await
            .unwrap();
        let found = found
            .iter()
            .map(|found| (found.key.clone(), found.document.contents.reads));
        let expected = [("A", 0), ("B", 2), ("c", 3)].map(|(key, reads)| (key.to_owned(), reads));
        assert_eq!(found.collect::<Vec<_>>(), expected);
        assert_eq!(db.view::<MemosByTitle>().reduce().await.unwrap(), 5);
        Memo::migrate_async(&db).run().await.unwrap();
        assert_eq!(db.view::<MemosByTitle>().reduce().await.unwrap(), 5);
        let found = db
            .view::<MemosByTitle>()
            .with_key("A")
            .query()
            .await
            .unwrap();
        assert_eq!(found.len(), 1);
    }

    pub async fn a_migration_converts_each_document_once<F: AsyncFixture>(fixture: &F) {
        let db = memos_async(fixture).await;
        let before = Memo::all_async(&db).query().await.unwrap();
        let migrated = Memo::migrate_async(&db).run().await.unwrap();
        assert_eq!(
            (migrated.converted, migrated.current, migrated.unreadable),
            (2, 1, 0)
        );
        assert_eq!(stored_async(&db).await, [3; 3]);
        let after = Memo::all_async(&db).query().await.unwrap();
        let contents = |memos: Vec<_>| -> Vec<_> {
            let memos = memos.into_iter();
            memos
                .map(|memo: bonsaidb_core::document::CollectionDocument<Memo>| memo.contents)
                .collect()
        };
        assert_eq!(contents(before), contents(after.clone()));
        let migrated = Memo::migrate_async(&db).run().await.unwrap();
        assert_eq!(
            (migrated.converted, migrated.current, migrated.unreadable),
            (0, 3, 0)
        );
        assert_eq!(Memo::all_async(&db).query().await.unwrap(), after);
    }

    pub async fn a_migration_may_end_after_any_step<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let long = "-".repeat(20_000);
        let memos = (0..100).map(|number| First(format!("{number}{long}")));
        First::push_all_async(memos, &db).await.unwrap();
        let mut migration = Memo::migrate_async(&db);
        assert!(migration.step().await.unwrap());
        let done = migration.migrated().converted;
        assert!((1..100).contains(&done), "{done}");
        drop(migration);
        let migrated = Memo::migrate_async(&db).run().await.unwrap();
        assert_eq!((migrated.converted, migrated.current), (100 - done, done));
        assert_eq!(migrated.documents(), 100);
        assert_eq!(stored_async(&db).await, [3; 100]);
    }

    /// Reads every memo once; the first task migrates them instead.
    async fn read_or_migrate_async<D: AsyncConnection + 'static>(db: D, task: u32) {
        if task == 0 {
            Memo::migrate_async(&db).run().await.unwrap();
            return;
        }
        for id in 1..=40 {
            let mut memo = Memo::get_async(&id, &db).await.unwrap().unwrap();
            memo.modify_async(&db, |memo| memo.contents.reads += 1)
                .await
                .unwrap();
        }
    }

    pub async fn a_migration_with_concurrent_writers_loses_no_update<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let memos = (0..40).map(|number| First(number.to_string()));
        First::push_all_async(memos, &db).await.unwrap();
        concurrently_async(4, &db, read_or_migrate_async).await;
        assert_eq!(stored_async(&db).await, [3; 40]);
        for memo in Memo::all_async(&db).query().await.unwrap() {
            assert_eq!(memo.contents.reads, 3);
        }
    }

    pub async fn an_older_type_replaces_no_newer_document<F: AsyncFixture>(fixture: &F) {
        let db = memos_async(fixture).await;
        let first = || First(String::from("x"));
        first().overwrite_into_async(&1, &db).await.unwrap();
        for version in [2, 3] {
            let refused = first()
                .overwrite_into_async(&u64::from(version), &db)
                .await
                .map_err(Error::from);
            assert_error!(
                refused,
                Error::NewerDocument(newer)
                    if (newer.stored_version, newer.known_version) == (version, 1)
            );
        }
        assert_eq!(stored_async(&db).await, [1, 2, 3]);
    }

    pub async fn newer_versions_are_rejected_and_unchanged<F: AsyncFixture>(fixture: &F) {
        let db = memos_async(fixture).await;
        let later = Later(1).push_into_async(&db).await.map_err(Error::from);
        if fixture.is_remote() {
            // The server is updated first.
            return assert_error!(
                later,
                Error::InvalidDocument { reason, .. } if reason.contains("version 4")
            );
        }
        let later = later.unwrap();
        let refused = Memo::get_async(&later.header.id, &db).await;
        assert_error!(refused, Error::Other { origin, error }
            if origin == "serialization"
                && ["suite.memos", "newer program", "version 4", "versions up to 3"]
                    .iter()
                    .all(|word| error.contains(word)));
        let migrated = Memo::migrate_async(&db).run().await.unwrap();
        assert_eq!(
            (migrated.converted, migrated.current, migrated.unreadable),
            (2, 1, 1)
        );
        assert_eq!(migrated.errors[0].0, later.header.id);
        assert_eq!(stored_async(&db).await, [3, 3, 3, 4]);
        let read = Later::get_async(&later.header.id, &db).await.unwrap();
        assert_eq!(read, Some(later));
    }
}
