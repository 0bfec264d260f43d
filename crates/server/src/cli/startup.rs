//! The addresses of `serve` at which a cluster node responds while it opens.

use std::sync::Arc;

use bonsaidb_local::AsyncStorage;

use super::serve::Serve;
use crate::cluster::Cluster;
use crate::cluster::addresses::client_port;
use crate::startup::{StartupEndpoint, StartupPlan};

impl StartupPlan for Serve {
    fn host(&self) -> Option<&str> {
        self.domain()
    }

    fn endpoints(&self, storage: &AsyncStorage, cluster: &Arc<Cluster>) -> Vec<StartupEndpoint> {
        let services = self
            .extension
            .as_ref()
            .and_then(|extension| extension.while_opening(storage, cluster));
        let Some(((service, mut endpoints), node)) = services.zip(cluster.node()) else {
            return Vec::new();
        };
        // With a domain, HTTP only redirects.
        let http = self
            .domain()
            .is_none()
            .then(|| self.http_address(client_port(&node.address())));
        for (address, with_tls) in [(http, false), (self.https(), true)] {
            endpoints.extend(address.map(|address| StartupEndpoint {
                address,
                with_tls,
                service: Arc::clone(&service),
            }));
        }
        // Nobody could find a port that the system chooses before `serve` has logged it.
        endpoints.retain(|endpoint| endpoint.address.port() != 0);
        endpoints
    }
}
