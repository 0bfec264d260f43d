//! The session of a storage handle: its credentials, client address and permission limits. Also the creation of the
//! first administrator.

use std::sync::Arc;

use bonsaidb_core::circulate::Relay;
use bonsaidb_core::connection::{Session, SessionAuthentication};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::permissions::Permissions;

use crate::Storage;
use crate::auth::{Accounts, Principal, Proof, SessionHandle};
#[cfg(feature = "password-hashing")]
use crate::{Error, auth::login, host::Host};

impl Storage {
    pub(crate) fn accounts(&self) -> Accounts<'_, Self> {
        Accounts {
            auth: &self.state.auth,
            host: self,
            session: self.session.as_deref(),
            #[cfg(feature = "password-hashing")]
            client_address: self.client_address,
        }
    }

    /// Returns the credentials that this handle's session depends on.
    pub(crate) fn proof(&self) -> Proof {
        let session = self.session.as_deref();
        session.map(SessionHandle::proof).unwrap_or_default()
    }

    /// Creates the first user, with all permissions, and returns its id; or `None` if there are users already. End users do not count.
    ///
    /// It is a member of the group `administrators`, which is created with it. A handle that acts for a session
    /// cannot do this.
    ///
    /// ```
    /// # fn main() -> Result<(), bonsaidb_local::Error> {
    /// # let folder = tempfile::tempdir()?;
    /// use bonsaidb_core::connection::StorageConnection;
    /// use bonsaidb_local::Storage;
    /// use bonsaidb_local::config::{Builder, StorageConfiguration};
    ///
    /// let storage = Storage::open(StorageConfiguration::new(folder.path()))?;
    /// if storage.create_first_administrator("admin", "a long secret".into())?.is_some() {
    ///     println!("log in as `admin`, and change the password");
    /// }
    /// let admin = storage.authenticate_with_password("admin", "a long secret".into())?;
    /// admin.create_user("ana")?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) for a handle that acts for a session.
    #[cfg(feature = "password-hashing")]
    pub fn create_first_administrator(
        &self,
        username: &str,
        password: bonsaidb_core::connection::SensitiveString,
    ) -> Result<Option<u64>, Error> {
        let (accounts, admin) = (self.accounts(), self.internal_admin());
        login::password::create_first_administrator(&accounts, &admin, username, password)
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts
    /// for a session.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        if self.session.is_some() {
            return None;
        }
        Some(self.for_session(SessionHandle::fixed(Session {
            id: None,
            authentication: SessionAuthentication::None,
            permissions: effective_permissions,
        })))
    }

    /// Returns a handle for one request, to which the access rules of `actor` apply.
    #[cfg(feature = "access")]
    pub(crate) fn for_actor(&self, actor: bonsaidb_engine::rules::Actor) -> Self {
        Self {
            actor: Some(Opaque::new(Arc::new(actor))),
            ..self.clone()
        }
    }

    /// Fails if any schema has access rules, and the session may not bypass them in `database`. It guards maintenance that works below the rules.
    #[cfg_attr(
        not(feature = "access"),
        allow(unused_variables, clippy::unused_self, clippy::unnecessary_wraps)
    )]
    pub(crate) fn check_operator(&self, database: &str) -> bonsaidb_core::Result<()> {
        #[cfg(feature = "access")]
        if self.schemas().iter().any(|schema| schema.is_governed()) {
            use bonsaidb_core::{
                access::AccessAction, connection::HasSession,
                permissions::bonsai::database_resource_name,
            };
            self.check_permission(
                database_resource_name(crate::shards::name::base_name(database)),
                &AccessAction::Bypass,
            )?;
        }
        Ok(())
    }

    pub(crate) fn for_session(&self, session: SessionHandle) -> Self {
        Self {
            session: Some(Opaque::new(session)),
            // The program's own actor is an operator.
            #[cfg(feature = "access")]
            actor: self.session.as_ref().and_then(|_| self.actor.clone()),
            ..self.clone()
        }
    }

    /// Binds a new subscriber to this handle's session, and returns that session.
    pub(crate) fn bind_subscriber(
        &self,
        database: &str,
        relay: &Relay,
        subscriber: u64,
    ) -> Option<Arc<Principal>> {
        let session = self.session.as_ref()?;
        session.add_subscriber(&self.state.auth.sessions, database, relay, subscriber);
        Some(Arc::clone(session.principal()))
    }
}
