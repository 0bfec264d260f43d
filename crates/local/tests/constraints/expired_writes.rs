//! The test of a closure that writes a time which has passed. Its reads by id used to return the document.

use std::time::SystemTime;

use bonsaidb_core::Error;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "leases")]
struct Lease {
    #[expires]
    until: Option<SystemTime>,
}

#[test]
fn the_document_is_absent_at_once() {
    let db = Database::open::<Lease>(StorageConfiguration::default().memory_only()).unwrap();
    let past = Some(SystemTime::UNIX_EPOCH);
    let future = Some(SystemTime::now() + std::time::Duration::from_secs(9_999));
    let stored = Lease { until: None }.push_into(&db).unwrap().header.id;
    db.transact(|tx| {
        tx.get_mut::<Lease>(&stored)?.until = past;
        let new = tx.push(Lease { until: past })?;
        assert!(tx.get::<Lease>(&new)?.is_none());
        assert!(tx.get_multiple::<Lease>(&[stored, new])?.is_empty());
        assert!(matches!(
            tx.get_mut::<Lease>(&stored),
            Err(Error::DocumentNotFound(..))
        ));
        assert!(!tx.delete::<Lease>(&stored)?);
        tx.insert(&new, Lease { until: future })?;
        assert!(tx.get::<Lease>(&new)?.is_some());
        Ok::<_, Error>(())
    })
    .unwrap();
    assert_eq!(Lease::all(&db).count().unwrap(), 1);
}
