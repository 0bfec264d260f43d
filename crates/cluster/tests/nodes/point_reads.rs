//! Tests of the point reads of async callers, as a server makes them.

use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_cluster::Mode;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::{Error, Result};
use bonsaidb_local::Database;

use crate::machines::{Note, cluster, note, run};

fn exists(notes: &Database, id: u64, permit: impl Future) -> Result<bool> {
    let get = Request::Get(Note::collection_name(), DocumentId::from_u64(id));
    let response = run(async { notes.to_async().read_with_permit(get, permit).await })?;
    Ok(Option::<OwnedDocument>::try_from(response)?.is_some())
}

#[test]
fn a_point_read_is_current_and_authorized_and_waits_for_its_quorum_without_a_permit() {
    let mut machines = cluster::<3>(Mode::Quorum);
    let notes = machines[0].notes();
    for (number, reader) in (0..12).zip(machines.iter().cycle()) {
        let replica = reader.notes();
        let id = note(number).push_into(&notes).unwrap().header.id;
        assert!(exists(&replica, id, async {}).unwrap());
        let limited = replica
            .with_effective_permissions(Permissions::default())
            .unwrap();
        assert!(matches!(
            exists(&limited, id, async {}),
            Err(Error::PermissionDenied(_))
        ));
    }

    machines[1].kill();
    machines[2].kill();
    let has_permit = AtomicBool::new(false);
    let read = exists(&notes, 0, async {
        has_permit.store(true, Ordering::Relaxed);
    });
    assert!(read.unwrap_err().is_unavailable());
    assert!(!has_permit.into_inner());
}
