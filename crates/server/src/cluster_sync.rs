//! Background tasks of a clustered server: they relay broadcast messages and the node's health to its clients, reload
//! the shared TLS certificate, and delete expired sessions.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bonsaidb_core::pubsub::{PubSub, Subscriber as _};
use bonsaidb_local::Subscriber;
use tokio::time::sleep;

use crate::Result;
use crate::cluster::Node;
use crate::state::ServerState;

/// The topic of `CustomServer::broadcast`, in the internal database.
const BROADCASTS: &[u8] = b"broadcasts";

/// The interval for reloading the certificate, which another node may replace, and the polls between session sweeps.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
const POLLS_PER_SWEEP: usize = 30;
const HEALTH_INTERVAL: Duration = Duration::from_millis(100);

/// Starts the tasks. They are idle until the server is part of a cluster, and do not keep it open.
pub(crate) fn start(state: &Arc<ServerState>) -> Result<()> {
    let subscriber = state.hosted.as_blocking().create_subscriber()?;
    subscriber.subscribe_to_bytes(BROADCASTS.to_vec())?;
    let state = Arc::downgrade(state);
    tokio::spawn(async move {
        tokio::select! {
            _ = relay_broadcasts(&state, subscriber) => {}
            _ = poll(&state) => {}
            _ = relay_health(&state) => {}
        }
    });
    Ok(())
}

/// Publishes a message that the other servers relay to their clients.
pub(crate) fn broadcast(state: &ServerState, message: &[u8]) {
    if state.cluster.node().is_some() {
        let hosted = state.hosted.as_blocking();
        let message = [&state.identity, message].concat();
        // An unrestricted handle is never refused.
        let _ = hosted.publish_bytes(BROADCASTS.to_vec(), message);
    }
}

async fn relay_broadcasts(state: &Weak<ServerState>, subscriber: Subscriber) -> Option<()> {
    loop {
        let message = subscriber.receiver().receive_async().await.ok()?;
        let state = state.upgrade()?;
        if let Some((server, message)) = message.payload.split_first_chunk()
            && *server != state.identity
        {
            state.clients.send_to_all(message);
        }
    }
}

async fn relay_health(state: &Weak<ServerState>) -> Option<()> {
    let sender = state.upgrade()?.clients.health.clone();
    loop {
        let health = state.upgrade()?.cluster.node().map(Node::health);
        if let Some(health) = health {
            sender.send_if_modified(|last| std::mem::replace(last, health) != health);
        }
        sleep(health.map_or(POLL_INTERVAL, |_| HEALTH_INTERVAL)).await;
    }
}

async fn poll(state: &Weak<ServerState>) -> Option<()> {
    for round in (1..=POLLS_PER_SWEEP).cycle() {
        sleep(POLL_INTERVAL).await;
        let state = state.upgrade()?;
        let status = state.cluster.node().map(Node::last_status);
        let Some(status) = status.filter(|status| status.leader.is_some()) else {
            continue;
        };
        if let Err(error) = state.certificates.reload().await {
            tracing::debug!(%error, "failed to reload the certificate");
        }
        if round == POLLS_PER_SWEEP {
            // The leader expires the sessions of lost nodes, and those older than the cluster.
            let is_up = |node| status.nodes.get(&node).is_some_and(|node| node.is_up);
            let is_lost = |node| status.leader == Some(status.node) && !is_up(node);
            if let Err(error) = state.sessions.sweep(status.node, is_lost).await {
                tracing::debug!(%error, "failed to remove expired sessions");
            }
        }
    }
    None
}
