//! The signals by which a server steers its clients: the health of its node, and the load of each database.

use bonsaidb_wire::Health;

use super::Node;
use crate::route::Peers;
use crate::timing::ELECTION_TIMEOUT;

impl Node {
    /// Returns whether this node reaches its leaders. Clients leave it for a healthier one.
    #[doc(hidden)] // for the server
    pub fn health(&self) -> Health {
        let services = &self.services;
        let margin = services.node.timing.scale(ELECTION_TIMEOUT);
        if self.is_stopped() || services.leases.is_cut_off() {
            Health::CutOff
        } else if self.has_stuck_log() || services.peers.lacks_link_to_leader(margin) {
            Health::Degraded
        } else if services.leases.is_isolated() {
            Health::Electing
        } else {
            Health::Ready
        }
    }

    /// Returns whether a sync of this node's log has been hanging for ten seconds. Other voters then lead its databases.
    #[doc(hidden)]
    pub fn has_stuck_log(&self) -> bool {
        self.services.groups.watchdog().is_stuck()
    }

    /// Checks that another write to `database` would not wait too long. The server does so for its clients. Embedded
    /// writes wait instead, so a program that takes requests of its own can call this to shed load.
    ///
    /// Each node passes up to 1,024 writes or 8 MiB of a database to its leader at a time. Further writes wait in
    /// order. Once 256 writes or 16 MiB are pending and another would take more than a second (more on a slow network),
    /// the node refuses new ones. It always does at 8,192 writes or 64 MiB. One write counts as 4 MiB at most.
    ///
    /// # Errors
    ///
    /// [`Overloaded`](bonsaidb_core::Error::Overloaded), with the time to wait.
    pub fn check_load(&self, database: &str) -> bonsaidb_core::Result<()> {
        self.services
            .forwarder
            .admission()
            .check(database, &self.services.node.timing)
    }

    /// Counts a write of `bytes` that waits for a worker towards the load of `database`, until the result is dropped.
    #[doc(hidden)] // for the server
    pub fn track_queued_write(&self, database: &str, bytes: usize) -> impl Send + use<> {
        self.services
            .forwarder
            .admission()
            .track_queued(database, bytes)
    }

    /// Returns how often [`check_load`](Self::check_load) has failed since the node's start.
    #[doc(hidden)]
    pub fn writes_refused(&self) -> u64 {
        self.services.forwarder.admission().refused()
    }
}
