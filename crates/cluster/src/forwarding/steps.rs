//! The question of a leader whether all nodes declare a step, and the answer of a node.

use bonsaidb_core::schema::SchemaName;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::internal::Databases;
use futures_util::future::try_join_all;
use tokio::time::Instant;

use super::Forwarder;
use crate::NodeId;
use crate::protocol::PeerRequest;
use crate::route::Peers;
use crate::tasks::block_on;

impl Forwarder {
    /// Fails as unavailable unless each other node answers that it declares the step. Blocks for a round trip.
    pub(super) fn ask_for_step(&self, schema: &SchemaName, step: &str) -> Result<()> {
        let request = PeerRequest::DeclaresStep(schema.clone(), step.to_owned());
        let answers = self.on_runtime(|this| async move {
            let ask = |node| this.ask_node_for_step(node, &request);
            Ok(try_join_all(this.node.others().map(ask)).await)
        });
        let answers = block_on(answers).map_err(Error::unavailable)?;
        answers.map(drop).map_err(|node| {
            Error::unavailable(format_args!(
                "step `{step}` waits for node {node:016x}, which lacks it or does not answer"
            ))
        })
    }

    async fn ask_node_for_step(
        &self,
        node: NodeId,
        request: &PeerRequest<'_>,
    ) -> Result<(), NodeId> {
        let is_down = || self.peers.downtime(node, self.node.started).is_some();
        let deadline = self.deadline();
        let should_abort = || is_down() || self.node.is_stopped() || Instant::now() >= deadline;
        let (ticker, call) = (&self.node.ticker, self.node.call::<bool>(node, request));
        let declares = !is_down() && matches!(ticker.abort_if(should_abort, call).await, Ok(true));
        declares.then_some(()).ok_or(node)
    }

    /// Whether this node lets a leader run a step.
    pub fn declares_step(&self, schema: &SchemaName, step: &str) -> bool {
        Databases(&self.node.storage).declares_step(schema, step)
    }
}
