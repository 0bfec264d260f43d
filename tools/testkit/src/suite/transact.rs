//! Conformance tests of closure transactions, field updates, and deletions and updates by filter.

use bonsaidb_core::Error;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::schema::Note;

behaviours! { $ transact:
    a_closure_reads_its_writes_and_commits_all_or_none,
    a_phantom_causes_another_attempt,
    concurrent_closures_and_increments_lose_no_update,
    each_job_goes_to_one_worker,
    modifications_obey_order_and_limit,
}

/// `#[twin]` refuses async closures, but renames this macro.
macro_rules! closure_async { ($($closure:tt)*) => { async $($closure)* }; }

macro_rules! closure { ($($closure:tt)*) => { $($closure)* }; }

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::AsyncConnection;
    use bonsaidb_core::transaction::AsyncTransact;

    use super::*;
    use crate::suite::{AsyncFixture, basic_async, concurrently_async, tagged_notes_async};

    async fn ratings<D: AsyncConnection>(db: &D) -> Vec<i32> {
        let notes = Note::find_async(db).documents().await.unwrap();
        notes.iter().map(|note| note.contents.rating).collect()
    }

    pub async fn a_closure_reads_its_writes_and_commits_all_or_none<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        for (last, expected) in [(99, [3, -1, 2, 0]), (4, [10, 2, 1, 5])] {
            let result = db.transact(closure_async!(|tx| {
                tx.get_mut::<Note>(&1).await?.rating = 10;
                assert!(tx.delete::<Note>(&2).await?);
                let id = tx.push(Note::new("five").rated(5)).await?;
                let best = Note::find_async(tx).filter(|n| n.rating.gt(4));
                assert_eq!(best.count().await?, 2);
                tx.get_mut::<Note>(&last).await?.rating += 1;
                Ok(id)
            }));
            match result.await {
                Ok(id) => assert!(Note::get_async(&id, &db).await.unwrap().is_some()),
                failed => assert_error!(failed, Error::DocumentNotFound(..)),
            }
            assert_eq!(ratings(&db).await, expected);
        }
    }

    pub async fn a_phantom_causes_another_attempt<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        let seen = db.transact(closure_async!(|tx| {
            let count = Note::find_async(tx)
                .filter(|n| n.rating.gt(0))
                .count()
                .await?;
            tx.get_mut::<Note>(&4).await?.text = count.to_string();
            // Only the first of these notes matches.
            let rating = (tx.attempt() == 1).into();
            Note::new("other")
                .rated(rating)
                .push_into_async(&db)
                .await?;
            Ok((count, tx.attempt()))
        }));
        assert_eq!(seen.await.unwrap(), (3, 2));
    }

    async fn vote<D: AsyncConnection>(db: D, _: u32) {
        for _ in 0..5 {
            let voted = db.transact(closure_async!(|tx| {
                tx.get_mut::<Note>(&4).await?.rating += 1;
                Ok(())
            }));
            voted.await.unwrap();
            Note::update_fields_async(&4, &db, |n| n.rating.increment(100))
                .await
                .unwrap();
        }
    }

    pub async fn concurrent_closures_and_increments_lose_no_update<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        concurrently_async(6, &db, vote::<F::Database>).await;
        assert_eq!(ratings(&db).await, [3, -1, 2, 3_030]);
    }

    async fn work<D: AsyncConnection>(db: D, _: u32) -> Vec<u64> {
        let mut ids = Vec::new();
        loop {
            let next = Note::find_async(&db).filter(|n| n.rating.eq(0)).limit(1);
            match next
                .update_returning(|n| n.rating.set(1))
                .await
                .unwrap()
                .pop()
            {
                Some(job) => ids.push(job.header.id),
                None => return ids,
            }
        }
    }

    pub async fn each_job_goes_to_one_worker<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::push_all_async(vec![Note::new("job"); 30], &db)
            .await
            .unwrap();
        let mut ids = concurrently_async(6, &db, work::<F::Database>)
            .await
            .concat();
        ids.sort_unstable();
        assert_eq!(ids, (1..=30).collect::<Vec<_>>());
    }

    pub async fn modifications_obey_order_and_limit<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        let worst = Note::find_async(&db).order_by(|n| n.rating.asc()).limit(2);
        let raised = worst
            .clone()
            .non_atomic()
            .update(|n| n.rating.increment(10));
        assert_eq!(raised.await.unwrap(), 2);
        assert_eq!(worst.delete().await.unwrap(), 2);
        assert_eq!(ratings(&db).await, [9, 10]);
    }
}
