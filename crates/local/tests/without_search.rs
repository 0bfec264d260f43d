//! A test that a build without the feature `search` drops a full-text index, which would miss its writes.
//!
//! The next build with the feature then starts without an index, as in `search_index/rebuilds.rs`.

use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::Scope;

const TABLES: [&str; 2] = ["search/private.issues", "search/private.issues/0"];

#[test]
fn opening_for_writes_drops_the_tables_of_an_index() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(&folder);
    let db = Database::open::<()>(configuration()).unwrap();
    for name in TABLES {
        db.access()
            .engine
            .store
            .derive(|plan| plan.table(name, Scope::Node))
            .unwrap();
    }
    drop(db);
    for (configuration, is_kept) in [
        (configuration().read_only(), true),
        (configuration(), false),
    ] {
        let db = Database::open::<()>(configuration).unwrap();
        let snapshot = db.access().engine.store.snapshot().unwrap();
        assert_eq!(
            TABLES.map(|name| snapshot.find_table(name, Scope::Node).is_some()),
            [is_kept; 2]
        );
    }
}
