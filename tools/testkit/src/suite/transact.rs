//! Conformance tests of closure transactions, field updates, and deletions and updates by filter.

use bonsaidb_core::Error;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Ref, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_macros::twin;

use super::Schemas;
use super::schema::{Basic, Folder, Note};

behaviours! { $ transact:
    a_closure_reads_its_writes_and_commits_all_or_none,
    one_function_takes_a_database_or_a_transaction,
    a_failure_within_a_closure_undoes_only_its_own_writes,
    a_write_beside_a_closure_is_refused,
    a_recreated_parent_inherits_no_children,
    a_closure_may_have_many_queries,
    consecutive_inserts_notice_a_taken_id,
    a_closure_without_writes_runs_once_on_one_snapshot,
    a_read_only_closure_reads_one_snapshot_and_cannot_write,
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
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
    use bonsaidb_core::keyvalue::AsyncKeyValue;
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
                assert!(Note::delete_async(&2, tx).await?);
                let five = Note::new("five").rated(5).push_into_async(tx).await?;
                let best = Note::find_async(tx).filter(|n| n.rating.gt(4));
                assert_eq!(best.count().await?, 2);
                tx.get_mut::<Note>(&last).await?.rating += 1;
                Ok(five.header.id)
            }));
            match result.await {
                Ok(id) => assert!(Note::get_async(&id, &db).await.unwrap().is_some()),
                failed => assert_error!(failed, Error::DocumentNotFound(..)),
            }
            assert_eq!(ratings(&db).await, expected);
        }
    }

    pub async fn consecutive_inserts_notice_a_taken_id<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        for id in [250, 258] {
            Note::new("old").insert_into_async(&id, &db).await.unwrap();
        }
        let taken = db.transact(closure_async!(|tx| {
            let mut taken = Vec::new();
            for id in 245..280_u64 {
                let inserted = Note::new("new").insert_into_async(&id, tx).await;
                taken.extend(inserted.is_err().then_some(id));
            }
            Ok((taken, tx.attempt()))
        }));
        assert_eq!(taken.await.unwrap(), (vec![250, 258], 1));
        assert_eq!(ratings(&db).await.len(), 4 + 35);
    }

    /// Moves a point from note 1 to a new note, deletes note 2, and returns the ratings.
    async fn rearrange<D: AsyncConnection>(db: &D) -> Result<Vec<i32>, Error> {
        let mut first = Note::get_async(&1, db).await?.unwrap();
        let mut stale = first.clone();
        first.contents.rating -= 1;
        first.update_async(db).await?;
        assert_error!(stale.update_async(db).await, Error::DocumentConflict(..));
        let new = Note::new("new").push_into_async(db).await?;
        Note::update_fields_async(&new.header.id, db, |n| n.rating.increment(1)).await?;
        let taken = Note::new("taken").insert_into_async(&3, db).await;
        assert_error!(taken.map_err(Error::from), Error::DocumentConflict(..));
        Note::delete_async(&2, db).await?;
        Ok(ratings(db).await)
    }

    pub async fn one_function_takes_a_database_or_a_transaction<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        let inside = db.transact(closure_async!(|tx| {
            let seen = rearrange(tx).await?;
            assert_eq!(ratings(&db).await, [3, -1, 2, 0]);
            Ok(seen)
        }));
        assert_eq!(inside.await.unwrap(), [2, 2, 0, 1]);
        assert_eq!(rearrange(&db).await.unwrap(), [1, 2, 0, 1, 1]);
    }

    pub async fn a_failure_within_a_closure_undoes_only_its_own_writes<F: AsyncFixture>(
        fixture: &F,
    ) {
        let db = tagged_notes_async(fixture).await;
        let result = db.transact(closure_async!(|tx| {
            tx.get_mut::<Note>(&1).await?.rating = 10;
            for (last, succeeds) in [(99_u64, false), (4, true)] {
                let nested = tx.transact(closure_async!(|inner| {
                    inner.get_mut::<Note>(&1).await?.rating += 1;
                    assert!(Note::delete_async(&2, inner).await?);
                    inner.get_mut::<Note>(&last).await?.rating += 1;
                    Ok(())
                }));
                assert_eq!(nested.await.is_ok(), succeeds);
            }
            let note = Note::new("listed").rated(7);
            let list = Transaction::new()
                .with(Operation::overwrite_serialized::<Note, u64>(&1, &note)?)
                .with(Operation::push_serialized::<Note>(&note)?)
                .with(Operation::insert_serialized::<Note>(Some(&3), &note)?);
            assert_error!(list.apply_async(tx).await, Error::DocumentConflict(..));
            assert_eq!(ratings(&db).await, [3, -1, 2, 0]);
            Ok(ratings(tx).await)
        }));
        assert_eq!(result.await.unwrap(), [11, 2, 1]);
        assert_eq!(ratings(&db).await, [11, 2, 1]);
    }

    pub async fn a_write_beside_a_closure_is_refused<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        let (clone, storage) = (db.clone(), db.storage());
        let other = storage.create_database::<Basic>("other", false).await;
        let other = other.unwrap();
        let attempts = db.transact(closure_async!(|tx| {
            tx.get_mut::<Note>(&1).await?.rating += 1;
            for handle in [&db, &clone] {
                assert_error!(raise(handle).await, Error::InvalidRequest(_));
                let set = handle.set_key("key", &"text").execute().await;
                assert_error!(set, Error::InvalidRequest(_));
                let nested = handle.transact(closure_async!(|inner| raise(inner).await));
                assert_error!(nested.await, Error::InvalidRequest(_));
                assert_eq!(ratings(handle).await, [3, -1, 2, 0]);
                assert_eq!(handle.get_key("key").query().await?, None);
            }
            Note::new("other").push_into_async(&other).await?;
            Ok(tx.attempt())
        }));
        assert_eq!(attempts.await.unwrap(), 1);
        assert_eq!(ratings(&other).await, [0]);
        raise(&db).await.unwrap();
        assert_eq!(ratings(&db).await, [5, 0, 3, 1]);
    }

    /// Adds 1 to each rating.
    async fn raise<D: AsyncConnection>(db: &D) -> Result<u64, Error> {
        Note::find_async(db).update(|n| n.rating.increment(1)).await
    }

    pub async fn a_recreated_parent_inherits_no_children<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        let db = storage.create_database::<Folder>("folders", false).await;
        let db = db.unwrap();
        let child = Folder {
            parent: Some(Ref::new(1)),
            ..Folder::default()
        };
        let linking = Folder {
            links: vec![Ref::new(1)],
            ..Folder::default()
        };
        let folders = [Folder::default(), child.clone(), linking];
        Folder::push_all_async(folders, &db).await.unwrap();
        // The id of each folder, and the number of its links.
        for (deletes, expected) in [
            (false, [(1, 0), (2, 0), (3, 1)]),
            (true, [(1, 0), (3, 0), (4, 0)]),
        ] {
            let replaced = db.transact(closure_async!(|tx| {
                if deletes {
                    Folder::delete_async(&1, tx).await?;
                    Folder::default().insert_into_async(&1, tx).await?;
                    child.clone().insert_into_async(&4, tx).await?;
                } else {
                    Folder::default().overwrite_into_async(&1, tx).await?;
                }
                Ok(())
            }));
            replaced.await.unwrap();
            let rest = Folder::find_async(&db).documents().await.unwrap();
            let links = (rest.iter()).map(|one| (one.header.id, one.contents.links.len()));
            assert_eq!(links.collect::<Vec<_>>(), expected);
        }
    }

    pub async fn a_closure_may_have_many_queries<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        let counted = db.transact(closure_async!(|tx| {
            let mut found = 0;
            for rating in 1..1_100 {
                let rated = Note::find_async(tx).filter(|n| n.rating.eq(rating));
                found += i32::from(rated.exists().await?);
            }
            tx.get_mut::<Note>(&4).await?.rating = found;
            Ok(())
        }));
        counted.await.unwrap();
        assert_eq!(ratings(&db).await, [3, -1, 2, 2]);
    }

    async fn push_rated<D: AsyncConnection>((db, rating): (D, i32), _: u32) {
        let note = Note::new("other").rated(rating);
        note.push_into_async(&db).await.unwrap();
    }

    async fn raise_and_push<D: AsyncConnection>(db: D, number: u32) {
        raise(&db).await.unwrap();
        push_rated((db, 9), number).await;
    }

    /// Reads through `tx` before and after another writer changes all notes.
    async fn read_around_a_write<T, D>(tx: &T, db: &D) -> Result<(), Error>
    where
        T: AsyncConnection,
        D: AsyncConnection + Clone + 'static,
    {
        assert_eq!(Note::get_async(&1, tx).await?.unwrap().contents.rating, 3);
        concurrently_async(1, db, raise_and_push::<D>).await;
        assert_eq!(ratings(db).await, [4, 0, 3, 1, 9]);
        assert_eq!(Note::get_async(&2, tx).await?.unwrap().contents.rating, -1);
        assert_eq!(Note::get_async(&5, tx).await?, None);
        assert_eq!(Note::all_async(tx).count().await?, 4);
        assert_eq!(ratings(tx).await, [3, -1, 2, 0]);
        Ok(())
    }

    pub async fn a_closure_without_writes_runs_once_on_one_snapshot<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        let attempts = db.transact(closure_async!(|tx| {
            read_around_a_write(tx, &db).await?;
            Ok(tx.attempt())
        }));
        assert_eq!(attempts.await.unwrap(), 1);
    }

    pub async fn a_read_only_closure_reads_one_snapshot_and_cannot_write<F: AsyncFixture>(
        fixture: &F,
    ) {
        let db = tagged_notes_async(fixture).await;
        let read = db.transact_read_only(closure_async!(|tx| read_around_a_write(tx, &db).await));
        read.await.unwrap();
        let written = db.transact_read_only(closure_async!(|tx| raise(tx).await));
        assert!(written.await.is_err());
        assert_eq!(ratings(&db).await, [4, 0, 3, 1, 9]);
    }

    pub async fn a_phantom_causes_another_attempt<F: AsyncFixture>(fixture: &F) {
        let db = tagged_notes_async(fixture).await;
        let seen = db.transact(closure_async!(|tx| {
            let count = Note::find_async(tx)
                .filter(|n| n.rating.gt(0))
                .count()
                .await?;
            tx.get_mut::<Note>(&4).await?.text = count.to_string();
            // Only the note of the first attempt matches.
            let other = (db.clone(), i32::from(tx.attempt() == 1));
            concurrently_async(1, &other, push_rated::<F::Database>).await;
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
