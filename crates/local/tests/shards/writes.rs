//! Tests of the routing of writes to shards, and of unsupported writes.

use bonsaidb_core::connection::LowLevelConnection;
use bonsaidb_local::internal::Databases;
use std::collections::BTreeSet;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::{Operation, Transaction};

use super::fixtures::{COUNT, Item, Sum, expect_filled, filled, in_memory, insertions, refused};

const fn token(number: u64) -> WriteToken {
    WriteToken {
        client: [1; 16],
        slot: 0,
        number,
    }
}

#[test]
fn the_hash_matches_the_documented_format() {
    let shard = |id: &str| DocumentId::try_from(id.as_bytes()).unwrap().shard(64);
    assert_eq!(["a", "b", "bonsai"].map(shard), [33, 28, 64]);
}

#[test]
fn pushes_spread_over_all_shards_and_are_found_by_their_ids() {
    let db = filled(&in_memory());
    let mut shards = BTreeSet::new();
    for amount in 0..80 {
        for pushed in Item::push_all(
            vec![
                Item {
                    amount,
                    ..Item::default()
                };
                2
            ],
            &db,
        )
        .unwrap()
        {
            let id = pushed.header.id;
            assert_eq!(Item::get(&id, &db).unwrap(), Some(pushed));
            shards.insert(DocumentId::from_u64(id).shard(3));
        }
    }
    assert_eq!(shards.len(), 3);
}

#[test]
fn a_retried_push_is_applied_once() {
    let db = filled(&in_memory());
    let push = Transaction::from(Operation::push_serialized::<Item>(&Item::default()).unwrap());
    for number in (1..=20).flat_map(|number| [number; 2]) {
        db.with_token(token(number))
            .apply_transaction(push.clone())
            .unwrap();
        assert_eq!(Item::all(&db).count().unwrap(), COUNT + number);
    }
}

#[test]
fn cross_shard_operations_are_rejected() {
    let storage = in_memory();
    let db = filled(&storage);
    refused(insertions().apply(&db), "split_by_shard");
    refused(
        db.apply_transaction_with_keys(insertions(), KeyTransaction::new()),
        "two transactions",
    );
    refused(
        db.with_token(token(1))
            .apply_transaction_with_keys(insertions(), KeyTransaction::new()),
        "two transactions",
    );
    refused(db.view::<Sum>().delete_docs(), "query the view");
    refused(db.last_transaction_id(), "no single order");
    refused(db.list_executed_transactions(None, None), "no single order");
    refused(db.changes_after(0).next_change(), "no single order");
    expect_filled(&storage, "items", 3);
}

#[cfg(feature = "async")]
#[tokio::test]
async fn small_async_writes_reach_the_shards() {
    use bonsaidb_core::connection::AsyncStorageConnection;

    /// Without eager views, its transactions take the fast path.
    #[derive(Debug, serde::Serialize, serde::Deserialize, bonsaidb_core::schema::Collection)]
    #[collection(name = "notes")]
    struct Note(u8);

    let storage = in_memory();
    storage.register_schema::<Note>().unwrap();
    let storage = storage.into_async();
    let db = storage
        .create_sharded_database::<Note>("notes", 64, false)
        .await
        .unwrap();
    let id = Note(1).push_into_async(&db).await.unwrap().header.id;
    assert!(Note::get_async(&id, &db).await.unwrap().is_some());
    storage.database_by_name("notes_1of64").await.unwrap_err();
    storage.delete_database("notes").await.unwrap();
    assert!(
        Databases(storage.as_blocking())
            .catalog_entries()
            .unwrap()
            .is_empty()
    );
}

#[test]
fn a_bulk_insert_spreads_evenly_and_its_retry_is_applied_once() {
    let db = filled(&in_memory());
    let items = || {
        (0..1_200).map(|amount| Item {
            amount,
            ..Item::default()
        })
    };
    let [first, retry] =
        [(); 2].map(|()| Item::push_all_non_atomic(items(), &db.with_token(token(1))).unwrap());
    assert_eq!(first, retry);
    assert_eq!(Item::all(&db).count().unwrap(), COUNT + 1_200);
    for (pushed, index) in first.into_iter().zip(0..) {
        let id = pushed.header.id;
        assert_eq!(
            (pushed.contents.amount, DocumentId::from_u64(id).shard(3)),
            (index.into(), index / 400 + 1)
        );
        assert_eq!(Item::get(&id, &db).unwrap(), Some(pushed));
    }
}

#[test]
fn a_failed_bulk_insert_returns_what_is_not_stored() {
    #[derive(Debug, serde::Serialize, serde::Deserialize, bonsaidb_core::schema::Collection)]
    #[collection(name = "seats")]
    struct Seat {
        #[natural_id]
        id: u64,
    }

    let storage = in_memory();
    storage.register_schema::<Seat>().unwrap();
    let db = bonsaidb_core::connection::StorageConnection::create_sharded_database::<Seat>(
        &storage, "seats", 3, false,
    )
    .unwrap();
    let shard = |id: &u64| DocumentId::from_u64(*id).shard(3);
    let taken = (0..30).find(|id| shard(id) == 2).unwrap();
    Seat { id: taken }.push_into(&db).unwrap();
    let mut rest = Seat::push_all_non_atomic((0..30).map(|id| Seat { id }), &db)
        .unwrap_err()
        .contents;
    assert!(
        rest.iter()
            .map(|seat| seat.id)
            .eq((0..30).filter(|id| shard(id) > 1))
    );
    rest.retain(|seat| seat.id != taken);
    Seat::push_all_non_atomic(rest, &db).unwrap();
    assert_eq!(Seat::all(&db).count().unwrap(), 30);
}

#[test]
fn an_upsert_goes_to_the_shard_of_its_id() {
    let db = filled(&in_memory());
    for id in 0..2 * COUNT {
        let upserted = Item::upsert(&db).by_id(&id).one(Item::default()).unwrap();
        assert_eq!(upserted.is_new, id >= COUNT);
        assert!(Item::delete(&id, &db).unwrap());
    }
    let by_fields = Item::upsert(&db).by(|item| item.group);
    refused(by_fields.one(Item::default()), "sharded");
}
