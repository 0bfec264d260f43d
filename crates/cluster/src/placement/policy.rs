//! Replica placement policies: the replica count, required node labels and pinned nodes of a database.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::error::refused;
use crate::{Error, Mode, NodeId, Result};

/// The labels of a node, such as `region` = `eu`.
pub type Labels = BTreeMap<String, String>;

/// Constraints on the nodes of a database. The default follows the [settings](crate::Settings) of the cluster.
///
/// ```
/// # use bonsaidb_cluster::PlacementPolicy;
/// let policy = PlacementPolicy::default().with_replicas(3).with_label("region", "eu");
/// assert_eq!(policy.to_string(), "replicas=3 region=eu");
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[serde(default)]
#[must_use]
pub struct PlacementPolicy {
    /// The replication factor.
    pub replicas: Option<Replicas>,
    /// The labels that a node must have.
    pub labels: Labels,
    /// Pins the database to these nodes, of which the first leads. Balancing skips it. A node with the labels replaces
    /// a lost one.
    pub nodes: Vec<NodeId>,
    /// The replication mode, instead of the cluster's.
    pub mode: Option<Mode>,
}

impl PlacementPolicy {
    bonsaidb_core::internal::setters! {
        /// Sets [`replicas`](Self::replicas).
        pub fn with_replicas(count: usize) { replicas = Some(Replicas::Count(count)) }
        /// Sets [`nodes`](Self::nodes).
        pub fn with_nodes(nodes: impl IntoIterator<Item = NodeId>) { nodes = Vec::from_iter(nodes) }
        /// Sets [`mode`](Self::mode).
        pub fn with_mode(mode: Mode) { mode = Some(mode) }
    }

    /// Adds to [`labels`](Self::labels).
    pub fn with_label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    /// Whether a node with these labels may have the database.
    pub fn allows(&self, labels: &Labels) -> bool {
        self.labels
            .iter()
            .all(|(name, value)| labels.get(name) == Some(value))
    }
}

impl fmt::Display for PlacementPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if self.nodes.is_empty() {
            parts.extend(self.replicas.map(|replicas| format!("replicas={replicas}")));
        } else {
            parts.push("pinned".to_owned());
        }
        for (name, value) in &self.labels {
            parts.push(format!("{name}={value}"));
        }
        parts.extend(self.mode.map(|mode| format!("mode={mode}")));
        f.write_str(&parts.join(" "))
    }
}

/// A replication factor. Its text form is a number, or `all`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replicas {
    /// All eligible nodes, including those that join later.
    All,
    /// A fixed number, at least one.
    Count(usize),
}

impl fmt::Display for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::Count(count) => count.fmt(f),
        }
    }
}

impl FromStr for Replicas {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        match text.parse() {
            Ok(count @ 1..) => Ok(Self::Count(count)),
            _ if text == "all" => Ok(Self::All),
            _ => refused("expected a positive number, or `all`"),
        }
    }
}

/// Chooses the policy of each new database. It runs once, on the creating node, before any data is written. The result
/// is stored.
///
/// ```
/// # use std::collections::BTreeMap;
/// # use bonsaidb_cluster::{Labels, NodeId, SelectNodes, PlacementPolicy};
/// /// Keeps `eu.customer-7` in the region `eu`.
/// struct ByRegion;
///
/// impl SelectNodes for ByRegion {
///     fn select_nodes(&self, database: &str, _nodes: &BTreeMap<NodeId, Labels>) -> PlacementPolicy {
///         match database.split_once('.') {
///             Some((region, _)) => PlacementPolicy::default().with_replicas(3).with_label("region", region),
///             None => PlacementPolicy::default(),
///         }
///     }
/// }
/// ```
pub trait SelectNodes: Send + Sync + 'static {
    /// Returns the policy of a database. The creation fails if `nodes` cannot satisfy it.
    fn select_nodes(&self, database: &str, nodes: &BTreeMap<NodeId, Labels>) -> PlacementPolicy;
}

impl fmt::Debug for dyn SelectNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SelectNodes")
    }
}
