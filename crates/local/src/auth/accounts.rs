//! The permission checks of operations on accounts, and the impersonation (*assuming*) of a user or role.

use bonsaidb_core as core;
use bonsaidb_core::Result;
use bonsaidb_core::admin::{Role, User};
use bonsaidb_core::connection::{
    HasSession, Identity, IdentityReference, Session, SessionAuthentication,
};
use bonsaidb_core::internal::request::Needs;
use bonsaidb_core::permissions::ResourceName;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, ServerAction, role_resource_name, user_resource_name,
};
use bonsaidb_core::schema::{NamedCollection, NamedReference};

use super::grants;
use super::sessions::SessionHandle;
use super::staff::{END_USER_IDS, end_users_resource_name};
use super::{Auth, Proof};
use crate::host::Host;

/// The longest chain of assumed identities. Each link is rechecked whenever accounts change.
const ASSUME_DEPTH_MAX: usize = 16;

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
    /// Starts a session for a user or role, which lasts as long as `proof` is valid.
    pub fn assume(
        &self,
        identity: &IdentityReference<'_>,
        mut proof: Proof,
    ) -> Result<SessionHandle> {
        let admin = self.host.internal_admin();
        let identity = match identity {
            IdentityReference::User(named) => {
                let user = User::load(named, &admin)?;
                let id = user.as_ref().map_or(0, |user| user.header.id);
                self.check_on_user(id, named, ServerAction::AssumeIdentity)?;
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
            // Record the assumer only if stored grants allow this. A permission that the program gave the handle is
            // irrevocable.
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
        if proof.assumed_by.len() > ASSUME_DEPTH_MAX {
            return Err(core::Error::limit_exceeded(format!(
                "at most {ASSUME_DEPTH_MAX} identities can assume each other in a row"
            )));
        }
        Ok(self
            .auth
            .sessions
            .begin(SessionAuthentication::Identity(identity.into()), proof)?)
    }

    /// Fails unless the caller has these permissions.
    pub fn check_needs(&self, needs: Needs<'_>) -> Result<()> {
        match needs {
            Needs::User(action, user) if self.session().is_some() => {
                let id = user.id::<User, _>(&self.host.internal_admin())?;
                self.check_on_user(id.unwrap_or(0), user, action)
            }
            needs => needs.check(self.session(), ""),
        }
    }

    /// Checks an action on a user. For an end user, the permission on all end users suffices.
    fn check_on_user(&self, id: u64, named: &Reference<'_>, action: ServerAction) -> Result<()> {
        if END_USER_IDS.contains(&id) && self.check(end_users_resource_name(), action).is_ok() {
            return Ok(());
        }
        self.check_on(&user_resource_name(id), named, action)
    }

    /// Checks an action on a user or role. The error repeats the caller's reference, so it does not reveal whether the
    /// target exists.
    pub fn check_on(
        &self,
        resource: &ResourceName<'_>,
        named: &Reference<'_>,
        action: ServerAction,
    ) -> Result<()> {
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

    pub fn check<'a>(
        &self,
        resource: impl AsRef<[core::permissions::Identifier<'a>]>,
        action: ServerAction,
    ) -> Result<()> {
        self.check_permission(resource, &BonsaiAction::Server(action))
    }
}
