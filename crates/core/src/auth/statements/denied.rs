//! The error of a failed permission check.

use serde::{Deserialize, Serialize};

use super::{ActionName, ResourceName};

/// An action was not allowed on a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("`{action}` on `{resource}` is not allowed to this user: {}", self.remedy())]
pub struct PermissionDenied {
    /// The target of the action.
    pub resource: ResourceName<'static>,
    /// The denied action.
    pub action: ActionName,
}

impl PermissionDenied {
    /// The last segment of the resource if an access rule has denied the action.
    #[doc(hidden)]
    pub const RULE: &str = "access-rule";

    fn remedy(&self) -> &'static str {
        if self.resource.as_ref().last() == Some(&Self::RULE.into()) {
            "none of the grants in the collection's `#[access(..)]` holds"
        } else {
            "log in as one who has the permission, or grant it through a group or role"
        }
    }
}
