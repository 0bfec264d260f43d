//! The server and cluster statistics in the JSON response of `/api/status`.

use bonsaidb_server::internal::{ServerState, SlowRequest};
use serde_json::{Map, Value, json};

use crate::gateway::ServerStatus;
use crate::handlers::status::rfc3339;
use crate::problem::Result;

impl ServerStatus for ServerState {
    fn status(&self) -> Result<Map<String, Value>> {
        let metrics = &self.metrics;
        let expiry = self.certificates.expires_at();
        let connections = metrics.connections();
        let connections =
            connections.map(|(protocol, count)| (protocol.label().to_owned(), json!(count)));
        let logins = super::labelled(self.storage.as_blocking().logins()).into_iter();
        let logins = logins.map(|(result, count)| (result.to_owned(), json!(count)));
        let slowest = metrics.slow.slowest();
        let slowest = slowest.iter().map(describe).collect::<Result<Vec<_>, _>>();
        let mut status = Map::new();
        let mut add = |name: &str, value| status.insert(name.to_owned(), value);
        add("uptime_seconds", json!(metrics.started.elapsed().as_secs()));
        add("connections", Value::Object(connections.collect()));
        add("logins", Value::Object(logins.collect()));
        // A self-signed certificate expires beyond the range of timestamps.
        let expiry = expiry.and_then(|expiry| rfc3339(expiry).ok());
        add("certificate_expires", expiry.into());
        add("slowest", Value::Array(slowest?));
        #[cfg(feature = "cluster")]
        if let Some(node) = self.cluster.node() {
            add("cluster", cluster(&node.last_status()));
        }
        Ok(status)
    }
}

fn describe(request: &SlowRequest) -> Result<Value> {
    Ok(json!({
        "operation": request.operation,
        "transport": request.protocol.label(),
        "database": request.database,
        "collection": request.collection,
        "milliseconds": u64::try_from(request.time.as_millis()).unwrap_or(u64::MAX),
        "ended": rfc3339(request.ended_at)?,
    }))
}

#[cfg(feature = "cluster")]
fn cluster(status: &bonsaidb_server::cluster::Status) -> Value {
    let nodes = status.nodes.iter().map(|(id, node)| {
        json!({
            "node": format!("{id:016x}"),
            "address": node.address,
            "state": status.state(*id),
            "lag": status.lag(*id),
            "version": node.version,
        })
    });
    let is_elsewhere = |name: &&str| {
        !status
            .replica(status.node, name)
            .is_some_and(|replica| replica.is_initialized)
    };
    json!({
        "mode": status.mode.to_string(),
        "epoch": status.epoch,
        "elsewhere": status.databases().filter(is_elsewhere).collect::<Vec<_>>(),
        "problem": status.problem(),
        "nodes": nodes.collect::<Vec<_>>(),
    })
}
