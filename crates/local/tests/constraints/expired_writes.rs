//! The test of a closure that writes a time which has passed. Its reads by id used to return the document.

use std::time::SystemTime;

use bonsaidb_core::Error;
use bonsaidb_core::find::UpdateFields;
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
        let new = Lease { until: past }.push_into(tx)?.header.id;
        assert!(Lease::get(&new, tx)?.is_none());
        assert!(Lease::get_multiple(&[stored, new], tx)?.is_empty());
        assert!(matches!(
            tx.get_mut::<Lease>(&stored),
            Err(Error::DocumentNotFound(..))
        ));
        assert!(!Lease::delete(&stored, tx)?);
        Lease { until: future }.insert_into(&new, tx)?;
        assert!(Lease::get(&new, tx)?.is_some());
        Ok::<_, Error>(())
    })
    .unwrap();
    assert_eq!(Lease::all(&db).count().unwrap(), 1);
}
