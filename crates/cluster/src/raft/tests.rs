//! Tests of the Raft log storage: those cases of openraft's conformance suite that need only the log, run on an
//! in-memory replica.
//!
//! Most others do not apply. They purge unapplied entries, start the log after a gap, or apply entries that are not in
//! the log. A replica does none of these.

use std::sync::Arc;

use bonsaidb_store::{Options, Store};
use bonsaidb_testkit::disk::FaultyFolder;
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};

use super::{LogStore, LogSyncer, ReplicaHandle, StateMachine, Types};

type Cases = Suite<Types, LogStore, StateMachine, EmptyReplica, ()>;

struct EmptyReplica;

impl StoreBuilder<Types, LogStore, StateMachine> for EmptyReplica {
    async fn build(&self) -> Result<((), LogStore, StateMachine), StorageError<Types>> {
        let options = Options::default().memory_bytes(1 << 20);
        let store = Store::open(Arc::new(FaultyFolder::new(0)), options).unwrap();
        store.replicate("test", None).unwrap();
        let handle = ReplicaHandle::open(&store, "test", |_| ()).unwrap();
        let log = LogStore {
            group: 1,
            term: std::sync::Arc::default(),
            handle: handle.clone(),
            writer: LogSyncer::new(|flush| flush()),
        };
        let machine = StateMachine {
            handle,
            local_effects: Arc::new(|_, _| Ok(())),
            interrupted: Arc::default(),
        };
        Ok(((), log, machine))
    }
}

macro_rules! cases {
    ($($case:ident)*) => {$(
        #[tokio::test]
        async fn $case() {
            let ((), log, machine) = EmptyReplica.build().await.unwrap();
            Cases::$case(log, machine).await.unwrap();
        }
    )*};
}

cases! {
    initial_logs
    save_vote
    get_log_entries
    limited_get_log_entries
    entries_stream
    log_reader_reads_new_entries
    delete_logs_after_11
    delete_logs_after_5
    delete_logs_after_0
    delete_logs_after_none
}
