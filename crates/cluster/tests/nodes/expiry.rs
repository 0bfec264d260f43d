//! A test of document expiry across a change of the leader.

use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::Builder;
use serde::{Deserialize, Serialize};

use crate::machines::{Machine, until, wait};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "invites")]
struct Invite {
    #[expires]
    until: SystemTime,
}

#[test]
fn the_next_leader_deletes_expired_documents_without_a_write() {
    let machine = || Machine::with(|configuration| configuration.with_schema::<Invite>().unwrap());
    let invites = |machine: &Machine| wait(|| machine.storage.database::<Invite>("invites"));
    let first = machine().bootstrap();
    first
        .storage
        .create_database::<Invite>("invites", false)
        .unwrap();
    let mut machines = vec![machine().join(&first), machine().join(&first), first];
    machines.iter().for_each(Machine::wait_converged);
    let deletions = |machine: &Machine| {
        let executed = wait(|| invites(machine).list_executed_transactions(None, None));
        let changes = executed
            .iter()
            .flat_map(|one| &one.changes.documents().unwrap().documents);
        changes.filter(|change| change.deleted).count()
    };
    let push = |machine: &Machine, seconds| {
        let until = SystemTime::now() + Duration::from_secs(seconds);
        Invite { until }.push_into(&invites(machine)).unwrap();
    };
    push(&machines[0], 3_600);
    push(&machines[0], 0);
    for machine in &machines {
        assert_eq!(Invite::all(&invites(machine)).count().unwrap(), 1);
    }
    until(|| deletions(&machines[1]) == 1);

    push(&machines[0], 4);
    let leads = |machine: &Machine| invites(machine).access().engine.store.takes_writes();
    let leader = wait(|| machines.iter().position(leads).ok_or("no leader"));
    machines.remove(leader).kill();
    for machine in &machines {
        until(|| deletions(machine) == 2);
        assert_eq!(wait(|| Invite::all(&invites(machine)).count()), 1);
    }
}
