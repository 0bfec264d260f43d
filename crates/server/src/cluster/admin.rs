//! The RPC by which the `cluster` commands, such as status, node removal and failover, reach the running server over
//! its control socket.
//!
//! It bypasses sessions, backend hooks and request quotas, which all stall without a leader. Bodies are JSON, because during an
//! upgrade the command line is newer than the running server.

use std::io;
use std::mem::take;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::{Driver, Event, Identity, Limits, Side};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;

use super::{Cluster, Labels, Mode, NodeError, NodeId, PlacementPolicy, Plan, Settings, addresses};
use crate::Result;
use crate::control_socket;
use crate::service::BoxedStream;

/// The identity in the hello that selects this service.
pub(crate) const IDENTITY: Identity = [0; 16];

/// A request to the node. Unless noted, the response is the result of the [`Node`](super::Node) method that it calls.
#[derive(Serialize, Deserialize)]
pub enum AdminRequest {
    Status,
    CheckFailover(NodeId),
    /// Returns the node's address, and whether that belongs to this machine.
    Init(Option<String>),
    /// Returns the node's address, an invitation and the last known status.
    Invite,
    Remove(NodeId),
    Promote(NodeId),
    /// Returns the status afterwards.
    ForceFailover,
    SetMode(Mode),
    CancelRemoval(NodeId),
    Place(String, PlacementPolicy),
    Label(NodeId, Labels),
    Configure(Settings),
    PlanBalance,
    Apply(Plan),
    /// Returns the databases of restores that are running or were interrupted.
    UnfinishedRestores,
}

/// Sends a request to the server that has `folder` open.
pub async fn call<T: DeserializeOwned>(folder: &Path, request: &AdminRequest) -> Result<T> {
    let stream = control_socket::connect(folder).await.map_err(|error| {
        let folder = folder.display();
        NodeError::Refused(match error.kind() {
            io::ErrorKind::TimedOut | io::ErrorKind::PermissionDenied => {
                format!("cannot reach the server of {folder}: {error}")
            }
            _ => format!("no server runs on {folder}: start it with `serve`"),
        })
    })?;
    let request = serde_json::to_vec(request).map_err(io::Error::from)?;
    let response = exchange(stream, request).await;
    let response =
        response.and_then(|body| bonsaidb_wire::decode::<Result<String, String>>(&body).ok());
    let lost = || io::Error::other("the server has ended before it responded");
    let json = response.ok_or_else(lost)?.map_err(NodeError::Refused)?;
    Ok(serde_json::from_str(&json).map_err(io::Error::from)?)
}

/// Sends one request, and closes the connection after its response.
async fn exchange(stream: impl AsyncRead + AsyncWrite, mut request: Vec<u8>) -> Option<Vec<u8>> {
    let driver = Driver::new(Side::Client, IDENTITY, Limits::new(Side::Client));
    let (sender, mut response) = mpsc::unbounded_channel();
    let on_event = |event| match event {
        Event::Ready(_)
            if driver
                .with(|wire| wire.request(take(&mut request), false))
                .is_ok() => {}
        Event::Response(_, body) => _ = sender.send(Some(body)),
        _ => _ = sender.send(None),
    };
    tokio::select! {
        _ = driver.run(stream, on_event) => response.try_recv().ok()?,
        body = response.recv() => body?,
    }
}

/// Serves one connection. A request runs to its end, even if the command is interrupted.
pub(crate) async fn serve(stream: BoxedStream, cluster: Arc<Cluster>, storage: AsyncStorage) {
    let driver = Arc::new(Driver::new(
        Side::Server,
        IDENTITY,
        Limits::new(Side::Server),
    ));
    let handle = |id, body: Vec<u8>| {
        let (driver, cluster, storage) =
            (Arc::clone(&driver), Arc::clone(&cluster), storage.clone());
        tokio::spawn(async move {
            // In a task of its own, so that the command gets a response even after a panic.
            let task = tokio::spawn(async move { execute(&body, &cluster, &storage).await });
            let response = match task.await.unwrap_or_else(|error| Err(error.into())) {
                Ok(value) => Ok(value.to_string()),
                Err(error) => Err(error.to_string()),
            };
            let body = bonsaidb_wire::encode(&response).unwrap_or_default();
            driver.with(|wire| wire.respond(id, body, false));
        });
    };
    let on_event = |event| match event {
        Event::Request(id, body) => handle(id, body),
        Event::Large(id, length) => _ = driver.with(|wire| wire.admit(id, length)),
        _ => {}
    };
    driver.run(stream, on_event).await;
}

async fn execute(
    body: &[u8],
    cluster: &Cluster,
    storage: &AsyncStorage,
) -> Result<Value, NodeError> {
    let refuse = |text: &str| Err(NodeError::Refused(text.to_owned()));
    let located = |address: String| json!((&address, addresses::is_local(&address)));
    let request = serde_json::from_slice(body).map_err(io::Error::from)?;
    let admits_nodes = matches!(request, AdminRequest::Init(_) | AdminRequest::Invite);
    if admits_nodes && !cluster.allows_invitations.load(Ordering::Relaxed) {
        return refuse(
            "a new node would get all data without the vault key: restart this server with `serve \
             --allow-invitations`",
        );
    }
    let node = || {
        let text = "this server is not in a cluster yet: `cluster init` creates one";
        cluster.node().ok_or(NodeError::Refused(text.to_owned()))
    };
    Ok(match request {
        AdminRequest::Status => json!(node()?.status().await?),
        AdminRequest::CheckFailover(id) if id != node()?.id() => {
            return refuse("run this with the folder of the node that should become the leader");
        }
        AdminRequest::CheckFailover(_) => json!(node()?.check_failover().await?),
        AdminRequest::Init(Some(address)) if cluster.node().is_some() => {
            let own = node()?.address();
            if addresses::port(&address).is_some_and(|port| Some(port) != addresses::port(&own)) {
                return refuse(&format!(
                    "this server is a node at {own} already, and its port cannot change: name \
                     only a host, or add a node with the other port and remove this one"
                ));
            }
            node()?.set_host(addresses::host(&address)).await?;
            located(node()?.address())
        }
        AdminRequest::Init(address) => {
            let host = address.unwrap_or_else(|| addresses::local_host("192.0.2.1:9"));
            let address = addresses::candidates(&host).into_iter().next();
            let address = address.ok_or_else(addresses::no_free_port)?;
            cluster.bootstrap(storage, &address).await?;
            located(address)
        }
        AdminRequest::Invite => {
            let invitation = node()?.invite()?.to_string();
            json!((node()?.address(), invitation, node()?.last_status()))
        }
        AdminRequest::Remove(id) => json!(node()?.begin_removal(id).await?),
        AdminRequest::CancelRemoval(id) => json!(node()?.cancel_removal(id).await?),
        AdminRequest::Place(database, policy) => json!(node()?.place(&database, policy).await?),
        AdminRequest::Label(id, labels) => json!(node()?.set_labels(id, labels).await?),
        AdminRequest::Configure(settings) => json!(node()?.configure(settings).await?),
        AdminRequest::Apply(plan) => json!(node()?.apply(plan).await?),
        AdminRequest::UnfinishedRestores => {
            let storage = storage.to_blocking();
            json!(
                bonsaidb_local::internal::run_blocking(move || storage.unfinished_restores())
                    .await?
            )
        }
        AdminRequest::PlanBalance => json!(node()?.plan_balance().await?),
        AdminRequest::Promote(id) => json!(node()?.promote(id).await?),
        AdminRequest::SetMode(mode) => json!(node()?.set_mode(mode).await?),
        AdminRequest::ForceFailover => {
            node()?.force_failover().await?;
            json!(node()?.status().await?)
        }
    })
}
