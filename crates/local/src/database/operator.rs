//! The decision whether a request bypasses the access rules, which is made once, before its authorization.
//!
//! A session's permissions may change during a request, and a user under the rules has broader ones than an operator may have.
//! So no request may combine those with the bypass:
//! 1. A request that has begun under the rules stays under them.
//! 2. One that has begun as an operator's passes a permission check only if the same state of the session has the bypass.

#[cfg(feature = "access")]
use {
    crate::DatabaseNonBlocking,
    bonsaidb_core::access::{AccessAction, is_operator},
    bonsaidb_core::connection::{HasSession, Session},
    bonsaidb_core::permissions::bonsai::database_resource_name,
    bonsaidb_engine::rules::Actor,
};

use crate::Database;

#[cfg(feature = "access")]
impl Database {
    /// Returns a handle whose writes run validators, as those of an operator without a user do. Rules and permissions still do not
    /// apply to it. A handle with a session is returned unchanged.
    ///
    /// For a guest of a shared folder, the handle gets a session that has all permissions, and with it the scan budget of sessions.
    #[must_use]
    pub fn with_validators(&self) -> Self {
        if self.session().is_some() || self.storage.actor.is_some() {
            return self.clone();
        }
        // A guest's call carries a session, but no actor.
        #[cfg(feature = "shared")]
        if matches!(self.state, super::Target::Remote(_)) {
            let operator = crate::auth::SessionHandle::fixed(Session {
                permissions: bonsaidb_core::permissions::Permissions::allow_all(),
                ..Session::default()
            });
            return Self {
                storage: self.storage.for_session(operator),
                ..self.clone()
            };
        }
        let operator = Actor::of(&Session::default(), &self.state.name).into_operator();
        Self {
            storage: self.storage.for_actor(operator),
            ..self.clone()
        }
    }

    /// Returns the handle for one request, if that bypasses the rules.
    #[inline]
    pub(crate) fn as_operator(&self) -> Option<Self> {
        let is_undecided = self.schematic().is_governed() && self.storage.actor.is_none();
        let session = is_undecided.then(|| self.session())??;
        is_operator(session, self.name()).then(|| Self {
            state: self.state.clone(),
            storage: self
                .storage
                .for_actor(Actor::of(session, self.name()).into_operator()),
            routing: self.routing.clone(),
            caller: self.caller.clone(),
        })
    }

    /// Fails if this request bypasses the rules, and `session` may no longer do so.
    #[inline]
    pub(super) fn check_bypass(&self, session: Option<&Session>) -> bonsaidb_core::Result<()> {
        match (session, &self.storage.actor) {
            (Some(session), Some(actor)) if actor.is_operator => {
                let database = crate::shards::name::base_name(self.name());
                session.check_permission(database_resource_name(database), &AccessAction::Bypass)
            }
            _ => Ok(()),
        }
    }
}

#[cfg(not(feature = "access"))]
impl Database {
    #[allow(clippy::unused_self)]
    pub(crate) const fn as_operator(&self) -> Option<Self> {
        None
    }
}
