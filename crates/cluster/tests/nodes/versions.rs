//! The test of protocol versions in the status. `.ci/protocol-upgrade` runs builds that differ in them.

use bonsaidb_cluster::ProtocolVersions;

use crate::machines::{Machine, wait};

#[test]
fn the_status_names_the_negotiated_version_or_both_ranges() {
    let first = Machine::new().bootstrap();
    let second = Machine::new().join(&first);
    let (own, peer) = (ProtocolVersions::SUPPORTED, second.node().id());
    let mut status = wait(|| {
        Some(first.status())
            .filter(|status| status.nodes[&peer].is_up)
            .ok_or("missing")
    });
    assert_eq!(status.protocol(peer), Some(own.max));

    status.nodes.get_mut(&peer).unwrap().protocol = Some(ProtocolVersions { min: 900, max: 901 });
    status.leader = None;
    assert_eq!(
        (status.protocol(peer), &*status.state(peer)),
        (None, "incompatible")
    );
    let problem = status.problem().unwrap();
    assert!(
        problem.contains(&format!("900 to 901, and this node speaks {own}")),
        "{problem}"
    );
}
