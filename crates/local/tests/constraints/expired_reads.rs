//! Every read of a database with expired documents must equal that of a database without them.
#![allow(clippy::duplicated_attributes)] // Several indexes have the same field.

use bonsaidb_core::connection::{AccessPolicy, Connection, StorageConnection};
use bonsaidb_core::schema::SerializedView;
use bonsaidb_local::Storage;
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "offers")]
#[index(shop)]
#[index(shop, name = prices, reduce = (count, sum(price), min(price), max(price)))]
#[index(shop, name = eager_prices, eager, reduce = sum(price))]
#[index(price)]
#[index(shop, price)]
struct Offer {
    shop: u64,
    price: u64,
    #[expires]
    until: Option<SystemTime>,
}

const COUNT: u64 = 3_000;

/// Shop 0 has a deep reduce tree, shops 1 and 2 have shallow ones, and the others have a few offers each.
fn offer(id: u64, is_expired: bool) -> Operation {
    let shop = match id {
        0..40 => 1,
        40..80 => 2,
        80..2_000 => 0,
        _ => id / 3,
    };
    let years = |count: u32| SystemTime::UNIX_EPOCH + HOUR * 24 * 365 * count;
    let until = if is_expired {
        Some(years(30))
    } else {
        id.is_multiple_of(2).then(|| years(300))
    };
    put(
        id,
        &Offer {
            shop,
            price: id,
            until,
        },
    )
}

fn read_view<V: SerializedView<Key = u64, Value: Debug, Collection = Offer>>(
    db: &Database,
    policy: AccessPolicy,
) -> Vec<String> {
    let view = || db.view::<V>().with_access_policy(policy);
    vec![
        format!("{:?}", view().reduce().unwrap()),
        format!("{:?}", view().with_key(&0).reduce().unwrap()),
        format!("{:?}", view().with_key(&1).reduce().unwrap()),
        format!("{:?}", view().with_key_range(1..900).reduce().unwrap()),
        format!("{:?}", view().limit(50).reduce().unwrap()),
        format!("{:?}", view().reduce_grouped().unwrap()),
        format!("{:?}", view().limit(3).reduce_grouped().unwrap()),
        format!(
            "{:?}",
            view().descending().limit(3).reduce_grouped().unwrap()
        ),
        format!("{:?}", view().descending().limit(9).query().unwrap()),
        format!(
            "{:?}",
            view()
                .with_keys(&[1, 2, 999])
                .query_with_collection_docs()
                .unwrap()
                .documents
        ),
    ]
}

fn read_by_filter(db: &Database) -> Vec<String> {
    let all = || Offer::find(db);
    let mut answers = Vec::new();
    for query in [
        all(),
        all().filter(|o| o.shop.eq(1)),
        all().filter(|o| o.shop.le(2)),
        all().filter(|o| o.price.gt(2_900)),
        all().filter(|o| o.id().eq(500)),
    ] {
        let query = || query.clone();
        answers.extend([
            format!("{:?}", query().count().unwrap()),
            format!("{:?}", query().exists().unwrap()),
            format!("{:?}", query().sum(|o| o.price).unwrap()),
            format!("{:?}", query().min(|o| o.price).unwrap()),
            format!("{:?}", query().max(|o| o.price).unwrap()),
            format!("{:?}", query().max(|o| o.shop).unwrap()),
            format!("{:?}", query().group_by(|o| o.shop).count().unwrap()),
            format!("{:?}", query().group_by(|o| o.shop).keys().unwrap()),
            format!(
                "{:?}",
                query()
                    .order_by(|o| o.price.desc())
                    .skip(2)
                    .page(3, None)
                    .unwrap()
                    .items
            ),
        ]);
    }
    answers
}

fn read_all(db: &Database) -> Vec<String> {
    let some = [0, 39, 40, 41, 500, 501, 2_999];
    let mut answers = vec![
        format!(
            "{:?}",
            Offer::by_shop_and_price(db)
                .reduce_grouped_by::<(u64,)>()
                .unwrap()
        ),
        format!("{:?}", some.map(|id| Offer::get(&id, db).unwrap())),
        format!("{:?}", Offer::get_multiple(&some, db).unwrap()),
        format!("{:?}", Offer::all(db).limit(5).query().unwrap()),
        format!(
            "{:?}",
            Offer::all(db).descending().limit(5).headers().unwrap()
        ),
        format!("{:?}", Offer::list(20..700, db).count().unwrap()),
        format!(
            "{:?}",
            Offer::all(db)
                .stream()
                .unwrap()
                .map(|one| one.unwrap().header.id)
                .collect::<Vec<_>>()
        ),
    ];
    answers.extend(read_by_filter(db));
    for read in [
        read_view::<OfferByShop>,
        read_view::<OfferPrices>,
        read_view::<OfferEagerPrices>,
        read_view::<OfferByPrice>,
    ] {
        answers.extend(read(db, AccessPolicy::UpdateBefore));
        answers.extend(read(db, AccessPolicy::NoUpdate));
    }
    answers
}

#[track_caller]
fn expect(db: &Database, expected: &[String]) {
    for (number, (found, expected)) in read_all(db).iter().zip(expected).enumerate() {
        assert_eq!(found, expected, "read {number}");
    }
}

fn answers_without(is_expired: fn(u64) -> bool) -> Vec<String> {
    let db = open::<Offer>(in_memory());
    apply(
        &db,
        (0..COUNT)
            .filter(|id| !is_expired(*id))
            .map(|id| offer(id, false)),
    )
    .unwrap();
    read_all(&db)
}

#[tokio::main(flavor = "current_thread")]
async fn ids_without_types(folder: &Path) -> Vec<u64> {
    let tool = Storage::open(on_disk(folder).read_only()).unwrap();
    let db = tool.to_async().database_by_name("default").await.unwrap();
    ids::<Offer>(db.as_blocking())
}

fn few(id: u64) -> bool {
    id <= 40 || id.is_multiple_of(500) || id > 2_990
}

fn most(id: u64) -> bool {
    few(id) || !id.is_multiple_of(7)
}

#[test]
fn reads_omit_expired_documents_while_deletions_lag() {
    for is_expired in [few, most] {
        let (folder, expected) = (tempfile::tempdir().unwrap(), answers_without(is_expired));
        let db = open::<Offer>(on_disk(&folder));
        let paused = pause_deletions(&db);
        apply(&db, (0..COUNT).map(|id| offer(id, is_expired(id)))).unwrap();
        expect(&db, &expected);
        // Stop the jobs before the thread is released.
        let jobs = db.access().engine.options.jobs.clone();
        std::thread::scope(|scope| {
            scope.spawn(|| jobs.stop());
            wait_until(|| jobs.check_open().is_err());
            drop(paused);
        });
        drop(db);

        let db = open::<Offer>(on_disk(&folder).read_only());
        assert_eq!(stored::<Offer>(&db) as u64, COUNT);
        expect(&db, &expected);
        assert_eq!(db.verify().unwrap(), []);
        drop(db);

        let live = (0..COUNT).filter(|id| !is_expired(*id)).collect::<Vec<_>>();
        assert_eq!(ids_without_types(folder.path()), live);

        let db = open::<Offer>(on_disk(&folder));
        wait_until(|| stored::<Offer>(&db) == live.len());
        // The stale index still has the entries of the deleted documents.
        let stale = read_view::<OfferPrices>(&db, AccessPolicy::NoUpdate);
        assert_eq!(
            stale,
            read_view::<OfferPrices>(&db, AccessPolicy::UpdateBefore)
        );
        expect(&db, &expected);
    }
}

#[test]
fn shards_omit_expired_documents() {
    let storage = Storage::open(in_memory().with_schema::<Offer>().unwrap()).unwrap();
    let db = storage
        .create_sharded_database::<Offer>("offers", 3, false)
        .unwrap();
    let _paused = pause_deletions(&db);
    let operations = (0..COUNT).map(|id| offer(id, few(id))).collect();
    for part in (Transaction { operations }).split_by_shard(3) {
        part.apply(&db).unwrap();
    }
    expect(&db, &answers_without(few));
}
