//! The listing, creation, change and deletion of staff accounts.

use bonsaidb_core as core;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
#[cfg(feature = "password-hashing")]
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncStorageConnection, Connection, StorageConnection,
};
use bonsaidb_core::schema::NamedCollection;
use bonsaidb_macros::twin;

use super::named;
use crate::Result;
use crate::auth::staff::{self, END_USER_IDS};

/// A user, with the names of its groups and roles.
#[derive(Debug)]
pub struct Summary {
    /// The name.
    pub name: String,
    /// The names of its groups.
    pub groups: Vec<String>,
    /// The names of its roles.
    pub roles: Vec<String>,
    /// Whether it has a password.
    pub has_password: bool,
}

/// The settings of a user. Those that are `None` stay as they are.
#[derive(Debug, Default)]
pub struct Settings {
    /// The password.
    #[cfg(feature = "password-hashing")]
    pub password: Option<SensitiveString>,
    /// The names of all its groups.
    pub groups: Option<Vec<String>>,
    /// The names of all its roles.
    pub roles: Option<Vec<String>>,
}

/// A group or a role of a user, by name.
#[derive(Clone, Copy, Debug)]
pub enum Membership<'a> {
    /// A group.
    Group(&'a str),
    /// A role.
    Role(&'a str),
}

/// Lists the staff accounts.
#[twin]
pub async fn list_async(admin: &impl AsyncConnection) -> Result<Vec<Summary>> {
    let users = staff::staff_async(admin, u32::MAX).await?;
    let groups = users
        .iter()
        .flat_map(|user| user.contents.groups.clone())
        .collect();
    let roles = users
        .iter()
        .flat_map(|user| user.contents.roles.clone())
        .collect();
    let groups = named::names_async::<PermissionGroup>(groups, admin).await?;
    let roles = named::names_async::<Role>(roles, admin).await?;
    let summaries = users.into_iter().map(|user| Summary {
        groups: groups.list(&user.contents.groups),
        roles: roles.list(&user.contents.roles),
        has_password: user.contents.argon_hash.is_some(),
        name: user.contents.username,
    });
    Ok(summaries.collect())
}

/// Creates a user, and returns its id. If a setting fails, it deletes the user again, provided that the session may do so.
#[twin]
pub async fn create_async<SC: AsyncStorageConnection>(
    name: &str,
    settings: Settings,
    storage: &SC,
) -> Result<u64> {
    named::check(name)?;
    let update = resolve_async(settings, &storage.admin().await).await?;
    let id = storage.create_user(name).await;
    let id = id.map_err(|error| named::taken::<User>(error, name))?;
    if let Err(error) = apply_async(update, id, &User::default(), storage).await {
        let _ = storage.delete_user(id).await; // The first error is the cause.
        return Err(error);
    }
    Ok(id)
}

/// Changes the settings of a user, and renames it if there is a `new_name`.
#[twin]
pub async fn change_async<SC: AsyncStorageConnection>(
    name: &str,
    new_name: Option<String>,
    settings: Settings,
    storage: &SC,
) -> Result<()> {
    new_name.as_deref().map_or(Ok(()), named::check)?;
    let admin = storage.admin().await;
    // This must work without the permission to read users.
    #[cfg(feature = "password-hashing")]
    if let (None, None, None, Some(password)) = (
        &new_name,
        &settings.groups,
        &settings.roles,
        &settings.password,
    ) {
        let set = storage.set_user_password(name, password.clone()).await;
        return name_missing_user_async(set, name, &admin).await;
    }
    let update = resolve_async(settings, &admin).await?;
    let mut user = named::find_async::<User>(name, &admin).await?;
    if let Some(new_name) = new_name.filter(|new_name| *new_name != user.contents.username) {
        if END_USER_IDS.contains(&user.header.id) {
            return Err(core::Error::invalid_request("an end user cannot be renamed").into());
        }
        user.contents.username.clone_from(&new_name);
        let renamed = user.update_async(&admin).await;
        renamed.map_err(|error| named::taken::<User>(error, &new_name))?;
    }
    apply_async(update, user.header.id, &user.contents, storage).await
}

/// Adds or removes one membership. It needs no permission to read users.
#[twin]
pub async fn set_membership_async<SC: AsyncStorageConnection>(
    name: &str,
    membership: Membership<'_>,
    is_member: bool,
    storage: &SC,
) -> Result<()> {
    let set = match (membership, is_member) {
        (Membership::Group(group), true) => storage.add_permission_group_to_user(name, group).await,
        (Membership::Group(group), false) => {
            storage.remove_permission_group_from_user(name, group).await
        }
        (Membership::Role(role), true) => storage.add_role_to_user(name, role).await,
        (Membership::Role(role), false) => storage.remove_role_from_user(name, role).await,
    };
    if !matches!(set, Err(core::Error::UserNotFound)) {
        return Ok(set?);
    }
    // That error does not say which name is unknown.
    let admin = storage.admin().await;
    let exists = User::load_async(name, &admin)
        .await
        .map(|user| user.is_some());
    Err(match (exists, membership) {
        (Ok(true), Membership::Group(group)) => {
            named::missing_async::<PermissionGroup>(group, &admin).await
        }
        (Ok(true), Membership::Role(role)) => named::missing_async::<Role>(role, &admin).await,
        (Ok(false), _) => named::missing_async::<User>(name, &admin).await,
        (Err(_), _) => core::Error::UserNotFound.into(),
    })
}

/// Deletes a user.
#[twin]
pub async fn delete_async<SC: AsyncStorageConnection>(name: &str, storage: &SC) -> Result<()> {
    let deleted = storage.delete_user(name).await;
    name_missing_user_async(deleted, name, &storage.admin().await).await
}

#[twin]
async fn name_missing_user_async(
    result: core::Result<()>,
    name: &str,
    admin: &impl AsyncConnection,
) -> Result<()> {
    match result {
        Err(core::Error::UserNotFound) => Err(named::missing_async::<User>(name, admin).await),
        result => Ok(result?),
    }
}

/// [`Settings`] with the ids of groups and roles.
struct Update {
    #[cfg(feature = "password-hashing")]
    password: Option<SensitiveString>,
    groups: Option<Vec<u64>>,
    roles: Option<Vec<u64>>,
}

#[twin]
async fn resolve_async(settings: Settings, admin: &impl AsyncConnection) -> Result<Update> {
    let groups = match settings.groups {
        Some(names) => Some(named::ids_async::<PermissionGroup>(&names, admin).await?),
        None => None,
    };
    let roles = match settings.roles {
        Some(names) => Some(named::ids_async::<Role>(&names, admin).await?),
        None => None,
    };
    Ok(Update {
        #[cfg(feature = "password-hashing")]
        password: settings.password,
        groups,
        roles,
    })
}

#[twin]
async fn apply_async<SC: AsyncStorageConnection>(
    update: Update,
    id: u64,
    user: &User,
    storage: &SC,
) -> Result<()> {
    #[cfg(feature = "password-hashing")]
    if let Some(password) = update.password {
        storage.set_user_password(id, password).await?;
    }
    if let Some(groups) = update.groups {
        for group in difference(&groups, &user.groups) {
            storage.add_permission_group_to_user(id, group).await?;
        }
        for group in difference(&user.groups, &groups) {
            storage.remove_permission_group_from_user(id, group).await?;
        }
    }
    if let Some(roles) = update.roles {
        for role in difference(&roles, &user.roles) {
            storage.add_role_to_user(id, role).await?;
        }
        for role in difference(&user.roles, &roles) {
            storage.remove_role_from_user(id, role).await?;
        }
    }
    Ok(())
}

/// Returns the `ids` that are not in `others`.
fn difference(ids: &[u64], others: &[u64]) -> Vec<u64> {
    let ids = ids.iter().filter(|id| !others.contains(id));
    ids.copied().collect()
}
