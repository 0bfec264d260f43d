//! How commands about a cluster reach the process that has the folder open: a line of JSON each way. It works without a leader.

use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use bonsaidb_local::{AsyncStorage, StorageNonBlocking};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::task::JoinSet;

use super::addresses;
use crate::Error;
use crate::cluster::{
    Labels, Mode, Node, NodeError, NodeId, Place, PlacementPolicy, Plan, Settings, Status,
};
use crate::internal::bind_socket;

/// The socket in the folder of a storage.
const SOCKET: &str = "_cluster";

/// What the process is asked. It answers with what the method of its node returns, or with a text to print.
#[derive(Serialize, Deserialize)]
pub enum Asked {
    Status,
    CheckTakeOver(NodeId),
    Init(Option<String>),
    Add,
    Remove(NodeId),
    Promote(NodeId),
    TakeOver,
    Mode(Mode),
    CancelRemoval(NodeId),
    Place(String, PlacementPolicy),
    Label(NodeId, Labels),
    Configure(Settings),
    PlanBalance,
    Apply(Plan),
}

fn refuse<T>(text: String) -> Result<T, Error> {
    Err(NodeError::Refused(text).into())
}

async fn write(stream: &mut UnixStream, value: &impl Serialize) -> io::Result<()> {
    let line = serde_json::to_string(value)? + "\n";
    stream.write_all(line.as_bytes()).await
}

async fn read<T: DeserializeOwned>(stream: &mut UnixStream) -> io::Result<T> {
    let mut line = String::new();
    if BufReader::new(stream).read_line(&mut line).await? == 0 {
        return Err(io::Error::other("the server has ended before it answered"));
    }
    Ok(serde_json::from_str(&line)?)
}

pub async fn ask<A: DeserializeOwned>(folder: &Path, asked: &Asked) -> Result<A, Error> {
    let Ok(mut stream) = UnixStream::connect(folder.join(SOCKET)).await else {
        return refuse(format!(
            "no server runs on {}: start it by `serve`",
            folder.display()
        ));
    };
    write(&mut stream, asked).await?;
    read::<Result<A, String>>(&mut stream)
        .await?
        .or_else(refuse)
}

/// What takes the commands. It ends with the server.
#[derive(Debug, Default)]
pub(crate) struct Listening(OnceLock<JoinSet<()>>);

impl Listening {
    pub fn begin(&self, storage: &AsyncStorage, node: &Arc<Place>) {
        self.0.get_or_init(|| {
            let (storage, node, mut task) = (storage.clone(), Arc::clone(node), JoinSet::new());
            task.spawn(async move {
                if let Err(error) = listen(&storage, &node).await {
                    tracing::warn!(%error, "no commands about a cluster reach this server");
                }
            });
            task
        });
    }
}

async fn listen(storage: &AsyncStorage, node: &Arc<Place>) -> io::Result<()> {
    let listener = bind_socket(&storage.path().join(SOCKET), 0o600).await?;
    let mut commands = JoinSet::new();
    loop {
        let (mut stream, _) = listener.accept().await?;
        let (storage, is_node, node) = (storage.clone(), node.node.initialized(), Arc::clone(node));
        commands.spawn(async move {
            let answer = answer(read(&mut stream).await?, &storage, &node).await;
            write(&mut stream, &answer.map_err(|error| error.to_string())).await
        });
        if !is_node {
            commands.join_next().await; // One `init` at a time.
        }
        while commands.try_join_next().is_some() {}
    }
}

async fn answer(asked: Asked, storage: &AsyncStorage, place: &Place) -> Result<Value, NodeError> {
    let refused = |text: &str| NodeError::Refused(text.to_owned());
    let node = || {
        place
            .node
            .get()
            .ok_or_else(|| refused("this server is no cluster yet: `cluster init` makes it one"))
    };
    let text = match asked {
        Asked::Status => return Ok(json!(node()?.status().await?)),
        Asked::CheckTakeOver(other) if other != node()?.id() => {
            return Err(refused(
                "run this with the folder of the node that is to lead",
            ));
        }
        Asked::CheckTakeOver(_) => return Ok(json!(node()?.check_failover().await?)),
        Asked::Init(_) | Asked::Add if !place.allows_invitations.load(Ordering::Relaxed) => {
            return Err(refused(
                "a new node would get all data without the vault key: restart this server with `serve --allow-invitations`",
            ));
        }
        Asked::Init(Some(address)) if place.node.initialized() => {
            node()?.set_host(addresses::host(&address)).await?;
            founded(&node()?.address())
        }
        Asked::Init(address) => {
            let host = address.unwrap_or_else(|| addresses::own_host("192.0.2.1:9"));
            let address = addresses::candidates(&host)
                .into_iter()
                .next()
                .ok_or_else(addresses::none_free)?;
            place.fill(Node::bootstrap(storage.as_blocking(), &address).await?);
            founded(&address)
        }
        Asked::Add => {
            let (address, token) = (node()?.address(), node()?.invite()?);
            let warning = missing_voter(&node()?.last_status()).unwrap_or_default();
            format!(
                "On the other machine, with a new folder:\n\n  cluster join {address} {token}\n  serve{warning}"
            )
        }
        Asked::Remove(other) => return node()?.begin_removal(other).await.map(Value::from),
        Asked::CancelRemoval(other) => return node()?.cancel_removal(other).await.map(Value::from),
        Asked::Place(database, policy) => {
            return node()?.place(&database, policy).await.map(Value::from);
        }
        Asked::Label(other, labels) => {
            return node()?.set_labels(other, labels).await.map(Value::from);
        }
        Asked::Configure(settings) => return node()?.configure(settings).await.map(Value::from),
        Asked::Apply(plan) => return node()?.apply(plan).await.map(Value::from),
        Asked::PlanBalance => return Ok(json!(node()?.plan_balance().await?)),
        Asked::Promote(other) => {
            node()?.promote(other).await?;
            format!("Node {other:016x} leads.")
        }
        Asked::TakeOver => {
            node()?.force_failover().await?;
            return Ok(json!(node()?.status().await?));
        }
        Asked::Mode(mode) => {
            node()?.set_mode(mode).await?;
            format!("The mode is {mode}.")
        }
    };
    Ok(text.into())
}

/// Warns that a voter will not hear of the new node.
fn missing_voter(status: &Status) -> Option<String> {
    let (id, _) = status
        .nodes
        .iter()
        .find(|(id, node)| !node.is_up && status.voters.contains(*id))?;
    Some(format!(
        "\n\nWarning: node {id:016x} is missing. It will refuse the new node until a node that it knows tells it of the change. Start it or `cluster remove` it before you remove any other node."
    ))
}

fn founded(address: &str) -> String {
    let doubt = if addresses::is_own(address) {
        ""
    } else {
        "\nThat is no address of this machine. If it is a mistake, run `cluster init` again with the right one."
    };
    format!(
        "This server is a cluster of one now. Others reach it at {address}: `cluster add` says how.{doubt}"
    )
}
