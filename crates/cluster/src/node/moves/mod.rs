//! Carries out [placement](crate::placement): the leader of `_admin` stores its decisions, and each node brings its replicas in line with them.

pub(super) mod layout;
pub(super) mod leaving;
pub(super) mod placing;
pub(super) mod replicas;
pub(crate) mod steering;
