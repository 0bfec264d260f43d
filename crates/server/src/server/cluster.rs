//! The public server methods that turn it into a one-node cluster, and return its cluster node for administration.

use bonsaidb_core::connection::HasSession;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};

use crate::cluster::Node;
use crate::{Backend, CustomServer, Result};

impl<B: Backend> CustomServer<B> {
    /// Returns this server's cluster node. It is `None` outside a cluster, and for a handle with a session.
    pub fn node(&self) -> Option<&Node> {
        self.state()
            .cluster
            .node()
            .filter(|_| self.session().is_none())
    }

    /// Bootstraps a one-node cluster from this running server. Other nodes reach it at `address`, a host and a TCP
    /// port.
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
