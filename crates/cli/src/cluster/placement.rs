//! The `cluster` commands for replica placement: policies, moves, labels, balancing and settings.

use std::path::Path;
use std::time::Duration;

use bonsaidb_local::internal::{is_part_of, parse_time};
use bonsaidb_server::Error;
use bonsaidb_server::cluster::{
    Hours, Labels, NodeError, NodeId, PlacementPolicy, Plan, Replicas, Status,
};
use bonsaidb_server::internal::cluster_admin::{AdminRequest, call};
use clap::{Args, Subcommand};

use super::{WaitOption, parse_node, print, refuse, report, status};

/// With fewer replicas, the loss of one node stops a database.
const SAFE_REPLICAS: usize = 3;

/// Commands for replica placement.
#[derive(Subcommand, Debug)]
#[allow(missing_docs)] // the doc comments of the options are the help text
pub enum PlacementCommand {
    /// Set a database's replica count and label constraints. The cluster chooses the nodes
    Place {
        /// Its name
        database: String,
        /// The number of replicas
        #[arg(long, value_name = "NUMBER|all")]
        replicas: Option<Replicas>,
        /// Only nodes with this label; `NAME=` drops the condition
        #[arg(long = "label", value_name = "NAME=VALUE", value_parser = parse_label)]
        labels: Vec<(String, String)>,
        /// Reset the placement to the cluster defaults
        #[arg(long)]
        reset: bool,
        /// Allow fewer than three replicas
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        wait: WaitOption,
    },
    /// Move a database to these nodes, and pin it there until `place`
    Move {
        /// Its name
        database: String,
        /// All nodes that get a replica; the first one leads
        #[arg(
            long,
            required = true,
            value_name = "NODE,NODE,...",
            value_delimiter = ',',
            value_parser = parse_node
        )]
        to: Vec<NodeId>,
        /// Allow fewer than three replicas
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        wait: WaitOption,
    },
    /// Set a node's labels, such as `region=eu zone=eu-1`
    Label {
        /// Its id, as `status` shows it
        #[arg(value_parser = parse_node)]
        node: NodeId,
        /// `NAME=` removes one
        #[arg(required = true, value_name = "NAME=VALUE", value_parser = parse_label)]
        labels: Vec<(String, String)>,
    },
    /// Print the moves that balance data size and leaders
    Balance {
        /// Apply the moves
        #[arg(long)]
        apply: bool,
        #[command(flatten)]
        wait: WaitOption,
    },
    /// Show or change the election timeout, and how databases are placed and moved
    Set(Set),
}

/// `None` for `never`.
type OrNever<T> = Option<T>;

#[derive(Args, Debug)]
pub struct Set {
    /// The default number of replicas
    #[arg(long, value_name = "NUMBER|all")]
    replicas: Option<Replicas>,
    /// The label that defines failure domains
    #[arg(long, value_name = "NAME")]
    spread_by: Option<String>,
    /// The window for automatic balancing, in UTC, such as 02:00-04:00
    #[arg(
        long,
        value_name = "FROM-TO|never",
        value_parser = |text: &str| or_never(text, str::parse::<Hours>)
    )]
    maintenance: Option<OrNever<Hours>>,
    /// The delay before a missing node is replaced, such as 15m
    #[arg(long, value_name = "TIME|never", value_parser = |text: &str| or_never(text, parse_time))]
    replace_after: Option<OrNever<Duration>>,
    /// The limit on snapshot transfers per node and direction, in megabytes per second
    #[arg(long, value_name = "MB")]
    copy_rate: Option<u32>,
    /// The silence after which a leader is replaced, in milliseconds. Nodes add four measured round trips
    #[arg(long, value_name = "MS")]
    election_timeout: Option<u64>,
    /// In leader mode, the time after which a replica replaces a missing leader, such as 30s. This can lose writes
    #[arg(long, value_name = "TIME|never", value_parser = |text: &str| or_never(text, parse_time))]
    failover_after: Option<OrNever<Duration>>,
    /// Allow fewer than three replicas
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: WaitOption,
}

fn or_never<T, E>(text: &str, parse: fn(&str) -> Result<T, E>) -> Result<OrNever<T>, E> {
    (text != "never").then(|| parse(text)).transpose()
}

fn parse_label(text: &str) -> Result<(String, String), &'static str> {
    let is_word = |text: &str| {
        text.chars()
            .all(|c| c.is_alphanumeric() || "-_./".contains(c))
    };
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() && is_word(name) && is_word(value) => {
            Ok((name.to_owned(), value.to_owned()))
        }
        _ => Err("write one name and one value, as in region=eu"),
    }
}

fn change_labels(labels: &mut Labels, changes: &[(String, String)]) {
    labels.extend(changes.iter().cloned());
    labels.retain(|_, value| !value.is_empty());
}

impl PlacementCommand {
    pub(super) async fn execute(self, folder: &Path) -> Result<(), Error> {
        match self {
            Self::Place {
                database,
                replicas,
                labels,
                reset,
                force,
                wait,
            } => {
                let change = |policy: &mut PlacementPolicy| {
                    if reset {
                        *policy = PlacementPolicy::default();
                    }
                    let pinned = std::mem::take(&mut policy.nodes).len();
                    policy.replicas = replicas
                        .or((pinned > 0).then_some(Replicas::Count(pinned)))
                        .or(policy.replicas);
                    change_labels(&mut policy.labels, &labels);
                };
                change_policy(folder, &database, change, force, wait).await
            }
            Self::Move {
                database,
                to,
                force,
                wait,
            } => {
                let pin = |policy: &mut PlacementPolicy| policy.nodes.clone_from(&to);
                change_policy(folder, &database, pin, force, wait).await
            }
            Self::Label {
                node,
                labels: changes,
            } => {
                let found = status(folder).await?.nodes.remove(&node);
                let mut labels = found.ok_or(NodeError::UnknownNode(node))?.labels;
                change_labels(&mut labels, &changes);
                call::<()>(folder, &AdminRequest::Label(node, labels.clone())).await?;
                print(&format!(
                    "Labels of node {node:016x}: {}",
                    report::labels(&labels)
                ))
            }
            Self::Balance { apply, wait } => balance(folder, apply, wait).await,
            Self::Set(set) => set.execute(folder).await,
        }
    }
}

pub(super) async fn change_policy(
    folder: &Path,
    database: &str,
    change: impl Fn(&mut PlacementPolicy),
    force: bool,
    wait: WaitOption,
) -> Result<(), Error> {
    let status = status(folder).await?;
    let Some(current) = status.placements.get(database) else {
        return refuse(format!(
            "there is no database `{database}`: `cluster status` lists them"
        ));
    };
    let mut policy = current.policy.clone();
    change(&mut policy);
    check_replicas(replicas(&status, &policy), current.goal.nodes.len(), force)?;
    let request = AdminRequest::Place(database.to_owned(), policy.clone());
    let done = wait
        .submit(folder, request, |name| is_part_of(name, database))
        .await?;
    done.map_or(Ok(()), |status| match status.placements.get(database) {
        Some(now) if now.policy == policy => print(&report::databases(&status)),
        Some(_) => refuse(format!(
            "another command has placed database `{database}` meanwhile: see `cluster status`"
        )),
        None => refuse(format!("database `{database}` was deleted meanwhile")),
    })
}

/// Returns the number of replicas that a policy results in.
fn replicas(status: &Status, policy: &PlacementPolicy) -> usize {
    let eligible = status
        .nodes
        .values()
        .filter(|node| policy.allows(&node.labels))
        .count();
    match (policy.replicas, status.settings.replicas) {
        _ if !policy.nodes.is_empty() => policy.nodes.len(),
        (Some(Replicas::Count(count)), _) | (None, Replicas::Count(count)) => count,
        _ => eligible,
    }
}

fn check_replicas(after: usize, before: usize, force: bool) -> Result<(), Error> {
    if !force && (1..before.min(SAFE_REPLICAS)).contains(&after) {
        return refuse(format!(
            "that leaves {after} of {before} replicas, and deletes the others. Three are needed \
             to survive the loss of a node: add `--force` to confirm"
        ));
    }
    Ok(())
}

async fn balance(folder: &Path, apply: bool, wait: WaitOption) -> Result<(), Error> {
    let plan = call::<Plan>(folder, &AdminRequest::PlanBalance).await?;
    print(&report::plan(&plan, &status(folder).await?))?;
    if plan.moves.is_empty() {
        return Ok(());
    } else if !apply {
        return print("Nothing was changed: `cluster balance --apply` does it.");
    }
    let moved = plan
        .moves
        .iter()
        .map(|one| one.database.clone())
        .collect::<std::collections::BTreeSet<_>>();
    let done = wait
        .submit(folder, AdminRequest::Apply(plan), |name| {
            moved.contains(name)
        })
        .await?;
    done.map_or(Ok(()), |_| print("Done."))
}

impl Set {
    async fn execute(self, folder: &Path) -> Result<(), Error> {
        let status = status(folder).await?;
        if let Some(Replicas::Count(count)) = self.replicas {
            check_replicas(
                count,
                replicas(&status, &PlacementPolicy::default()),
                self.force,
            )?;
        }
        if let Some(label) = &self.spread_by
            && status
                .nodes
                .values()
                .all(|node| !node.labels.contains_key(label))
        {
            return refuse(format!(
                "no node has the label `{label}`: `cluster label` sets it"
            ));
        }
        let mut settings = status.settings.clone();
        settings.replicas = self.replicas.unwrap_or(settings.replicas);
        settings.spread_by = self.spread_by.unwrap_or(settings.spread_by);
        settings.maintenance = self.maintenance.unwrap_or(settings.maintenance);
        settings.replace_after = self.replace_after.unwrap_or(settings.replace_after);
        settings.failover_after = self.failover_after.unwrap_or(settings.failover_after);
        if let Some(rate) = self.copy_rate {
            settings.copy_bytes_per_second = u64::from(rate) * 1_000_000;
        }
        if let Some(timeout_ms) = self.election_timeout {
            settings.election_timeout = Duration::from_millis(timeout_ms);
        }
        let request = AdminRequest::Configure(settings.clone());
        if settings.replicas != status.settings.replicas {
            self.wait.submit(folder, request, |_| true).await?;
        } else if settings != status.settings {
            call::<()>(folder, &request).await?;
        }
        print(&report::settings(&settings))?;
        if self.failover_after.flatten().is_some() {
            print(&report::failover_warning())?;
        }
        too_few_nodes(settings.replicas, status.nodes.len()).map_or(Ok(()), |note| print(&note))
    }
}

/// Returns a warning if the default exceeds the node count. It is allowed, because the cluster may grow.
fn too_few_nodes(replicas: Replicas, nodes: usize) -> Option<String> {
    matches!(replicas, Replicas::Count(count) if count > nodes).then(|| {
        format!(
            "\nThe cluster has nodes for only {nodes} of {replicas} replicas. Databases get the \
             others as nodes join."
        )
    })
}

#[cfg(test)]
mod tests {
    use super::{Replicas, too_few_nodes};

    #[test]
    fn more_replicas_than_nodes_cause_a_warning() {
        let note = too_few_nodes(Replicas::Count(9), 4).unwrap();
        assert!(note.contains("only 4 of 9 replicas"), "{note}");
        assert_eq!(too_few_nodes(Replicas::Count(4), 4), None);
        assert_eq!(too_few_nodes(Replicas::All, 4), None);
    }
}
