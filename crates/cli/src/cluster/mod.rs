//! The `cluster` commands: membership, status and failover. They reach the running node through its control socket.

mod placement;
mod progress;
mod report;

use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::time::Duration;

use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_server::Error;
use bonsaidb_server::cluster::{
    Invitation, Mode, Node, NodeError, NodeId, PlacementPolicy, Status,
};
use bonsaidb_server::internal::cluster_addresses::{self, client_port};
use bonsaidb_server::internal::cluster_admin::{AdminRequest, call};
use clap::Subcommand;
use tokio::time::timeout;

pub use self::placement::PlacementCommand;
pub use self::progress::WaitOption;

/// Commands for a cluster.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Turn the running server into a one-node cluster
    Init {
        /// The address for other nodes; defaults to this machine and port 5646
        #[arg(value_name = "HOST[:PORT]")]
        address: Option<String>,
    },
    /// Print the join command for one more machine, valid for an hour
    Add,
    /// Join a cluster with a new storage, then start it with `serve`
    Join {
        /// A node of the cluster
        #[arg(value_name = "HOST:PORT")]
        address: String,
        /// The invitation that `cluster add` printed
        #[arg(allow_hyphen_values = true)]
        token: Invitation,
        /// The address for other nodes; defaults to this machine and port 5646
        #[arg(long, value_name = "HOST[:PORT]")]
        reached_at: Option<String>,
    },
    /// Show the nodes and their replication lag; fails if one is missing or a change is in progress
    Status,
    /// Move a node's databases to other nodes, then remove it permanently
    Remove {
        /// Its id, as `status` shows it
        #[arg(value_parser = parse_node)]
        node: NodeId,
        /// Cancel a pending removal
        #[arg(long)]
        cancel: bool,
        /// Whether to wait
        #[command(flatten)]
        wait: WaitOption,
    },
    /// Transfer leadership to another node, without losing writes
    Promote {
        /// Its id, as `status` shows it
        #[arg(value_parser = parse_node)]
        node: NodeId,
        /// Force a failover to this node, because the leader or the quorum is lost. Writes that it lacks are lost
        #[arg(long)]
        leader_is_off: bool,
        /// Skip the confirmation of a forced failover. Required without a terminal
        #[arg(long, requires = "leader_is_off")]
        yes: bool,
    },
    /// Choose between one leader with replicas and a quorum
    #[command(allow_missing_positional = true)]
    Mode {
        /// A database; defaults to all that have no mode of their own
        database: Option<String>,
        /// `leader`: commits on one node, manual failover. `quorum`: commits on a majority, automatic failover
        #[arg(value_name = "leader|quorum", value_parser = parse_mode)]
        mode: Mode,
        /// Leave quorum mode, although losing the leader can then lose writes
        #[arg(long)]
        force: bool,
    },
    /// Commands for replica placement
    #[command(flatten)]
    Placement(PlacementCommand),
}

fn parse_node(text: &str) -> Result<NodeId, String> {
    let node = NodeId::from_str_radix(text, 16).ok();
    node.filter(|_| text.len() == 16).ok_or_else(|| {
        "a node id has 16 hexadecimal digits, which `cluster status` shows".to_owned()
    })
}

fn parse_mode(text: &str) -> Result<Mode, String> {
    let mode = [Mode::Leader, Mode::Quorum]
        .into_iter()
        .find(|mode| mode.to_string() == text);
    mode.ok_or_else(|| "the modes are `leader` and `quorum`".to_owned())
}

impl Command {
    /// Runs the command on the storage of a configuration.
    ///
    /// # Errors
    ///
    /// Those of the command; [`Error::Core`] if no server runs there.
    pub(crate) async fn execute(self, configuration: StorageConfiguration) -> Result<(), Error> {
        let folder = configuration.path.clone();
        let folder = folder.unwrap_or_else(|| "db.bonsaidb".into());
        let text = match self {
            Self::Join {
                address,
                token,
                reached_at,
            } => return join(configuration, &address, &token, reached_at).await,
            Self::Status => {
                let status = status(&folder).await?;
                print(&report::status(&status))?;
                let restore = unfinished_restore(&folder).await;
                return restore.or(status.problem()).map_or(Ok(()), refuse);
            }
            Self::Init { address } => {
                report::initialized(call(&folder, &AdminRequest::Init(address)).await?)
            }
            Self::Add => report::invitation(call(&folder, &AdminRequest::Invite).await?),
            Self::Placement(command) => return command.execute(&folder).await,
            Self::Remove { node, cancel, wait } => {
                return remove(&folder, node, cancel, wait).await;
            }
            Self::Promote {
                node,
                leader_is_off: true,
                yes,
            } => {
                confirm_failover(&folder, node, yes).await?;
                report::after_failover(&call(&folder, &AdminRequest::ForceFailover).await?)
            }
            Self::Promote { node, .. } => {
                call::<()>(&folder, &AdminRequest::Promote(node)).await?;
                format!("Node {node:016x} leads.")
            }
            Self::Mode {
                database,
                mode,
                force,
            } => {
                let status = status(&folder).await?;
                let has_quorum_mode = status.placements.iter().any(|(name, one)| {
                    let is_selected = match &database {
                        Some(database) => database == name,
                        None => one.policy.mode.is_none(),
                    };
                    is_selected && one.goal.voters.len() > 1
                });
                if mode == Mode::Leader && !force && has_quorum_mode {
                    return refuse(
                        "without a quorum, failover is not automatic, and the loss of the leader \
                         can lose writes: add `--force`",
                    );
                }
                if let Some(database) = database {
                    let change = |policy: &mut PlacementPolicy| policy.mode = Some(mode);
                    let wait = WaitOption::default();
                    return placement::change_policy(&folder, &database, change, true, wait).await;
                }
                call::<()>(&folder, &AdminRequest::SetMode(mode)).await?;
                format!("The mode is {mode}.")
            }
        };
        print(&text)
    }
}

async fn status(folder: &Path) -> Result<Status, Error> {
    let request = timeout(Duration::from_secs(10), call(folder, &AdminRequest::Status)).await;
    request.or_else(|_| refuse("the server of this folder does not respond: is it paused?"))?
}

/// Describes a restore that is running or was interrupted.
async fn unfinished_restore(folder: &Path) -> Option<String> {
    let databases = call::<Vec<String>>(folder, &AdminRequest::UnfinishedRestores)
        .await
        .ok()?;
    let names = databases.join("`, `");
    (!names.is_empty()).then(|| {
        format!(
            "the restore of `{names}` is unfinished: wait for it, repeat its command, or run \
             `backup abandon`"
        )
    })
}

async fn remove(folder: &Path, node: NodeId, cancel: bool, wait: WaitOption) -> Result<(), Error> {
    let request = if cancel {
        AdminRequest::CancelRemoval(node)
    } else {
        AdminRequest::Remove(node)
    };
    match wait.submit(folder, request, |_| true).await? {
        Some(status) if status.nodes.contains_key(&node) => {
            print(&format!("Node {node:016x} stays."))
        }
        Some(_) => print(&format!(
            "Node {node:016x} is removed. You can delete its folder."
        )),
        None => Ok(()),
    }
}

fn refuse<T>(text: impl Into<String>) -> Result<T, Error> {
    Err(NodeError::Refused(text.into()).into())
}

/// Prints a line, and ignores a broken pipe.
fn print(text: &str) -> Result<(), Error> {
    match writeln!(io::stdout(), "{text}") {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// Prints the possible data loss, and prompts for confirmation.
async fn confirm_failover(folder: &Path, node: NodeId, is_confirmed: bool) -> Result<(), Error> {
    if !is_confirmed && !io::stdin().is_terminal() {
        return refuse(
            "a forced failover can lose writes, and standard input is not a terminal: pass \
             `--yes` to confirm it",
        );
    }
    print(&report::data_loss(
        &call(folder, &AdminRequest::CheckFailover(node)).await?,
    ))?;
    if !is_confirmed {
        eprint!("Continue? [y/N] ");
        let mut response = String::new();
        io::stdin().read_line(&mut response)?;
        if !matches!(response.trim(), "y" | "yes") {
            return refuse("nothing was changed");
        }
    }
    Ok(())
}

async fn join(
    configuration: StorageConfiguration,
    address: &str,
    token: &Invitation,
    reached_at: Option<String>,
) -> Result<(), Error> {
    let storage = AsyncStorage::open(bonsaidb_local::config::Builder::shared(
        configuration,
        false,
    ))
    .await?;
    let host = reached_at.unwrap_or_else(|| cluster_addresses::local_host(address));
    let is_same_machine = cluster_addresses::host(address) == host;
    let mut joined = Err(cluster_addresses::no_free_port());
    for own in cluster_addresses::candidates(&host) {
        print(&format!(
            "Waiting up to 30 s to be reached at {own} (TCP)..."
        ))?;
        joined = Node::join(storage.as_blocking(), &own, address, token).await;
        // A port may only look free because its node is stopped.
        if !(is_same_machine && matches!(joined, Err(NodeError::AddressTaken { .. }))) {
            break;
        }
    }
    let node = joined?;
    let (id, own) = (node.id(), node.address());
    print(&format!(
        "Joined as node {id:016x}, which others reach at {own}. Copying the databases..."
    ))?;
    let copied = node.wait_for_data().await;
    if !node.has_full_replication() {
        print(
            "Some databases are on chosen nodes. Once this one runs, `cluster balance --apply` \
             gives it its share.",
        )?;
    }
    node.stop().await;
    storage.close().await?;
    copied?;
    print(&format!(
        "Start it with `serve`. Clients reach it at port {}, unless you name another one.",
        client_port(&own)
    ))
}
