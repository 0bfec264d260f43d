//! Conformance tests of the change feed.

use std::collections::BTreeSet;

use bonsaidb_core::Error;
use bonsaidb_core::connection::ChangesError;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::schema::{Account, Note};

behaviours! { $ change_feed:
    changes_come_once_and_in_order,
    changes_of_one_collection_omit_the_others,
    a_new_feed_omits_past_changes,
    a_future_position_is_an_error,
    the_change_feed_needs_a_permission,
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
    use bonsaidb_core::keyvalue::AsyncKeyValue;

    use super::*;
    use crate::suite::schema::Basic;
    use crate::suite::{AsyncFixture, basic_async, concurrently_async};

    const WRITERS: u32 = 3;
    const EACH: u32 = 60;

    /// One task reads the change feed while the others write. Returns the ids that it received.
    async fn write_or_follow<D: AsyncConnection>(db: D, task: u32) -> Vec<u64> {
        let mut seen = Vec::new();
        if task == 0 {
            let mut changes = db.changes_after(0);
            while seen.len() < (WRITERS * EACH) as usize {
                let executed = changes.next_change().await.unwrap();
                let documents = executed.changes.documents().unwrap();
                seen.extend(
                    documents
                        .iter()
                        .map(|(_, document)| document.id.deserialize::<u64>().unwrap()),
                );
                assert_eq!(changes.last_id(), executed.id);
            }
        } else {
            for _ in 0..EACH {
                Note::push_async(Note::new("x"), &db).await.unwrap();
            }
        }
        seen
    }

    async fn last_id<D: AsyncConnection>(db: &D) -> u64 {
        db.last_transaction_id().await.unwrap().unwrap()
    }

    pub async fn changes_come_once_and_in_order<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let seen = concurrently_async(WRITERS + 1, &db, write_or_follow::<F::Database>).await;
        let distinct = seen[0].iter().collect::<BTreeSet<_>>();
        assert_eq!((seen[0].len(), distinct.len()), (180, 180));
    }

    pub async fn changes_of_one_collection_omit_the_others<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut notes = db.changes_after(0).of::<Note>();
        for name in ["a", "b", "c"] {
            Account::push_async(Account::of(name), &db).await.unwrap();
        }
        let third = last_id(&db).await;
        db.set_numeric_key("k", 1_u64).execute().await.unwrap();
        db.compact_key_value_store().await.unwrap();
        Note::push_async(Note::new("x"), &db).await.unwrap();
        let first = notes.next_change().await.unwrap();
        assert_eq!(first.id, last_id(&db).await);
        let mut all = db.changes_after(third);
        let keys = all.next_change().await.unwrap();
        assert_eq!(keys.changes.keys().unwrap()[0].key, "k");
        assert_eq!(all.next_change().await.unwrap().id, first.id);
    }

    pub async fn a_new_feed_omits_past_changes<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::push_async(Note::new("past"), &db).await.unwrap();
        let mut changes = db.changes().await.unwrap();
        let past = last_id(&db).await;
        assert_eq!(changes.last_id(), past);
        Note::push_async(Note::new("now"), &db).await.unwrap();
        let now = last_id(&db).await;
        assert_eq!(changes.next_change().await.unwrap().id, now);
    }

    pub async fn a_future_position_is_an_error<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::push_async(Note::new("x"), &db).await.unwrap();
        let last = last_id(&db).await;
        let ahead = db.changes_after(last + 6).next_change().await;
        assert_error!(
            ahead,
            ChangesError::Ahead { after, newest } if (after, newest) == (last + 6, last)
        );
        assert_error!(
            db.changes_after(7).next_change().await,
            ChangesError::OtherHistory { after: 7 }
        );
    }

    pub async fn the_change_feed_needs_a_permission<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let limited = fixture
            .restricted(&db.storage(), Permissions::default())
            .await;
        let limited = limited.database::<Basic>("basic").await.unwrap();
        assert_error!(limited.changes().await, Error::PermissionDenied(_));
        let changes = limited.changes_after(0).next_change().await;
        assert_error!(
            changes,
            ChangesError::Connection(Error::PermissionDenied(_))
        );
    }
}
