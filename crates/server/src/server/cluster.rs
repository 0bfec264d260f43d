//! Server methods that create a cluster and return the local node.

use bonsaidb_core::connection::HasSession;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};

use crate::cluster::Node;
use crate::{Backend, CustomServer, Result};

impl<B: Backend> CustomServer<B> {
    /// Returns the node of this server if it is one of a cluster, unless the handle acts for a session.
    pub fn node(&self) -> Option<&Node> {
        self.state()
            .cluster
            .node()
            .filter(|_| self.session().is_none())
    }

    /// Makes a cluster of this server, while it serves. Other nodes reach it at `address`, a host and a UDP port.
    ///
    /// # Errors
    ///
    /// Those of [`Node::bootstrap`]. No session may do it.
    pub async fn init_cluster(&self, address: &str) -> Result<&Node> {
        if self.session().is_some() {
            let action = BonsaiAction::Server(ServerAction::CreateDatabase);
            Permissions::default().check(bonsaidb_resource_name(), &action)?;
        }
        Ok(self.state().cluster.bootstrap(self, address).await?)
    }
}
