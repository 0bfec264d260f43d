//! The admin collection of permission groups, whose members are users and roles.

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use crate::Result;
use crate::auth::statements::{Permissions, Statement};
use crate::define_basic_unique_mapped_view;
use crate::typed::admin::grant::permissions_of;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::document::{CollectionDocument, Emit};
use crate::typed::schema::{Collection, NamedCollection, SerializedCollection};

/// A named group of permissions.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "permission-group", authority = "khonsulabs", views = [ByName], core = crate)]
#[must_use]
pub struct PermissionGroup {
    /// The name of the group.
    pub name: String,
    /// The permissions of its members.
    pub statements: Vec<Statement>,
}

impl PermissionGroup {
    /// Returns a group without permissions.
    pub fn named<S: Into<String>>(name: S) -> Self {
        Self {
            name: name.into(),
            statements: Vec::new(),
        }
    }

    /// Replaces the statements.
    pub fn with_group_ids<I: IntoIterator<Item = Statement>>(mut self, statements: I) -> Self {
        self.statements = statements.into_iter().collect_vec();
        self
    }
}

/// Returns the union of `inherited` and the permissions of the groups `ids`.
#[twin(optional)]
pub(crate) async fn merged_permissions_async<C: AsyncConnection>(
    mut ids: Vec<u64>,
    admin: &C,
    inherited: &Permissions,
) -> Result<Permissions> {
    ids.sort_unstable();
    ids.dedup();
    let groups = PermissionGroup::get_multiple_async(&ids, admin).await?;
    Ok(permissions_of(&groups, inherited))
}

impl NamedCollection for PermissionGroup {
    type ByNameView = ByName;
}

define_basic_unique_mapped_view!(
    ByName,
    PermissionGroup,
    1,
    "by-name",
    String,
    |document: CollectionDocument<PermissionGroup>| {
        document.header.emit_key(document.contents.name)
    }
);
