//! Tests that a sharded database returns the same results as an unsharded one.

use bonsaidb_core::internal::request::Service;
use std::ops::Bound;

use bonsaidb_core::connection::{
    AccessPolicy, Connection, LowLevelConnection, Range, SerializedQueryKey, Sort,
    StorageConnection,
};
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::page::{Position, Selection};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, ViewAction, database_resource_name,
};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, SerializedCollection, View};
use bonsaidb_local::{Database, DatabaseNonBlocking};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::fault_points;

use super::fixtures::{Item, Joined, Min, Sum, filled, in_memory, refused};

const IDS: u64 = 80;
const NOW: AccessPolicy = AccessPolicy::UpdateBefore;

fn write(db: &Database, random: &mut Random) {
    let id = random.number() % IDS;
    let item = Item {
        group: u8::try_from(random.below(6)).unwrap(),
        amount: random.number() % 50,
        // Large enough for several pages from each shard.
        text: format!("{id},{}", "x".repeat(random.below(8_000))),
    };
    match Item::get(&id, db).unwrap() {
        Some(found) if random.chance(20) => found.delete(db).unwrap(),
        _ => drop(item.overwrite_into(&id, db).unwrap()),
    }
}

/// Runs one query of each kind, and returns each with its encoded result.
fn answers(db: &Database, random: &mut Random) -> Vec<(&'static str, Vec<u8>)> {
    let mut answers = Vec::new();
    macro_rules! note {
        ($answer:expr) => {
            answers.push((
                stringify!($answer),
                bonsaidb_core::serialization::to_vec(&$answer).unwrap(),
            ))
        };
    }
    let items = &Item::collection_name();
    let order = [Sort::Ascending, Sort::Descending][random.below(2)];
    let limit = [None, None, None, Some(0), Some(1), Some(7)][random.below(6)];
    let some = [IDS, 8, 8, IDS].map(|end| DocumentId::from_u64(random.number() % end));
    let ids = || Range::from(some[1].clone()..);
    note!(db.get_multiple_from_collection(&some, items).unwrap());
    note!(db.count_from_collection(ids(), items).unwrap());
    note!(db.list_from_collection(ids(), order, limit, items).unwrap());
    note!(
        db.list_headers_from_collection(ids(), order, limit, items)
            .unwrap()
    );

    let keys = [4, 8].map(|end| vec![u8::try_from(random.below(end)).unwrap()]);
    let [one, other] = keys.clone().map(Into::into);
    let key = match random.below(4) {
        0 => None,
        1 => Some(SerializedQueryKey::Matches(other)),
        2 => Some(SerializedQueryKey::Multiple(vec![other, one])),
        _ => Some(SerializedQueryKey::Range(Range::from(one..))),
    };
    for view in &[Sum.view_name(), Min.view_name(), Joined.view_name()] {
        note!(
            db.query_by_name(view, key.clone(), order, limit, NOW)
                .unwrap()
        );
        note!(db.reduce_by_name(view, key.clone(), NOW).unwrap());
        note!(db.reduce_grouped_by_name(view, key.clone(), NOW).unwrap());
    }
    let view = Sum.view_name();
    note!(
        db.query_by_name_with_docs(&view, key.clone(), order, limit, NOW)
            .unwrap()
    );

    let inspection =
        bonsaidb_maintenance::inspect::Inspection::new(&db.storage(), db.name()).unwrap();
    for document in inspection
        .documents(items, Bound::Excluded(&some[0]), 3)
        .unwrap()
    {
        note!(document.header);
    }
    for mapping in inspection.mappings(&view, Bound::Unbounded, 3).unwrap() {
        note!(mapping.source);
    }

    let position = Position {
        taken: 1,
        key: keys[0].clone().into(),
        id: some[0].clone(),
    };
    let mut query = ViewQuery::new(&view, key, NOW);
    let first = db.scan(query.clone().select(order, Some(0), false), 0);
    let first = first.unwrap().next_page().unwrap().unwrap();
    query.after = first.token(&position.encode()).to_string();
    let mut pages = db.scan(query.select(order, limit, true), 10_000).unwrap();
    while let Some(page) = pages.next_page().unwrap() {
        for mapping in page.mappings {
            let is_source = |document: &&OwnedDocument| document.header == mapping.source;
            note!((&mapping, page.documents.iter().find(is_source)));
        }
    }
    answers
}

#[test]
fn results_match_an_unsharded_database() {
    let storage = in_memory();
    let both = [("model", 1), ("sharded", 3)].map(|(name, shards)| {
        storage
            .create_sharded_database::<Item>(name, shards, false)
            .unwrap()
    });
    for seed in fault_points(0..24, 3) {
        let [expected, found] = both.each_ref().map(|db| {
            let mut random = Random::new(seed);
            (0..seed).for_each(|_| write(db, &mut random));
            answers(db, &mut random)
        });
        for (expected, found) in expected.iter().zip(&found) {
            assert!(expected == found, "seed {seed}: {}", expected.0);
        }
        assert_eq!(expected.len(), found.len(), "seed {seed}");
    }
}

#[test]
fn pages_are_bounded_and_use_the_initial_snapshots() {
    let db = filled(&in_memory());
    let all = Selection::documents(
        &Item::collection_name(),
        Range::default(),
        Sort::Ascending,
        None,
        true,
    );
    let mut pages = db.scan(all, 1).unwrap();
    for item in Item::all(&db).query().unwrap() {
        item.delete(&db).unwrap();
        assert_eq!(pages.next_page().unwrap().unwrap().documents.len(), 1);
    }
    assert!(pages.next_page().unwrap().is_none());
}

#[test]
fn permissions_use_the_database_name() {
    let db = filled(&in_memory());
    let with = |statement| {
        db.with_effective_permissions(Permissions::from(vec![statement]))
            .unwrap()
    };
    let on = |name| Statement::for_resource(database_resource_name(name));
    for (name, is_allowed) in [("items", true), ("items_1of3", false)] {
        let db = with(on(name).allowing_all());
        let items = &Item::collection_name();
        let allowed = [
            Item::default().push_into(&db).is_ok(),
            Item::get(&1, &db).is_ok(),
            db.view::<Sum>().query_with_docs().is_ok(),
            db.view::<Sum>().reduce().is_ok(),
            Item::all(&db).stream().is_ok(),
            db.scan(
                Selection::documents(items, Range::default(), Sort::Ascending, None, false),
                1,
            )
            .is_ok(),
            db.view::<Sum>().stream().is_ok(),
            db.compact().is_ok(),
            db.verify().is_ok(),
        ];
        assert_eq!(allowed, [is_allowed; 9]);
    }
    let db = with(
        on("items").allowing(&BonsaiAction::Database(DatabaseAction::View(
            ViewAction::Query,
        ))),
    );
    db.view::<Sum>().query().unwrap();
    refused(db.view::<Sum>().query_with_docs().map(drop), "not allowed");
}
