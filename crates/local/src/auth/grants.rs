//! The resolution of a user's or role's effective permissions from its stored permission groups.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{Connection, IdentityId};
use bonsaidb_core::connection::{Identity, SessionAuthentication};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::internal::typed::permissions_of;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, ServerAction, role_resource_name, user_resource_name,
};
use bonsaidb_core::schema::SerializedCollection;

use super::Proof;
use super::staff::{END_USER_IDS, end_users_resource_name};
use crate::Result;

/// The permission groups of an identity. Equality compares their ids and revisions.
#[derive(Debug, Default)]
pub struct Grants {
    /// `None` if the identity is deleted, or its proof is revoked.
    groups: Option<Vec<CollectionDocument<PermissionGroup>>>,
}

impl Grants {
    /// Whether the identity is deleted, or its proof is revoked.
    pub const fn are_revoked(&self) -> bool {
        self.groups.is_none()
    }

    /// Returns the granted permissions merged with `additional`, or none after a revocation.
    pub fn permissions(&self, additional: &Permissions) -> Permissions {
        let Some(groups) = &self.groups else {
            return Permissions::default();
        };
        permissions_of(groups, additional)
    }
}

impl PartialEq for Grants {
    fn eq(&self, other: &Self) -> bool {
        let headers = |groups: &Vec<CollectionDocument<PermissionGroup>>| {
            groups.iter().map(|group| group.header).collect_vec()
        };
        self.groups.as_ref().map(headers) == other.groups.as_ref().map(headers)
    }
}

/// Reads the grants of a session's identity, after checking its proof.
pub fn grants_of(
    admin: &impl Connection,
    baseline: &Permissions,
    authentication: &SessionAuthentication,
    proof: &Proof,
) -> Result<Grants> {
    let SessionAuthentication::Identity(identity) = authentication else {
        let groups = Some(Vec::new());
        return Ok(Grants { groups });
    };
    if !proof.is_valid(admin)? {
        return Ok(Grants::default());
    }
    let identity = id_of(identity)?;
    let targets = proof.assumed_by.iter().skip(1).chain([&identity]);
    for (assumer, target) in proof.assumed_by.iter().zip(targets) {
        if !may_assume(admin, baseline, *assumer, *target)? {
            return Ok(Grants::default());
        }
    }
    read(admin, identity)
}

pub fn id_of(identity: &Identity) -> core::Result<IdentityId> {
    match identity {
        Identity::User { id, .. } => Ok(IdentityId::User(*id)),
        Identity::Role { id, .. } => Ok(IdentityId::Role(*id)),
        _ => Err(core::Error::InvalidCredentials),
    }
}

/// Whether the stored groups allow one identity to assume another.
pub fn may_assume(
    admin: &impl Connection,
    baseline: &Permissions,
    assumer: IdentityId,
    target: IdentityId,
) -> Result<bool> {
    let resource = match target {
        IdentityId::User(id) => user_resource_name(id),
        IdentityId::Role(id) => role_resource_name(id),
        _ => return Ok(false),
    };
    let permissions = read(admin, assumer)?.permissions(baseline);
    let action = BonsaiAction::Server(ServerAction::AssumeIdentity);
    let is_end_user = matches!(target, IdentityId::User(id) if END_USER_IDS.contains(&id));
    Ok(permissions.allowed_to(resource, &action)
        || is_end_user && permissions.allowed_to(end_users_resource_name(), &action))
}

fn read(admin: &impl Connection, identity: IdentityId) -> Result<Grants> {
    let memberships = match identity {
        IdentityId::User(id) => {
            User::get(&id, admin)?.map(|user| (user.contents.groups, user.contents.roles))
        }
        IdentityId::Role(id) => {
            Role::get(&id, admin)?.map(|role| (role.contents.groups, Vec::new()))
        }
        _ => None,
    };
    let Some((groups, roles)) = memberships else {
        return Ok(Grants::default());
    };
    let roles = Role::get_multiple(&roles, admin)?;
    let groups = roles
        .into_iter()
        .flat_map(|role| role.contents.groups)
        .chain(groups);
    let groups = Some(PermissionGroup::get_multiple(&groups.collect_set(), admin)?);
    Ok(Grants { groups })
}
