//! What a user or a role is granted, by the groups that are stored now.

use std::collections::BTreeSet;
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{Identity, SessionAuthentication};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::SerializedCollection;

use super::shared::Shared;
use super::{Proof, Storage};
use crate::Error;

/// The groups of an identity. They are equal if the same groups are as they were.
#[derive(Debug, Default)]
pub(super) struct Grants {
    /// None if the user or role is not there any more, or what proved it does not count.
    groups: Option<Vec<CollectionDocument<PermissionGroup>>>,
}

impl Grants {
    /// What the identity may do: nothing at all when it is not there any more.
    pub fn permissions(&self, besides: &Permissions) -> Permissions {
        let Some(groups) = &self.groups else {
            return Permissions::default();
        };
        let granted = groups.iter().map(|group| group.contents.statements.clone());
        let granted = granted.map(Permissions::from).collect::<Vec<_>>();
        Permissions::merged(granted.iter().chain([besides]))
    }
}

impl PartialEq for Grants {
    fn eq(&self, other: &Self) -> bool {
        let headers = |grants: &Self| {
            let groups = grants.groups.as_ref()?;
            let headers = groups.iter().map(|group| &group.header);
            Some(
                headers
                    .map(|header| (header.id, header.revision))
                    .collect::<Vec<_>>(),
            )
        };
        headers(self) == headers(other)
    }
}

/// Reads what an identity is granted.
pub(super) fn grants_of(
    storage: &Arc<Shared>,
    authentication: &SessionAuthentication,
    proof: Proof,
) -> Result<Grants, Error> {
    let SessionAuthentication::Identity(identity) = authentication else {
        let groups = Some(Vec::new());
        return Ok(Grants { groups });
    };
    let admin = Storage::of(storage).internal_admin();
    if !proof.counts(&admin)? {
        return Ok(Grants::default());
    }
    let (groups, roles) = match &**identity {
        Identity::User { id, .. } => match User::get(id, &admin)? {
            Some(user) => (user.contents.groups, user.contents.roles),
            None => return Ok(Grants::default()),
        },
        Identity::Role { id, .. } => match Role::get(id, &admin)? {
            Some(role) => (role.contents.groups, Vec::new()),
            None => return Ok(Grants::default()),
        },
        _ => return Err(core::Error::InvalidCredentials.into()),
    };
    let roles = Role::get_multiple(&roles, &admin)?;
    let groups = roles
        .into_iter()
        .flat_map(|role| role.contents.groups)
        .chain(groups);
    let groups = groups.collect::<BTreeSet<_>>();
    let groups = Some(PermissionGroup::get_multiple(&groups, &admin)?);
    Ok(Grants { groups })
}
