//! Account management: creating and deleting users, changing their groups and roles, and impersonating (*assuming*) a
//! user or role.

use bonsaidb_core as core;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{
    HasSession, Identity, IdentityReference, Session, SessionAuthentication,
};
use bonsaidb_core::permissions::ResourceName;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, ServerAction, role_resource_name, user_resource_name,
};
use bonsaidb_core::request::Needs;
use bonsaidb_core::schema::{NamedCollection, NamedReference, SerializedCollection};

use super::grants;
use super::references::delete_with_references;
use super::sessions::SessionHandle;
use super::{Auth, Proof};
use crate::host::Host;

/// The longest chain of assumed identities. Each link is rechecked whenever accounts change.
const ASSUMED_MAX: usize = 16;

/// A user, group or role, by name or id.
type Reference<'a> = NamedReference<'a, u64>;

/// The accounts of a storage, and the caller that uses them.
pub struct Accounts<'a, H> {
    pub auth: &'a Auth,
    pub host: &'a H,
    pub session: Option<&'a SessionHandle>,
    /// The address for which failed logins are counted.
    #[cfg(feature = "password-hashing")]
    pub client_address: Option<std::net::IpAddr>,
}

impl<H> HasSession for Accounts<'_, H> {
    fn session(&self) -> Option<&Session> {
        self.session.map(SessionHandle::session)
    }
}

impl<H: Host> Accounts<'_, H> {
    pub fn create_user(&self, name: String) -> Result<u64, core::Error> {
        let user = User::default_with_username(name);
        Ok(user.push_into(&self.host.internal_admin())?.header.id)
    }

    /// Deletes a user and its tokens.
    pub fn delete_user(&self, user: &Reference<'_>) -> Result<(), core::Error> {
        let admin = self.host.internal_admin();
        let id = self.user_id(user)?;
        let user = User::get(&id, &admin)?.ok_or(core::Error::UserNotFound)?;
        delete_with_references(&user, &admin)
    }

    /// Makes a user a member of a group, or ends the membership.
    pub fn set_membership(
        &self,
        user: &Reference<'_>,
        group: &Reference<'_>,
        is_member: bool,
    ) -> Result<(), core::Error> {
        let id = self.user_id(user)?;
        let group = self.existing::<PermissionGroup>(group)?;
        self.modify_user(id, |user| set(&mut user.groups, group, is_member))
    }

    /// Grants or revokes a user's role.
    pub fn set_role(
        &self,
        user: &Reference<'_>,
        role: &Reference<'_>,
        has_role: bool,
    ) -> Result<(), core::Error> {
        let id = self.user_id(user)?;
        let role = self.existing::<Role>(role)?;
        self.modify_user(id, |user| set(&mut user.roles, role, has_role))
    }

    /// Starts a session for a user or role, which lasts as long as `proof` is valid.
    pub fn assume(
        &self,
        identity: &IdentityReference<'_>,
        mut proof: Proof,
    ) -> Result<SessionHandle, core::Error> {
        let admin = self.host.internal_admin();
        let identity = match identity {
            IdentityReference::User(named) => {
                let user = User::load(named, &admin)?;
                let id = user.as_ref().map_or(0, |user| user.header.id);
                self.check_on(&user_resource_name(id), named, ServerAction::AssumeIdentity)?;
                let user = user.ok_or(core::Error::InvalidCredentials)?;
                let username = user.contents.username;
                Identity::User { id, username }
            }
            IdentityReference::Role(named) => {
                let role = Role::load(named, &admin)?;
                let id = role.as_ref().map_or(0, |role| role.header.id);
                self.check_on(&role_resource_name(id), named, ServerAction::AssumeIdentity)?;
                let role = role.ok_or(core::Error::InvalidCredentials)?;
                let name = role.contents.name;
                Identity::Role { id, name }
            }
            _ => return Err(core::Error::InvalidCredentials),
        };
        if let Some(assumer) = self.session().and_then(|session| session.identity()) {
            let assumer = grants::id_of(assumer)?;
            // Otherwise the program has given this handle the permission, which no change of a group revokes.
            if self
                .session
                .as_ref()
                .is_some_and(|session| session.principal().has_only_grants())
                || grants::may_assume(
                    &admin,
                    &self.auth.sessions.baseline,
                    assumer,
                    grants::id_of(&identity)?,
                )?
            {
                proof.assumed_by.push(assumer);
            }
        }
        if proof.assumed_by.len() > ASSUMED_MAX {
            return Err(core::Error::limit_exceeded(format!(
                "at most {ASSUMED_MAX} identities can assume each other in a row"
            )));
        }
        Ok(self
            .auth
            .sessions
            .begin(SessionAuthentication::Identity(identity.into()), proof)?)
    }

    /// Fails unless the caller has these permissions.
    pub fn check_needs(&self, needs: Needs<'_>) -> Result<(), core::Error> {
        match needs {
            Needs::User(action, user) if self.session().is_some() => {
                let id = user.id::<User, _>(&self.host.internal_admin())?;
                self.check_on(&user_resource_name(id.unwrap_or(0)), user, action)
            }
            needs => needs.check(self.session(), ""),
        }
    }

    /// Checks an action on a user or role. The error repeats the caller's reference, so it does not reveal whether the
    /// target exists.
    pub fn check_on(
        &self,
        resource: &ResourceName<'_>,
        named: &Reference<'_>,
        action: ServerAction,
    ) -> Result<(), core::Error> {
        self.check(resource, action)
            .map_err(|error| match (error, named) {
                (core::Error::PermissionDenied(mut denied), NamedReference::Name(name)) => {
                    denied.resource = ResourceName::from(&resource.as_ref()[..2])
                        .and(&**name)
                        .to_owned();
                    denied.into()
                }
                (error, _) => error,
            })
    }

    /// The id of a user.
    pub fn user_id(&self, user: &Reference<'_>) -> Result<u64, core::Error> {
        let id = user.id::<User, _>(&self.host.internal_admin())?;
        id.ok_or(core::Error::UserNotFound)
    }

    /// The id of a group or role that exists.
    fn existing<C>(&self, named: &Reference<'_>) -> Result<u64, core::Error>
    where
        C: NamedCollection<PrimaryKey = u64> + SerializedCollection + 'static,
    {
        let found = C::load(named, &self.host.internal_admin())?;
        Ok(found.ok_or(core::Error::UserNotFound)?.header.id)
    }

    /// Modifies a user, and writes it only if it has changed.
    pub fn modify_user(
        &self,
        id: u64,
        change: impl Fn(&mut User) + Send + Sync,
    ) -> Result<(), core::Error> {
        let admin = self.host.internal_admin();
        let mut user = User::get(&id, &admin)?.ok_or(core::Error::UserNotFound)?;
        match user.modify(&admin, |user| change(&mut user.contents)) {
            Err(core::Error::DocumentNotFound(..)) => Err(core::Error::UserNotFound),
            result => result,
        }
    }

    pub fn check<'a>(
        &self,
        resource: impl AsRef<[core::permissions::Identifier<'a>]>,
        action: ServerAction,
    ) -> Result<(), core::Error> {
        self.check_permission(resource, &BonsaiAction::Server(action))
    }
}

/// Adds `id` to a list, or removes it.
fn set(ids: &mut Vec<u64>, id: u64, wanted: bool) {
    if !wanted {
        ids.retain(|present| *present != id);
    } else if !ids.contains(&id) {
        ids.push(id);
    }
}
