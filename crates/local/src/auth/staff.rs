//! The division of users into end users, who sign up themselves, and staff. The id tells them apart.

use std::ops::Range;

use bonsaidb_core::admin::User;
#[cfg(feature = "async")]
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::permissions::bonsai::bonsaidb_resource_name;
use bonsaidb_core::permissions::{ActionName, ResourceName};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

/// The ids of end users, which JavaScript numbers hold exactly. A sign-up raises the id counter beyond them.
pub const END_USER_IDS: Range<u64> = 7_000_000_000_000_000..8_000_000_000_000_000;

/// Returns the resource that stands for all end users. No database can have its name.
pub fn end_users_resource_name() -> ResourceName<'static> {
    bonsaidb_resource_name().and("end_users")
}

/// Returns the action of listing and searching end users. It is not below `Database`, which readers often have on `*`.
pub fn list_end_users_action() -> ActionName {
    ActionName(vec!["EndUsers".into(), "List".into()])
}

/// Returns the first `limit` users that are not end users, without reading any end user.
///
/// # Errors
///
/// Those of listing users.
#[twin(optional)]
pub async fn staff_async(
    admin: &impl AsyncConnection,
    limit: u32,
) -> Result<Vec<CollectionDocument<User>>> {
    let before = User::list_async(..END_USER_IDS.start, admin);
    let after = User::list_async(END_USER_IDS.end.., admin);
    let mut users = before.limit(limit).query().await?;
    users.extend(after.limit(limit).query().await?);
    users.truncate(limit as usize);
    Ok(users)
}

/// Fails if an end user has a group or a role, which would make a staff account that no list shows.
pub(super) fn check_memberships(id: u64, user: &User) -> Result<()> {
    if END_USER_IDS.contains(&id) && !(user.groups.is_empty() && user.roles.is_empty()) {
        return Err(Error::invalid_request(format!(
            "`{}` is an end user, and cannot have groups or roles: create a staff account",
            user.username
        )));
    }
    Ok(())
}
