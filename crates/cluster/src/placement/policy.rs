//! What an operator or a program asks of the nodes of a database.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::{Error, Mode, NodeId};

/// What an operator says of a node, such as `region` = `eu`.
pub type Labels = BTreeMap<String, String>;

/// Where a database is to be. The default follows the [settings](crate::Settings) of the cluster.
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
    /// How many nodes have it.
    pub replicas: Option<Replicas>,
    /// Only nodes with all these labels get it.
    pub labels: Labels,
    /// Exactly these nodes have it, and the first one leads. Balancing leaves it there. A node with the labels stands in for one that is lost.
    pub nodes: Vec<NodeId>,
    /// When its writes are answered.
    pub mode: Option<Mode>,
}

impl PlacementPolicy {
    /// Sets [`replicas`](Self::replicas).
    pub fn with_replicas(mut self, count: usize) -> Self {
        self.replicas = Some(Replicas::Count(count));
        self
    }

    /// Adds to [`labels`](Self::labels).
    pub fn with_label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    /// Sets [`nodes`](Self::nodes).
    pub fn with_nodes(mut self, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        self.nodes = Vec::from_iter(nodes);
        self
    }

    /// Sets [`mode`](Self::mode).
    pub fn with_mode(mut self, mode: Mode) -> Self {
        self.mode = Some(mode);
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
        parts.extend(
            self.labels
                .iter()
                .map(|(name, value)| format!("{name}={value}")),
        );
        parts.extend(self.mode.map(|mode| format!("mode={mode}")));
        f.write_str(&parts.join(" "))
    }
}

/// How many nodes have a database. It is written as a number, or `all`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replicas {
    /// All that may have it, also those that join later.
    All,
    /// So many, at least one.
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

    fn from_str(text: &str) -> Result<Self, Error> {
        match text.parse() {
            Ok(count @ 1..) => Ok(Self::Count(count)),
            _ if text == "all" => Ok(Self::All),
            _ => Err(Error::Refused(
                "write a number from 1 on, or `all`".to_owned(),
            )),
        }
    }
}

/// Chooses the nodes of new databases. It runs once for each, on the node that creates it, before any of it is written. The answer is stored.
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
    /// Returns where a database is to be. It is not created if these nodes cannot meet the policy.
    fn select_nodes(&self, database: &str, nodes: &BTreeMap<NodeId, Labels>) -> PlacementPolicy;
}

impl fmt::Debug for dyn SelectNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SelectNodes")
    }
}
