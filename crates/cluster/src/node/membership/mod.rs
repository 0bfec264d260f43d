//! Which nodes a cluster has, how one joins, and what each knows of the others.

pub(super) mod greeting;
pub(super) mod joining;
pub(super) mod members;
pub(super) mod survey;
