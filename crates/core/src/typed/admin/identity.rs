//! Resolution of a user or role reference to its id, in the admin database.

use bonsaidb_macros::twin;

use crate::Result;
use crate::auth::login::{IdentityId, IdentityReference};
use crate::typed::admin::{Role, User};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;

#[twin(methods, optional)]
impl IdentityReference<'_> {
    /// Returns the id of the identity, or `None` if a name is unknown.
    ///
    /// # Errors
    ///
    /// The errors of a query of the administration database.
    pub async fn resolve_async<C: AsyncConnection>(&self, admin: &C) -> Result<Option<IdentityId>> {
        match self {
            Self::User(user) => Ok(user.id_async::<User, C>(admin).await?.map(IdentityId::User)),
            Self::Role(role) => Ok(role.id_async::<Role, C>(admin).await?.map(IdentityId::Role)),
        }
    }
}
