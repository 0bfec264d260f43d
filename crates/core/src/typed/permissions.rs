//! Permissions: the actions that a session may perform on resources.
//!
//! This module re-exports the generic types of [`actionable`](crate::actionable). [`bonsai`] has BonsaiDb's resources
//! and actions.

pub use crate::auth::builtin as bonsai;
pub use crate::auth::statements::{
    Action, ActionName, ActionNameList, Identifier, PermissionDenied, Permissions, ResourceName,
    Statement,
};
#[cfg(feature = "compat")]
pub use crate::auth::statements::{Actionable, Dispatcher};
