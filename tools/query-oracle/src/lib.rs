//! A differential test of the query planner: every plan must give the result of a plain scan, and that of SQLite.
//!
//! A history interleaves random writes with random queries. Fields have few values, chosen for their edges in key encodings, so ties and
//! exact bounds are frequent. Each test also requires that all indexes, a union and a scan were among its plans.

#![cfg(test)]

mod condition;
mod history;
mod item;
mod oracle;
mod reports;

use std::collections::BTreeSet;

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::Schema;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::seeds::with_seeds;

use self::history::History;
use self::item::Item;

fn run_histories(count: u64, create: fn(&Storage) -> Database) {
    let mut plans = BTreeSet::new();
    with_seeds(count, |seed| {
        let configuration = StorageConfiguration::default().memory_only();
        let storage = Storage::open(configuration.with_schema::<Item>().unwrap()).unwrap();
        plans.extend(History::new(create(&storage), seed).run(300));
    });
    let schematic = Item::schematic().unwrap();
    let indexes = schematic.views().map(|view| view.view_name().to_string());
    for plan in indexes.chain(["scan", "union"].map(str::to_owned)) {
        assert!(plans.contains(&plan), "no query has used `{plan}`");
    }
}

#[test]
fn every_plan_agrees_with_a_scan_and_sqlite() {
    run_histories(2, |storage| {
        storage.create_database::<Item>("items", false).unwrap()
    });
}

#[test]
fn shards_agree_with_a_scan_and_sqlite() {
    run_histories(2, |storage| {
        storage
            .create_sharded_database::<Item>("items", 3, false)
            .unwrap()
    });
}
