//! [`Credentials`]: what a server needs to keep sessions, and to resume them on other connections.

use bonsaidb_core::connection::IdentityReference;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::{Error, Result};

use crate::AsyncStorage;
use crate::auth::Proof;
use crate::host::Host;
use crate::sync::lock;

/// The credentials of a handle's session.
#[derive(Clone, Copy, Debug)]
pub struct Credentials<'a>(pub &'a AsyncStorage);

impl<'a> Credentials<'a> {
    /// Returns the credentials that the session depends on.
    pub fn proof(self) -> Proof {
        self.0.as_blocking().proof()
    }

    /// Returns whether the session has lost its user, token, password, or the right by which it was assumed.
    pub fn is_revoked(self) -> bool {
        let session = self.0.as_blocking().session.as_ref();
        session.is_some_and(|session| session.principal().is_revoked())
    }

    /// Like [`is_revoked`](Self::is_revoked), and also true after the session's own change of its password.
    pub fn are_stale(self) -> bool {
        let storage = self.0.as_blocking();
        let session = storage.session.as_ref();
        session.is_some_and(|session| session.has_stale_credentials(&**storage.state))
    }

    /// Returns the permissions of every authenticated session.
    pub fn authenticated_permissions(self) -> &'a Permissions {
        &self.0.as_blocking().state.auth.sessions.baseline
    }

    /// Returns a handle without the session.
    pub fn unrestricted(self) -> AsyncStorage {
        self.0.as_blocking().unrestricted().into_async()
    }

    /// Counts a token that a server has refused by itself.
    pub fn count_refused_login(self) {
        lock(&self.0.as_blocking().state.auth.logins).refused += 1;
    }

    /// Waits until this node has the current users and tokens of its cluster, if there is one.
    pub async fn await_accounts(self) -> Result<()> {
        self.0.as_blocking().await_lease_async(None).await
    }

    /// Resumes a session from its proof. Fails with `InvalidCredentials` if that is revoked.
    pub async fn resume_session(
        self,
        identity: IdentityReference<'static>,
        proof: Proof,
    ) -> Result<AsyncStorage> {
        self.0.as_blocking().try_lease_async().await?;
        let session = self.0.block(move |storage| {
            if !proof.is_valid(&storage.internal_admin())? {
                return Err(Error::InvalidCredentials);
            }
            storage.accounts().assume(&identity, proof)
        });
        Ok(self.0.for_session(session.await?))
    }
}
