//! The golden listing of the messages between nodes, and of the state that a node stores.

use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_core::{Error, serialization};
use bonsaidb_local::internal::{Presence, SnapshotInfo};

use crate::backup_protocol::Batch;
use crate::catalog::BootstrapConfig;
use crate::lease_duration::LeaseDuration;
use crate::mesh::StreamKind;
use crate::node_file::NodeState;
use crate::peers::Heartbeat;
use crate::placement::{NodeRecord, Placement, Settings};
use crate::protocol::{JoinRequest, JoinResponse, PeerRequest};
use crate::roster::RosterDelta;
use crate::route::ReadOutput;
use crate::{Mode, NodeStatus, ProtocolVersions, raft};

#[test]
fn all_messages_keep_their_golden_layout() {
    let name = format!("nodes-{}", ProtocolVersions::SUPPORTED.max);
    let status = serialization::to_vec(&NodeStatus::default()).unwrap();
    let changes = serialization::to_vec(&RosterDelta::default()).unwrap();
    raft::messages()
        .without::<(Request, Response, Error)>()
        .sample("status", status)
        .sample("changes", changes)
        .with::<StreamKind>()
        .with::<(JoinRequest, JoinResponse)>()
        .with::<(Heartbeat, NodeStatus, RosterDelta)>()
        .with::<(PeerRequest<'_>, ReadOutput)>()
        .with::<(Batch, SnapshotInfo, Presence)>()
        .assert_golden(env!("CARGO_MANIFEST_DIR"), &name);
}

#[test]
fn the_stored_state_keeps_its_golden_layout() {
    let name = format!("node-state-{}", bonsaidb_store::FORMAT);
    raft::stored_state()
        .with::<NodeState>()
        .with::<BootstrapConfig>()
        .with::<(Mode, Settings, LeaseDuration, NodeRecord, Placement)>()
        .assert_golden(env!("CARGO_MANIFEST_DIR"), &name);
}
