//! Permissions: the actions that a session may perform on resources.
//!
//! This module re-exports the generic types of [`actionable`](crate::actionable). [`bonsai`] has BonsaiDb's resources
//! and actions.

pub mod bonsai;
pub(crate) mod needs;

pub use crate::actionable::{
    Action, ActionName, ActionNameList, Identifier, PermissionDenied, Permissions, ResourceName,
    Statement,
};
#[cfg(feature = "compat")]
pub use crate::actionable::{Actionable, Dispatcher};
