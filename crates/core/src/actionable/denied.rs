//! The error of a failed permission check.

use serde::{Deserialize, Serialize};

use super::{ActionName, ResourceName};

/// An action was not allowed on a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error(
    "`{action}` on `{resource}` is not allowed to this user: log in as another one, or grant it through a group or role"
)]
pub struct PermissionDenied {
    /// The target of the action.
    pub resource: ResourceName<'static>,
    /// The denied action.
    pub action: ActionName,
}
