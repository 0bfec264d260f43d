//! The control plane: heartbeats, status, membership, placement, failover and reconciliation.

mod automatic_failover;
mod failover;
mod gossip;
mod invitations;
mod membership;
mod monitor;
mod placer;
mod reconciler;

pub(crate) use self::automatic_failover::AutomaticFailover;
pub(crate) use self::failover::Failover;
pub(crate) use self::gossip::Gossip;
pub(crate) use self::invitations::Invitations;
pub(crate) use self::membership::Membership;
pub(crate) use self::monitor::Monitor;
pub(crate) use self::placer::Placer;
pub(crate) use self::reconciler::Reconciler;
