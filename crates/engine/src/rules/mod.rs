//! The evaluation of access rules (row-level security): the scopes and roles of a user, and the decisions that follow from them.
//!
//! [`Access`](crate::Access) applies the decisions to reads, and [`crate::write`] to transactions.
//!
//! 1. A decision reads the memberships in the state that it is about: the snapshot of a read, or the plan of a write. A query takes
//!    its own snapshot, so its scopes are read before and after it.
//! 2. An unreadable document fails the requests of its scope, and an unreadable membership those of its user. If that field cannot be read
//!    either, it fails all that it might concern.
//! 3. A shard lacks the memberships of other shards, so the [`Actor`] brings them.

mod actor;
mod grants;
mod hints;
mod memberships;
#[cfg(feature = "search")]
mod partitions;
mod renamed;
mod rights;
mod scopes;
mod view_keys;

pub use actor::Actor;
pub(crate) use grants::State;
pub(crate) use memberships::MEMBERSHIPS_MAX;
pub(crate) use memberships::MembershipView;
pub use memberships::{Membership, MembershipIndex};
pub(crate) use rights::{Rights, RuleIndexes};

pub(crate) use scopes::parent_grants;
pub(crate) use view_keys::{confine_view_query, unconfinable_view};
