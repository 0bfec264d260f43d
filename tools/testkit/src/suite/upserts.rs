//! Conformance tests of upserts, get-or-inserts and deletions by id.

use bonsaidb_core::Error;
use bonsaidb_core::find::{Findable, UpdateFields, Upserted};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::Schemas;
use super::schema::{Label, Named};

behaviours! { $ upserts:
    an_upsert_replaces_the_document_with_its_key,
    a_get_or_insert_returns_the_stored_document,
    a_document_without_a_key_is_always_inserted,
    an_id_or_a_natural_id_finds_the_document,
    many_upserts_are_one_transaction,
    concurrent_callers_insert_each_key_once,
    a_deletion_by_id_tells_whether_the_document_existed,
}

/// The id and the size of each label, and whether it is new.
fn outline(results: &[Upserted<Label>]) -> Vec<(u64, u32, bool)> {
    let outlines = results
        .iter()
        .map(|Upserted { document, is_new }| (document.header.id, document.contents.size, *is_new));
    outlines.collect()
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};

    use super::*;
    use crate::suite::{AsyncFixture, basic_async, concurrently_async};

    /// Label 1 is `bug`, of size 1.
    async fn labels_async<F: AsyncFixture>(fixture: &F) -> F::Database {
        let storage = fixture.open(Schemas::Current).await;
        let db = storage.create_database::<Label>("labels", false).await;
        let db = db.unwrap();
        Label::new("bug", 1).push_into_async(&db).await.unwrap();
        db
    }

    pub async fn an_upsert_replaces_the_document_with_its_key<F: AsyncFixture>(fixture: &F) {
        let db = labels_async(fixture).await;
        let labels = [("BUG", 2), ("wish", 3), ("Wish", 4)].map(|(a, b)| Label::new(a, b));
        let upsert = Label::upsert_async(&db).by(|l| l.name);
        let mut results = upsert.all(labels).await.unwrap();
        assert_eq!(
            outline(&results),
            [(1, 2, false), (2, 3, true), (2, 4, false)]
        );
        let stored = Label::get_async(&2, &db).await.unwrap();
        assert_eq!(stored, results.pop().map(|last| last.document));
    }

    pub async fn a_get_or_insert_returns_the_stored_document<F: AsyncFixture>(fixture: &F) {
        let db = labels_async(fixture).await;
        let labels = [("BUG", 2), ("wish", 3), ("Wish", 4)].map(|(a, b)| Label::new(a, b));
        let get = Label::get_or_insert_async(&db).by(|l| l.name.lower());
        let results = get.all(labels).await.unwrap();
        assert_eq!(
            outline(&results),
            [(1, 1, false), (2, 3, true), (2, 3, false)]
        );

        let before = db.last_transaction_id().await.unwrap();
        let get = Label::get_or_insert_async(&db).by_id(&1);
        let found = get.one(Label::new("other", 9)).await.unwrap();
        assert_eq!(found.document, results[0].document);
        assert_eq!(db.last_transaction_id().await.unwrap(), before);
    }

    pub async fn a_document_without_a_key_is_always_inserted<F: AsyncFixture>(fixture: &F) {
        let db = labels_async(fixture).await;
        let labels = [("a", None), ("b", Some(7)), ("c", Some(7))].map(|(name, code)| Label {
            code,
            ..Label::new(name, 0)
        });
        let upsert = Label::upsert_async(&db).by(|l| l.code);
        let results = upsert.all(labels).await.unwrap();
        assert_eq!(
            outline(&results),
            [(2, 0, true), (3, 0, true), (3, 0, false)]
        );
    }

    pub async fn an_id_or_a_natural_id_finds_the_document<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for size in 0..2 {
            let named = Named {
                size,
                ..Named::new("a")
            };
            let upserted = Named::upsert_async(&db).one(named.clone()).await.unwrap();
            assert_eq!(upserted.is_new, size == 0);
            let get = Named::get_or_insert_async(&db).by_id("a");
            let found = get.one(Named::new("a")).await.unwrap();
            assert_eq!((found.document.contents, found.is_new), (named, false));
        }
        let upsert = Named::upsert_async(&db).by_id("a");
        assert_error!(
            upsert.one(Named::new("b")).await,
            Error::NaturalIdMismatch { .. }
        );
    }

    pub async fn many_upserts_are_one_transaction<F: AsyncFixture>(fixture: &F) {
        let db = labels_async(fixture).await;
        // Both are new by their code, and the second has a name that is taken.
        let labels = [Label::new("wish", 0), Label::new("bug", 0)];
        let upsert = Label::upsert_async(&db).by(|l| l.code);
        assert_error!(
            upsert.all(labels.clone()).await,
            Error::UniqueKeyViolation { .. }
        );
        let upsert = Label::upsert_async(&db).by(|l| l.size);
        assert_error!(upsert.all(labels).await, Error::InvalidRequest(_));
        assert_eq!(Label::find_async(&db).count().await.unwrap(), 1);
    }

    async fn get_all<D: AsyncConnection>(db: D, caller: u32) -> Vec<(u64, u32, bool)> {
        let mut results = Vec::new();
        for name in 0..10 {
            let get = Label::get_or_insert_async(&db).by(|l| l.name);
            let label = Label::new(name.to_string(), caller);
            results.push(get.one(label).await.unwrap());
        }
        outline(&results)
    }

    pub async fn concurrent_callers_insert_each_key_once<F: AsyncFixture>(fixture: &F) {
        let db = labels_async(fixture).await;
        let results = concurrently_async(4, &db, get_all::<F::Database>).await;
        for (caller, labels) in (0..).zip(&results) {
            for (&(id, size, is_new), first) in labels.iter().zip(&results[0]) {
                assert_eq!((id, size, is_new), (first.0, first.1, size == caller));
            }
        }
        assert_eq!(Label::find_async(&db).count().await.unwrap(), 11);
    }

    pub async fn a_deletion_by_id_tells_whether_the_document_existed<F: AsyncFixture>(fixture: &F) {
        let db = labels_async(fixture).await;
        assert!(Label::delete_async(&1, &db).await.unwrap());
        assert!(!Label::delete_async(&1, &db).await.unwrap());
        assert_eq!(Label::get_async(&1, &db).await.unwrap(), None);
    }
}
