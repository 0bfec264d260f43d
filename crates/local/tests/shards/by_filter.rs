//! Tests of updates and deletions by filter: atomic ones within a shard, and work queues across shards.

use std::collections::BTreeSet;
use std::thread;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target, WriteToken};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

use super::fixtures::{COUNT, Item, filled, in_memory, refused};

/// Returns the ids of `filled` that are in a shard.
fn ids_in(shard: u16) -> Vec<u64> {
    let is_in_shard = |id: &u64| DocumentId::from_u64(*id).shard(3) == shard;
    (0..COUNT).filter(is_in_shard).collect()
}

/// Regression: the guide's conditional update was refused.
#[test]
fn a_filter_that_names_one_id_is_atomic() {
    let db = filled(&in_memory());
    for id in 0..COUNT {
        let unused = Item::find(&db).filter(|i| i.id().eq(id) & i.amount.lt(30));
        let used = unused.clone().update_returning(|i| i.amount.increment(30));
        assert_eq!(used.unwrap()[0].header.id, id);
        assert_eq!(unused.delete().unwrap(), 0);
    }
    let either = Item::find(&db).filter(|i| i.id().eq(7) | i.amount.eq(1));
    refused(either.delete(), "non_atomic");
    refused(
        Item::find(&db).filter(|i| i.id().ne(7)).delete(),
        "non_atomic",
    );
    let token = WriteToken {
        client: [1; 16],
        slot: 0,
        number: 1,
    };
    let retried = db.with_token(token);
    for _ in 0..2 {
        assert_eq!(
            Item::find(&retried)
                .filter(|i| i.id().eq(7))
                .delete()
                .unwrap(),
            1
        );
    }
    assert_eq!(Item::find(&db).count().unwrap(), COUNT - 1);
}

#[test]
fn several_ids_and_operations_must_share_a_shard() {
    let (db, [first, second]) = (filled(&in_memory()), [1, 2].map(ids_in));
    let among = |ids: &[u64]| Item::find(&db).filter(|i| i.id().is_in(ids.iter().copied()));
    assert_eq!(among(&[]).delete().unwrap(), 0);
    refused(among(&[first[0], second[0]]).delete(), "non_atomic");

    let next = among(&second).page(1, None).unwrap().next;
    let deleted = among(&second).after(&next).limit(1).delete_returning();
    assert_eq!(deleted.unwrap()[0].header.id, second[1]);

    let with_write_of = |id: u64| {
        let target = Target::Query(among(&first[..1]).into_query());
        let deletion = Modification::new(target, Mutation::Delete);
        let operations = vec![
            Operation::modify(Item::collection_name(), deletion),
            Operation::overwrite_serialized::<Item, _>(&id, &Item::default()).unwrap(),
        ];
        Transaction { operations }.apply(&db)
    };
    refused(with_write_of(second[0]), "shards 1 and 2");
    with_write_of(first[1]).unwrap();
    assert_eq!(Item::get(&first[0], &db).unwrap(), None);
}

#[test]
fn a_natural_id_names_a_shard_unless_an_older_document_contradicts_it() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "seats")]
    struct OldSeat {
        number: u64,
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "seats")]
    struct Seat {
        #[natural_id]
        number: u64,
    }

    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let [id, misplaced, number] = [1, 2, 3].map(|shard| ids_in(shard)[0]);
    {
        let storage = Storage::open(configuration().with_schema::<OldSeat>().unwrap()).unwrap();
        let db = storage
            .create_sharded_database::<OldSeat>("seats", 3, false)
            .unwrap();
        OldSeat { number: misplaced }.insert_into(&id, &db).unwrap();
    }
    let storage = Storage::open(configuration().with_schema::<Seat>().unwrap()).unwrap();
    let db = storage.database::<Seat>("seats").unwrap();
    Seat { number }.push_into(&db).unwrap();
    // The shard of the older document has other sort keys, so the merge had a wrong order.
    refused(
        Seat::find(&db).order_by(|s| s.number.desc()).headers(),
        "sort by the id",
    );
    let by_id = Seat::find(&db).order_by(|s| s.id().desc()).headers();
    assert_eq!(by_id.unwrap().len(), 2);
    let delete = |number: u64| Seat::find(&db).filter(|s| s.number.eq(number)).delete();
    assert_eq!(delete(number).unwrap(), 1);
    refused(delete(misplaced), "non_atomic");
}

/// Returns a database with 200 jobs, whose `amount` is their id. Those of group 0 wait.
fn jobs(shards: u16) -> Database {
    let db = in_memory()
        .create_sharded_database::<Item>("jobs", shards, false)
        .unwrap();
    for amount in 0..200_u64 {
        let job = Item {
            amount,
            ..Item::default()
        };
        job.insert_into(&amount, &db).unwrap();
    }
    db
}

/// Takes the `count` greatest waiting jobs, and returns their ids.
fn claim(db: &Database, count: u64) -> Vec<u64> {
    let waiting = Item::find(db).filter(|i| i.group.eq(0));
    let next = waiting
        .order_by(|i| i.amount.desc())
        .limit(count)
        .non_atomic();
    let claimed = next.update_returning(|i| i.group.set(1)).unwrap();
    claimed.iter().map(|one| one.header.id).collect()
}

/// Regression: a worker that lost its job to another one got none.
#[test]
fn each_claim_gets_its_jobs_while_some_wait() {
    for (shards, count) in [(1, 1), (4, 1), (4, 5)] {
        let db = jobs(shards);
        let work = || {
            let claims = (0..45 / count).flat_map(|_| claim(&db, count));
            claims.collect::<Vec<_>>()
        };
        let claimed = thread::scope(|scope| {
            let workers = [(); 4].map(|()| scope.spawn(work));
            workers.map(|worker| worker.join().unwrap()).concat()
        });
        assert_eq!(claimed.len(), 180);
        assert_eq!(
            BTreeSet::from_iter(claimed),
            (20..200).collect::<BTreeSet<u64>>()
        );
        assert_eq!(claim(&db, 10), (10..20).rev().collect::<Vec<u64>>());
        let rest = Item::find(&db).filter(|i| i.group.eq(0)).limit(99);
        assert_eq!(rest.non_atomic().delete_returning().unwrap().len(), 10);
        assert!(claim(&db, 1).is_empty());
    }
}

#[test]
fn further_scans_change_no_document_twice() {
    for shards in [1, 4] {
        let db = jobs(shards);
        thread::scope(|scope| {
            let rival = scope.spawn(|| (0..150).for_each(|_| drop(claim(&db, 1))));
            while !rival.is_finished() {
                // The changed jobs still match, and come first.
                let waiting = Item::find(&db).filter(|i| i.group.eq(0));
                let next = waiting.order_by(|i| i.amount.desc()).limit(20).non_atomic();
                let changed = next.update_returning(|i| i.amount.increment(1)).unwrap();
                let ids = changed.iter().map(|one| one.header.id);
                assert_eq!(
                    (changed.len(), ids.collect::<BTreeSet<_>>().len()),
                    (20, 20)
                );
            }
        });
    }
}
