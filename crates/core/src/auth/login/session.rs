//! Sessions: the identity and the permissions of a connection.

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use crate::auth::login::Identity;
#[cfg(feature = "token-authentication")]
use crate::auth::login::TokenChallengeAlgorithm;
use crate::auth::statements::{Action, Identifier, PermissionDenied, Permissions, ResourceName};
#[cfg(feature = "token-authentication")]
use crate::value::key::time::TimestampAsNanoseconds;
use crate::value::names::ADMIN_DATABASE_NAME;
use crate::{Error, Result};

/// The id of a session, unique within a running storage.
#[derive(Default, Clone, Copy, Eq, PartialEq, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SessionId(pub u64);

/// The identity and the permissions of a connection. Sessions are equal if their identities are.
#[derive(Default, Clone, Debug, Serialize, Deserialize)]
#[must_use]
pub struct Session {
    /// The id, if the storage keeps this session.
    pub id: Option<SessionId>,
    /// The authenticated identity.
    pub authentication: SessionAuthentication,
    /// The effective permissions.
    pub permissions: Permissions,
}

/// The authentication state of a session.
#[derive(Default, Hash, Eq, PartialEq, Clone, Debug, Serialize, Deserialize)]
pub enum SessionAuthentication {
    /// Anonymous.
    #[default]
    None,
    /// A user or a role.
    Identity(Arc<Identity>),
    /// A token login that awaits the response to its challenge.
    #[cfg(feature = "token-authentication")]
    TokenChallenge {
        /// The id of the token.
        id: u64,
        /// The algorithm of the response.
        algorithm: TokenChallengeAlgorithm,
        /// The random challenge.
        nonce: [u8; 32],
        /// The time of the challenge.
        server_timestamp: TimestampAsNanoseconds,
    },
}

impl Session {
    /// Returns true if `action` on the resource is allowed. The contents of `_admin` and `_hosted`, which hold credentials, need a
    /// statement that names their database or allows all actions.
    pub fn allowed_to<'a, R: AsRef<[Identifier<'a>]>, P: Action>(
        &self,
        resource_name: R,
        action: &P,
    ) -> bool {
        let resource = resource_name.as_ref();
        if accesses_credentials(resource, action) {
            return self.permissions.allowed_by_name(resource, action, 1);
        }
        self.permissions.allowed_to(resource, action)
    }

    /// Fails unless `action` on the resource is allowed.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    pub fn check_permission<'a, R: AsRef<[Identifier<'a>]>, P: Action>(
        &self,
        resource_name: R,
        action: &P,
    ) -> Result<()> {
        if self.allowed_to(&resource_name, action) {
            return Ok(());
        }
        Err(Error::from(PermissionDenied {
            resource: ResourceName::from(resource_name.as_ref()).to_owned(),
            action: action.name(),
        }))
    }

    /// Fails unless one of `actions` is allowed on the resource or on something below it. The error names the first one.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    pub fn check_any_within<P: Action>(
        &self,
        resource: &ResourceName<'_>,
        actions: impl IntoIterator<Item = P>,
    ) -> Result<()> {
        let mut first = None;
        for action in actions {
            if self.permissions.allowed_within(resource, &action) {
                return Ok(());
            }
            first.get_or_insert(action);
        }
        Err(Error::from(PermissionDenied {
            resource: resource.to_owned(),
            action: first.map(|action| action.name()).unwrap_or_default(),
        }))
    }

    /// Returns the authenticated identity.
    pub fn identity(&self) -> Option<&Identity> {
        if let SessionAuthentication::Identity(identity) = &self.authentication {
            return Some(identity);
        }
        None
    }
}

/// Returns whether this reads or changes the contents of a database that holds credentials.
fn accesses_credentials(resource: &[Identifier<'_>], action: &impl Action) -> bool {
    let [root, database, ..] = resource else {
        return false;
    };
    [ADMIN_DATABASE_NAME, "_hosted"]
        .into_iter()
        .any(|name| *database == Identifier::from(name))
        && *root == Identifier::from("bonsaidb")
        && {
            let name = action.name();
            let segments = name.0.iter().map(|segment| &**segment).collect_vec();
            matches!(segments[..], ["Database", kind, ..] if kind != "Compact")
        }
}

crate::support::by_key::eq_by!([] Session, |this| &this.authentication);

/// A handle that acts for a session.
pub trait HasSession {
    /// Returns the session; without one everything is allowed.
    fn session(&self) -> Option<&Session>;

    /// Returns true if `action` on the resource is allowed.
    fn allowed_to<'a, R: AsRef<[Identifier<'a>]>, P: Action>(
        &self,
        resource_name: R,
        action: &P,
    ) -> bool {
        self.session()
            .is_none_or(|session| session.allowed_to(resource_name, action))
    }

    /// Fails unless `action` on the resource is allowed.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    fn check_permission<'a, R: AsRef<[Identifier<'a>]>, P: Action>(
        &self,
        resource_name: R,
        action: &P,
    ) -> Result<()> {
        self.session().map_or(Ok(()), |session| {
            session.check_permission(resource_name, action)
        })
    }
}
