//! Tests of a sharded database in a cluster.

use std::sync::{Condvar, Mutex};
use std::time::Duration;

use bonsaidb_cluster::Mode;
use bonsaidb_core::connection::{LowLevelConnection, ReadLevel, StorageConnection};
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::request::RequestContext;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::internal::{Databases, Replication};
use serde::{Deserialize, Deserializer, Serialize};

use crate::machines::cluster;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "readings")]
#[index(number)]
struct Reading {
    number: u64,
}

#[test]
fn a_write_to_shards_is_applied_once_and_read_through_any_node() {
    let machines = cluster::<3>(Mode::Quorum);
    let storages = machines.each_ref().map(|machine| &machine.storage);
    for storage in storages {
        storage.register_schema::<Reading>().unwrap();
    }
    storages[1]
        .create_sharded_database::<Reading>("readings", 3, false)
        .unwrap();
    let handles = storages.map(|storage| storage.database::<Reading>("readings").unwrap());
    for (number, at) in (1..=24).zip((0..3).cycle()) {
        let token = Some(WriteToken {
            client: [7; 16],
            slot: 0,
            number,
        });
        let push = |at: usize, is_retry| {
            let push = Operation::push_serialized::<Reading>(&Reading { number }).unwrap();
            let handle = handles[at % 3].clone().with_context(RequestContext {
                token,
                is_retry,
                ..RequestContext::default()
            });
            format!(
                "{:?}",
                handle.apply_transaction(Transaction::from(push)).unwrap()
            )
        };
        let first = push(at, false);
        let reader = handles[(at + 1) % 3].clone().with_context(RequestContext {
            level: Some(ReadLevel::OwnWrites),
            bookmark: Replication(storages[at]).bookmark("readings").unwrap(),
            ..RequestContext::default()
        });
        assert_eq!(Reading::all(&reader).count().unwrap(), number);
        assert_eq!(push(at + 2, true), first);
    }

    let backup = tempfile::tempdir().unwrap();
    storages[0].backup(backup.path()).unwrap();
    storages[2].delete_database("readings").unwrap();
    assert_eq!(Databases(storages[0]).catalog_entries().unwrap().len(), 1);
    storages[1].restore(backup.path()).unwrap();
    Reading { number: 0 }.push_into(&handles[0]).unwrap_err();
    for storage in storages {
        let readings = storage.database::<Reading>("readings").unwrap();
        let found = Reading::by_number(&readings).query().unwrap();
        assert!(found.iter().map(|mapping| mapping.key).eq(1..=24));
        assert_eq!(Reading::by_number(&readings).count().unwrap(), 24);
    }
}

#[test]
fn a_retried_push_keeps_its_generated_id() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "events", id = uuid_v7)]
    struct Event;

    let machines = cluster::<2>(Mode::Leader);
    let storages = machines.each_ref().map(|machine| &machine.storage);
    for storage in storages {
        storage.register_schema::<Event>().unwrap();
    }
    let events = storages[0]
        .create_sharded_database::<Event>("events", 2, false)
        .unwrap();
    for number in 1..=8 {
        let [first, retry] = [0, 1].map(|at| {
            let token = Some(WriteToken {
                client: [7; 16],
                slot: 0,
                number,
            });
            let context = RequestContext {
                token,
                is_retry: at > 0,
                ..RequestContext::default()
            };
            let handle = storages[at].database::<Event>("events").unwrap();
            Event
                .push_into(&handle.with_context(context))
                .unwrap()
                .header
                .id
        });
        assert_eq!(first, retry);
    }
    assert_eq!(
        Event::all(&events.with_read_level(ReadLevel::Current))
            .count()
            .unwrap(),
        8
    );
}

#[test]
fn a_blocking_handle_reads_its_local_shards_in_parallel() {
    /// The number of decodings that must begin before any ends.
    static MISSING: Mutex<u8> = Mutex::new(0);
    static BEGUN: Condvar = Condvar::new();

    fn rendezvous<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        let mut missing = MISSING.lock().unwrap();
        *missing = missing.saturating_sub(1);
        BEGUN.notify_all();
        let waited =
            BEGUN.wait_timeout_while(missing, Duration::from_secs(20), |missing| *missing > 0);
        assert!(!waited.unwrap().1.timed_out(), "one shard is read alone");
        u64::deserialize(deserializer)
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "samples")]
    struct Sample {
        #[serde(deserialize_with = "rendezvous")]
        value: u64,
    }

    let [machine] = &cluster::<1>(Mode::Leader);
    machine.storage.register_schema::<Sample>().unwrap();
    let samples = machine
        .storage
        .create_sharded_database::<Sample>("samples", 2, false)
        .unwrap();
    for value in 0..16 {
        Sample { value }.insert_into(&value, &samples).unwrap();
    }
    *MISSING.lock().unwrap() = 2;
    let found = Sample::find(&samples).filter(|sample| sample.value.lt(10));
    assert_eq!(found.count().unwrap(), 10);
}
