//! Conformance tests of live queries.

use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::typed::FilterWatch;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::schema::{Basic, Note};

behaviours! { $ live_queries:
    documents_enter_and_leave_a_live_result,
    a_live_count_follows_concurrent_writers,
    a_watch_ignores_other_documents,
    a_live_query_needs_a_permission,
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
    use bonsaidb_core::find::AsyncFind;

    use super::*;
    use crate::suite::{AsyncFixture, basic_async, concurrently_async};

    pub async fn documents_enter_and_leave_a_live_result<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut live = Note::find_async(&db).filter(|n| n.rating.gt(0)).watch();
        assert!(live.next().await.unwrap().unwrap().is_empty());
        let mut note = Note::push_async(Note::new("a").rated(1), &db)
            .await
            .unwrap();
        assert_eq!(live.next().await.unwrap().unwrap()[0].header, note.header);
        for (rating, expected) in [(0, 0), (2, 1)] {
            note.contents.rating = rating;
            note.update_async(&db).await.unwrap();
            assert_eq!(live.next().await.unwrap().unwrap().len(), expected);
        }
        note.delete_async(&db).await.unwrap();
        assert!(live.next().await.unwrap().unwrap().is_empty());
    }

    async fn write_or_watch<D: AsyncConnection>(db: D, task: u32) {
        if task == 0 {
            let mut live = Note::find_async(&db)
                .filter(|n| n.rating.eq(1))
                .watch_with(AsyncFind::count);
            while live.next().await.unwrap().unwrap() != 20 {}
        } else {
            for number in 0..20 {
                Note::push_async(Note::new("x").rated(number % 2), &db)
                    .await
                    .unwrap();
            }
        }
    }

    pub async fn a_live_count_follows_concurrent_writers<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        concurrently_async(3, &db, write_or_watch::<F::Database>).await;
    }

    pub async fn a_watch_ignores_other_documents<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::push_async(Note::new("old").tagged(&["a"]), &db)
            .await
            .unwrap();
        let query = Note::find_async(&db)
            .filter(|n| n.tags.contains("a"))
            .into_query();
        let (mut watch, moment) = (
            FilterWatch::new(query.collection, query.filter),
            Duration::from_millis(20),
        );
        assert!(watch.changed_async(&db, moment).await.unwrap());
        for tag in ["b", "a", "c"] {
            Note::push_async(Note::new("x").tagged(&[tag]), &db)
                .await
                .unwrap();
            assert_eq!(watch.changed_async(&db, moment).await.unwrap(), tag == "a");
        }
    }

    pub async fn a_live_query_needs_a_permission<F: AsyncFixture>(fixture: &F) {
        let storage = basic_async(fixture).await.storage();
        let nobody = fixture.restricted(&storage, Permissions::default()).await;
        let db = nobody.database::<Basic>("basic").await.unwrap();
        let mut live = Note::find_async(&db).watch();
        assert_error!(live.next().await.unwrap(), Error::PermissionDenied(_));
        assert!(live.next().await.is_none());
    }
}
