//! Users, and what they are members of.

use bonsaidb_core as core;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{HasSession, Identity, IdentityReference, SessionAuthentication};
use bonsaidb_core::permissions::ResourceName;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, ServerAction, role_resource_name, user_resource_name,
};
use bonsaidb_core::request::Needs;
use bonsaidb_core::schema::{NamedCollection, NamedReference, SerializedCollection};

use super::grants;
use super::sessions::SessionHandle;
use super::{Proof, delete_with_references};
use crate::{Error, Storage};

/// How long a chain of assumed identities may be. Each link is checked whenever accounts change.
const ASSUMED_MAX: usize = 16;

/// A user, group or role that was named.
type Reference<'a> = NamedReference<'a, u64>;

impl Storage {
    /// Deletes a user and its tokens.
    pub(super) fn delete_user_named(&self, user: &Reference<'_>) -> Result<(), core::Error> {
        let admin = self.internal_admin();
        let id = self.user_id(user)?;
        let user = User::get(&id, &admin)?.ok_or(core::Error::UserNotFound)?;
        delete_with_references(&user, &admin)
    }

    /// Makes a user a member of a group, or ends the membership.
    pub(super) fn set_membership(
        &self,
        user: &Reference<'_>,
        group: &Reference<'_>,
        is_member: bool,
    ) -> Result<(), core::Error> {
        let id = self.user_id(user)?;
        let group = self.existing::<PermissionGroup>(group)?;
        self.modify_user(id, |user| set(&mut user.groups, group, is_member))
    }

    /// Gives a role to a user, or takes it away.
    pub(super) fn set_role(
        &self,
        user: &Reference<'_>,
        role: &Reference<'_>,
        has_role: bool,
    ) -> Result<(), core::Error> {
        let id = self.user_id(user)?;
        let role = self.existing::<Role>(role)?;
        self.modify_user(id, |user| set(&mut user.roles, role, has_role))
    }

    /// Begins a session for a user or role. It depends on the token or password that this one does.
    pub(super) fn session_of(&self, identity: &IdentityReference<'_>) -> Result<Self, core::Error> {
        self.session_by(identity, self.proof())
    }

    /// Returns what the session of this handle was proven with.
    #[doc(hidden)] // for servers, whose sessions go on over other connections
    #[must_use]
    pub fn proof(&self) -> Proof {
        let session = self.session.as_deref();
        session.map(SessionHandle::proof).unwrap_or_default()
    }

    /// Returns whether the session of this handle has lost its user, token, password, or the right by which it was assumed.
    #[doc(hidden)] // likewise
    #[must_use]
    pub fn is_revoked(&self) -> bool {
        self.session
            .as_ref()
            .is_some_and(|session| session.acting().is_revoked())
    }

    /// Assumes an identity again that was proven before.
    ///
    /// # Errors
    ///
    /// Those of assuming it, and `InvalidCredentials` if the proof does not count any more.
    #[doc(hidden)] // likewise
    pub fn resume_session(
        &self,
        identity: &IdentityReference<'_>,
        proof: Proof,
    ) -> Result<Self, core::Error> {
        self.try_lease()?;
        if !proof.counts(&self.internal_admin())? {
            return Err(core::Error::InvalidCredentials);
        }
        self.session_by(identity, proof)
    }

    fn session_by(
        &self,
        identity: &IdentityReference<'_>,
        mut proof: Proof,
    ) -> Result<Self, core::Error> {
        let admin = self.internal_admin();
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
                .is_some_and(|session| session.acting().has_only_grants())
                || grants::may_assume(&self.shared, assumer, grants::id_of(&identity)?)?
            {
                proof.assumed_by.push(assumer);
            }
        }
        if proof.assumed_by.len() > ASSUMED_MAX {
            return Err(core::Error::limit_exceeded(format!(
                "at most {ASSUMED_MAX} identities can assume each other in a row"
            )));
        }
        Ok(self.begin_session(SessionAuthentication::Identity(identity.into()), proof)?)
    }

    pub(super) fn begin_session(
        &self,
        authentication: SessionAuthentication,
        proof: Proof,
    ) -> Result<Self, Error> {
        let sessions = &self.shared.sessions;
        let session = sessions.begin(&self.shared, authentication, proof)?;
        Ok(self.for_session(session))
    }

    /// Fails unless the handle may do what an operation needs.
    pub(crate) fn check_needs(&self, needs: Needs<'_>) -> Result<(), core::Error> {
        match needs {
            Needs::User(action, user) if self.session().is_some() => {
                let id = user.id::<User, _>(&self.internal_admin())?;
                self.check_on(&user_resource_name(id.unwrap_or(0)), user, action)
            }
            needs => needs.check(self.session(), ""),
        }
    }

    /// Checks an action on a user or role. A refusal names it as the caller did, so it does not tell whether it exists.
    pub(super) fn check_on(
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
    pub(super) fn user_id(&self, user: &Reference<'_>) -> Result<u64, core::Error> {
        let id = user.id::<User, _>(&self.internal_admin())?;
        id.ok_or(core::Error::UserNotFound)
    }

    /// The id of a group or role that exists.
    fn existing<C>(&self, named: &Reference<'_>) -> Result<u64, core::Error>
    where
        C: NamedCollection<PrimaryKey = u64> + SerializedCollection + 'static,
    {
        let found = C::load(named, &self.internal_admin())?;
        Ok(found.ok_or(core::Error::UserNotFound)?.header.id)
    }

    /// Changes a user; what stays as it was is not stored again.
    pub(super) fn modify_user(
        &self,
        id: u64,
        change: impl Fn(&mut User) + Send + Sync,
    ) -> Result<(), core::Error> {
        let admin = self.internal_admin();
        let mut user = User::get(&id, &admin)?.ok_or(core::Error::UserNotFound)?;
        match user.modify(&admin, |user| change(&mut user.contents)) {
            Err(core::Error::DocumentNotFound(..)) => Err(core::Error::UserNotFound),
            result => result,
        }
    }

    pub(super) fn check<'a>(
        &self,
        resource: impl AsRef<[core::permissions::Identifier<'a>]>,
        action: ServerAction,
    ) -> Result<(), core::Error> {
        self.check_permission(resource, &BonsaiAction::Server(action))
    }
}

/// Puts `id` into a list, or takes it out.
fn set(ids: &mut Vec<u64>, id: u64, wanted: bool) {
    if !wanted {
        ids.retain(|present| *present != id);
    } else if !ids.contains(&id) {
        ids.push(id);
    }
}
