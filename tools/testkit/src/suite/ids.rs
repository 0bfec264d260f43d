//! Conformance tests of assigned and natural ids.

use std::num::{NonZeroI32, NonZeroU8};

use bonsaidb_core::Error;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::key::{Lowercase, NextValueError};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_macros::twin;

use super::schema::{Color, Keyed, Line, Named, Note, Reading, SampleKey};

behaviours! { $ ids:
    the_first_id_follows_the_first_value,
    a_deleted_greatest_id_is_not_reused,
    explicit_ids_raise_the_high_water_mark,
    lower_ids_keep_the_high_water_mark,
    pushes_of_one_transaction_are_consecutive,
    an_id_given_in_the_same_transaction_counts,
    ids_continue_below_a_taken_maximum,
    exhausted_ids_undo_the_transaction,
    key_types_without_next_value_are_unsupported,
    documents_with_generated_ids_are_read_and_grouped,
    natural_ids_are_used,
    a_natural_id_in_use_is_a_conflict,
    concurrent_pushes_never_share_an_id,
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::AsyncConnection;

    use super::*;
    use crate::suite::{AsyncFixture, basic_async, concurrently_async, keys_async};

    async fn push<K: SampleKey, D: AsyncConnection>(db: &D) -> Result<K, Error> {
        let pushed = db.collection::<Keyed<K>>().push_bytes(Vec::new()).await;
        pushed.map(|header| header.id)
    }

    async fn insert<K: SampleKey, D: AsyncConnection>(db: &D, id: K) {
        let keyed = db.collection::<Keyed<K>>();
        keyed.insert_bytes(&id, Vec::new()).await.unwrap();
    }

    pub async fn the_first_id_follows_the_first_value<F: AsyncFixture>(fixture: &F) {
        let db = keys_async(fixture).await;
        assert_eq!(push::<u8, _>(&db).await.unwrap(), 1);
        assert_eq!(push::<u64, _>(&db).await.unwrap(), 1);
        assert_eq!(push::<i32, _>(&db).await.unwrap(), 1);
        assert_eq!(push::<usize, _>(&db).await.unwrap(), 1);
        assert_eq!(push::<NonZeroU8, _>(&db).await.unwrap().get(), 2);
        assert_eq!(push::<Option<i32>, _>(&db).await.unwrap(), Some(1));
        assert_eq!(push::<u8, _>(&db).await.unwrap(), 2);
    }

    pub async fn a_deleted_greatest_id_is_not_reused<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::push_async(Note::new("a"), &db).await.unwrap();
        let last = Note::push_async(Note::new("b"), &db).await.unwrap();
        last.delete_async(&db).await.unwrap();
        let next = Note::push_async(Note::new("c"), &db).await.unwrap();
        assert_eq!(next.header.id, 3);

        // Also if the collection is empty by then, or if both happen in one transaction.
        for note in Note::all_async(&db).query().await.unwrap() {
            note.delete_async(&db).await.unwrap();
        }
        let next = Note::push_async(Note::new("d"), &db).await.unwrap();
        assert_eq!(next.header.id, 4);
        let mut transaction = Transaction::new();
        next.delete_in_transaction(&mut transaction).unwrap();
        Note::new("e")
            .push_in_transaction(&mut transaction)
            .unwrap();
        transaction.apply_async(&db).await.unwrap();
        let notes = Note::all_async(&db).query().await.unwrap();
        assert_eq!(notes.len(), 1);
        assert_eq!(notes[0].header.id, 5);
    }

    pub async fn explicit_ids_raise_the_high_water_mark<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::insert_async(&10, Note::new("a"), &db).await.unwrap();
        let next = Note::push_async(Note::new("b"), &db).await.unwrap();
        assert_eq!(next.header.id, 11);
        let over = Note::overwrite_async(&20, Note::new("c"), &db)
            .await
            .unwrap();
        over.delete_async(&db).await.unwrap();
        let next = Note::push_async(Note::new("d"), &db).await.unwrap();
        assert_eq!(next.header.id, 21);
    }

    pub async fn lower_ids_keep_the_high_water_mark<F: AsyncFixture>(fixture: &F) {
        let db = keys_async(fixture).await;
        insert::<i32, _>(&db, 5).await;
        insert::<i32, _>(&db, -5).await;
        assert_eq!(push::<i32, _>(&db).await.unwrap(), 6);
        insert::<NonZeroI32, _>(&db, NonZeroI32::new(-1).unwrap()).await;
        let next = push::<NonZeroI32, _>(&db).await.unwrap();
        assert_eq!(next.get(), 1, "-1 is the greatest, zero is skipped");
    }

    pub async fn pushes_of_one_transaction_are_consecutive<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Note::insert_async(&4, Note::new("a"), &db).await.unwrap();
        let notes = ["b", "c", "d"].map(Note::new);
        let pushed = Note::push_all_async(notes, &db).await.unwrap();
        let ids: Vec<_> = pushed.iter().map(|note| note.header.id).collect();
        assert_eq!(ids, [5, 6, 7]);
    }

    pub async fn an_id_given_in_the_same_transaction_counts<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let mut transaction = Transaction::new();
        Note::new("a")
            .insert_in_transaction(&8, &mut transaction)
            .unwrap();
        Note::new("b")
            .push_in_transaction(&mut transaction)
            .unwrap();
        Note::new("c")
            .overwrite_in_transaction(&30, &mut transaction)
            .unwrap();
        Note::new("d")
            .push_in_transaction(&mut transaction)
            .unwrap();
        transaction.apply_async(&db).await.unwrap();
        let notes = Note::all_async(&db).query().await.unwrap();
        let ids: Vec<_> = notes.iter().map(|note| note.header.id).collect();
        assert_eq!(ids, [8, 9, 30, 31]);
    }

    pub async fn ids_continue_below_a_taken_maximum<F: AsyncFixture>(fixture: &F) {
        let db = keys_async(fixture).await;
        insert::<u8, _>(&db, 3).await;
        assert_eq!(push::<u8, _>(&db).await.unwrap(), 4);
        let keyed = db.collection::<Keyed<u8>>();
        insert::<u8, _>(&db, 5).await;
        let fifth = keyed.get(&5).await.unwrap().unwrap();
        keyed.delete(&fifth).await.unwrap();
        insert::<u8, _>(&db, 7).await;
        insert::<u8, _>(&db, 254).await;
        assert_eq!(push::<u8, _>(&db).await.unwrap(), u8::MAX);
        // Ids continue in the longest gap.
        assert_eq!(push::<u8, _>(&db).await.unwrap(), 8);
        insert::<u8, _>(&db, 9).await;
        assert_eq!(push::<u8, _>(&db).await.unwrap(), 10);

        insert::<i8, _>(&db, i8::MAX).await;
        assert_eq!(push::<i8, _>(&db).await.unwrap(), 1);
        assert_eq!(push::<i8, _>(&db).await.unwrap(), 2);
        insert::<u64, _>(&db, 1000).await;
        insert::<u64, _>(&db, u64::MAX).await;
        assert_eq!(push::<u64, _>(&db).await.unwrap(), 1001);
        insert::<Option<i32>, _>(&db, Some(-7)).await;
        insert::<Option<i32>, _>(&db, Some(i32::MAX)).await;
        assert_eq!(push::<Option<i32>, _>(&db).await.unwrap(), Some(-6));
    }

    pub async fn exhausted_ids_undo_the_transaction<F: AsyncFixture>(fixture: &F) {
        let db = keys_async(fixture).await;
        let name = Keyed::<u8>::collection_name();
        let push_one = || Operation::insert(name.clone(), None, Vec::new());
        let mut all = Transaction::new();
        for _ in 1..=u8::MAX {
            all.push(push_one());
        }
        all.apply_async(&db).await.unwrap();
        assert_error!(
            push::<u8, _>(&db).await,
            Error::DocumentPush(collection, NextValueError::WouldWrap)
                if collection == Keyed::<u8>::collection_name()
        );
        let refused = Transaction::new()
            .with(Operation::insert(
                name.clone(),
                Some(DocumentId::new::<u8, u8>(&0).unwrap()),
                Vec::new(),
            ))
            .with(push_one())
            .apply_async(&db)
            .await;
        assert_error!(refused, Error::DocumentPush(_, NextValueError::WouldWrap));
        let keyed = db.collection::<Keyed<u8>>();
        assert_eq!(keyed.all().count().await.unwrap(), 255);

        // Nothing but the id of a deleted document is left.
        let ninth = keyed.get(&9).await.unwrap().unwrap();
        keyed.delete(&ninth).await.unwrap();
        assert_eq!(push::<u8, _>(&db).await.unwrap(), 9);
    }

    async fn is_unsupported<K: SampleKey, D: AsyncConnection>(db: &D) {
        assert_error!(
            push::<K, _>(db).await,
            Error::DocumentPush(collection, NextValueError::Unsupported)
                if collection == Keyed::<K>::collection_name()
        );
        let left = db.collection::<Keyed<K>>().all().count().await.unwrap();
        assert_eq!(left, 0);
    }

    pub async fn key_types_without_next_value_are_unsupported<F: AsyncFixture>(fixture: &F) {
        let db = keys_async(fixture).await;
        is_unsupported::<String, _>(&db).await;
        is_unsupported::<Vec<u8>, _>(&db).await;
        is_unsupported::<bool, _>(&db).await;
        is_unsupported::<Color, _>(&db).await;
        is_unsupported::<(String, i32), _>(&db).await;
    }

    pub async fn documents_with_generated_ids_are_read_and_grouped<F: AsyncFixture>(fixture: &F) {
        let db = keys_async(fixture).await;
        let readings =
            [("Bern", 1.5), ("Chur", 0.0), ("BERN", -2.0)].map(|(station, celsius)| Reading {
                station: station.to_owned(),
                celsius,
            });
        let pushed = Reading::push_all_async(readings, &db).await.unwrap();
        assert!(
            pushed
                .iter()
                .all(|one| one.header.id.get_version_num() == 7)
        );
        assert_eq!(
            Reading::get_async(&pushed[1].header.id, &db)
                .await
                .unwrap()
                .as_ref(),
            Some(&pushed[1])
        );
        let groups = Reading::by_station_and_celsius_async(&db)
            .reduce_grouped_by::<(Lowercase,)>()
            .await
            .unwrap();
        assert!(
            groups
                .iter()
                .map(|group| (&*group.key.0, group.value.get()))
                .eq([("bern", 2), ("chur", 1)])
        );
    }

    pub async fn natural_ids_are_used<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let pushed = Named::push_async(Named::new("a"), &db).await.unwrap();
        assert_eq!(pushed.header.id, "a");
        let mut transaction = Transaction::new();
        Named::new("b")
            .push_in_transaction(&mut transaction)
            .unwrap();
        transaction.apply_async(&db).await.unwrap();
        let pushed = Named::push_all_async(["c", "d"].map(Named::new), &db)
            .await
            .unwrap();
        assert_eq!(pushed[1].header.id, "d");
        let all = Named::all_async(&db).query().await.unwrap();
        assert_eq!(all.len(), 4);
        assert!(
            all.iter()
                .all(|named| named.header.id == named.contents.name)
        );
        let other = Named::insert_async("x", Named::new("y"), &db).await;
        assert_error!(other.map_err(Error::from), Error::NaturalIdMismatch { .. });
    }

    pub async fn a_natural_id_in_use_is_a_conflict<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        Named::push_async(Named::new("a"), &db).await.unwrap();
        let refused = Named::push_async(Named::new("a"), &db).await.unwrap_err();
        assert_eq!(refused.contents, Named::new("a"));
        let conflict = refused.error.conflicting_document::<Named>();
        assert_eq!(conflict.unwrap().revision.id, 0);
    }

    async fn push_fifteen<D: AsyncConnection>(db: D, _: u32) -> Vec<u64> {
        let mut ids = Vec::new();
        for _ in 0..15 {
            let pushed = db.collection::<Line>().push_bytes(b"a".to_vec()).await;
            ids.push(pushed.unwrap().id);
        }
        ids
    }

    pub async fn concurrent_pushes_never_share_an_id<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        // The first writes of a type conflict, since each records it. One that is submitted again leaves a gap.
        let first = db.collection::<Line>().push_bytes(b"a".to_vec()).await;
        assert_eq!(first.unwrap().id, 1);
        let ids = concurrently_async(4, &db, push_fifteen::<F::Database>).await;
        let mut ids: Vec<_> = ids.into_iter().flatten().collect();
        ids.sort_unstable();
        assert_eq!(ids, (2..=61).collect::<Vec<_>>());
        assert_eq!(db.collection::<Line>().all().count().await.unwrap(), 61);
    }
}
