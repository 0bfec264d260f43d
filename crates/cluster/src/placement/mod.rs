//! Placement: the assignment of databases to nodes, as pure functions. The control plane stores and executes their
//! results.
//!
//! ```text
//! policy      the constraints of an operator or a program: three replicas in a region
//! placement   the nodes that were chosen for it; stored in `_admin`
//! goal        the members, voters and leader that follow from that
//! step        the next reconfiguration towards the goal
//! ```

mod balance;
mod commands;
mod layout;
mod planner;
mod policy;
#[cfg(test)]
mod scale_tests;
mod settings;
mod step;
#[cfg(test)]
mod tests;

pub use self::balance::{Load, Move, Plan};
pub use self::layout::Goal;
pub(crate) use self::layout::{
    AdminGroup, DatabaseRecord, FailoverRecord, Layout, NodeRecord, Placement,
};
pub(crate) use self::planner::{Health, Planner};
pub use self::policy::{Labels, PlacementPolicy, Replicas, SelectNodes};
pub use self::settings::{Hours, Settings};
pub(crate) use self::step::{GroupState, Step};

pub(crate) type Nodes = std::collections::BTreeSet<crate::NodeId>;

/// The most groups for which a leader sends snapshots to new replicas at once.
pub(crate) const SNAPSHOTS_MAX: usize = 8;
