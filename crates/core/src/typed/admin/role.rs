//! The admin collection of roles: named sets of permission groups.

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use crate::Result;
use crate::auth::statements::Permissions;
use crate::define_basic_unique_mapped_view;
use crate::typed::admin::group;
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncConnection, AsyncStorageConnection};
use crate::typed::connection::{Connection, IdentityReference, StorageConnection};
use crate::typed::document::{CollectionDocument, Emit};
use crate::typed::schema::{Collection, Nameable, NamedCollection};

/// A named role: a set of groups.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "role", authority = "khonsulabs", views = [ByName], core = crate)]
#[must_use]
pub struct Role {
    /// The name of the role.
    pub name: String,
    /// The ids of the groups.
    pub groups: Vec<u64>,
}

impl Role {
    /// Returns a role without groups.
    pub fn named<S: Into<String>>(name: S) -> Self {
        Self {
            name: name.into(),
            groups: Vec::new(),
        }
    }

    /// Replaces the groups.
    pub fn with_group_ids<I: IntoIterator<Item = u64>>(mut self, ids: I) -> Self {
        self.groups = ids.into_iter().collect_vec();
        self
    }
}

#[twin(methods, optional)]
impl Role {
    /// Returns a connection to `storage` that acts for the role.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidCredentials`](crate::Error::InvalidCredentials) if there is no such role, [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    #[only(async)] // the blocking form does not require `Send`
    pub async fn assume_identity_async<'name, Storage: AsyncStorageConnection>(
        name_or_id: impl Nameable<'name, u64> + Send,
        storage: &Storage,
    ) -> Result<Storage::Authenticated> {
        storage
            .assume_identity(IdentityReference::role(name_or_id)?)
            .await
    }

    /// Returns a connection to `storage` that acts for the role.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidCredentials`](crate::Error::InvalidCredentials) if there is no such role, [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    pub fn assume_identity<'name, Storage: StorageConnection>(
        name_or_id: impl Nameable<'name, u64>,
        storage: &Storage,
    ) -> Result<Storage::Authenticated> {
        storage.assume_identity(IdentityReference::role(name_or_id)?)
    }

    /// Returns the union of `inherit_permissions` and the permissions of the role's groups.
    ///
    /// # Errors
    ///
    /// The errors of reading the administration database.
    pub async fn effective_permissions_async<C: AsyncConnection>(
        &self,
        admin: &C,
        inherit_permissions: &Permissions,
    ) -> Result<Permissions> {
        group::merged_permissions_async(self.groups.clone(), admin, inherit_permissions).await
    }
}

impl NamedCollection for Role {
    type ByNameView = ByName;
}

define_basic_unique_mapped_view!(
    ByName,
    Role,
    1,
    "by-name",
    String,
    |document: CollectionDocument<Role>| document.header.emit_key(document.contents.name)
);
