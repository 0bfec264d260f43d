//! The permissions that groups grant, and their provenance: the statements, groups and roles behind a user's permission.

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

use crate::Result;
use crate::auth::statements::{ActionName, Permissions, ResourceName, Statement};
use crate::typed::admin::{PermissionGroup, Role, User};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::document::CollectionDocument;
use crate::typed::schema::SerializedCollection;

/// A statement that grants a user a permission, and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Grant {
    /// The name of the group that has it.
    pub group: String,
    /// The role through which the user is in the group, or `None` for a direct member.
    pub role: Option<String>,
    /// The statement.
    pub statement: Statement,
}

#[twin(methods, optional)]
impl User {
    /// Returns the statements of the user's groups, and of its roles' groups, that allow `action` on `resource`.
    ///
    /// The permissions that the storage's configuration gives all users are not included.
    ///
    /// # Errors
    ///
    /// The errors of reading the administration database.
    pub async fn grants_async<C: AsyncConnection>(
        &self,
        resource: &ResourceName<'_>,
        action: &ActionName,
        admin: &C,
    ) -> Result<Vec<Grant>> {
        let mut memberships = vec![(None, self.groups.clone())];
        for role in Role::get_multiple_async(&self.roles, admin).await? {
            memberships.push((Some(role.contents.name), role.contents.groups));
        }
        let mut grants = Vec::new();
        for (role, groups) in memberships {
            for group in PermissionGroup::get_multiple_async(&groups, admin).await? {
                let PermissionGroup { name, statements } = group.contents;
                for statement in statements {
                    if Permissions::from(statement.clone()).allowed_to(resource, action) {
                        grants.push(Grant {
                            group: name.clone(),
                            role: role.clone(),
                            statement,
                        });
                    }
                }
            }
        }
        Ok(grants)
    }
}

/// Returns the permissions of a login with these groups.
pub fn permissions_of(
    groups: &[CollectionDocument<PermissionGroup>],
    inherited: &Permissions,
) -> Permissions {
    let granted = groups.iter().flat_map(|group| &group.contents.statements);
    let mut statements = granted.cloned().collect_vec();
    statements.append(&mut inherited.clone().into());
    #[cfg(feature = "access")]
    crate::typed::access::remove_bypassed(&mut statements);
    statements.into()
}
