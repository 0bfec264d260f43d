//! The changes of users, as transactions on the admin database. The caller has authorized them.

use bonsaidb_core::admin::User;
#[cfg(feature = "async")]
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::schema::{NamedCollection, NamedReference, SerializedCollection};
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

/// Reads a user, group or role that must exist.
#[twin(optional)]
pub async fn load_async<C>(
    admin: &impl AsyncConnection,
    named: NamedReference<'static, u64>,
) -> Result<CollectionDocument<C>>
where
    C: NamedCollection<PrimaryKey = u64> + SerializedCollection + 'static,
{
    C::load_async(named, admin)
        .await?
        .ok_or(Error::UserNotFound)
}

/// Modifies a user, and writes it only if it has changed.
#[twin(optional)]
pub async fn modify_async(
    admin: &impl AsyncConnection,
    user: NamedReference<'static, u64>,
    change: impl Fn(&mut User) + Send + Sync,
) -> Result<()> {
    let mut user = load_async::<User>(admin, user).await?;
    let mut changed = user.contents.clone();
    change(&mut changed);
    super::staff::check_memberships(user.header.id, &changed)?;
    let modified = user.modify_async(admin, |user| change(&mut user.contents));
    match modified.await {
        Err(Error::DocumentNotFound(..)) => Err(Error::UserNotFound),
        result => result,
    }
}

/// Adds `id` to a user's groups or roles, or removes it.
pub fn set_member(ids: &mut Vec<u64>, id: u64, is_member: bool) {
    if !is_member {
        ids.retain(|present| *present != id);
    } else if !ids.contains(&id) {
        ids.push(id);
    }
}
