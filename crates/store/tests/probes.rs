//! A probe must agree with a lookup, whichever version it has seen before.

use bonsaidb_store::{Error, Probe, Read};

use crate::support::{open, put};

#[test]
fn a_probe_follows_deletions_and_checkpoints() {
    let (_store, database, table) = open();
    let probe = Probe::new(table, b"key");
    let exists = || database.snapshot().unwrap().contains(&probe).unwrap();
    assert!(!exists());
    put(&database, table, b"key", b"");
    assert!(exists());
    database.compact().unwrap();
    assert!(exists() && exists());
    database
        .transact(|plan| {
            assert!(plan.contains(&probe)?);
            plan.delete(table, b"key".to_vec());
            assert!(!plan.contains(&probe)?);
            Ok::<_, Error>(())
        })
        .unwrap();
    assert!(!exists());
    database.compact().unwrap();
    assert!(!exists());
}
