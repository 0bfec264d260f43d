//! Which nodes have which database. All of it is pure: nodes store the decisions and carry them out.
//!
//! ```text
//! policy        what an operator or a program asks for: three replicas in a region
//! placement   the nodes that were chosen for it; stored in `_admin`
//! goal        the members, voters and leader that follow from that
//! step        what the leader of the group does next to get there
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
pub(crate) use self::layout::{AdminGroup, FailoverRecord, Layout, Listing, NodeRecord, Placement};
pub(crate) use self::planner::{Health, Planner};
pub use self::policy::{Labels, PlacementPolicy, Replicas, SelectNodes};
pub use self::settings::{Hours, Settings};
pub(crate) use self::step::{GroupState, Step};

pub(crate) type Nodes = std::collections::BTreeSet<crate::NodeId>;

/// How many of the groups that a node leads get new replicas at once.
pub(crate) const SNAPSHOTS_MAX: usize = 8;
