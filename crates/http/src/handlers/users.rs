//! Routes for users and their group and role memberships.

use bonsaidb_core::Error;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{AsyncStorageConnection, SensitiveString};
use bonsaidb_local::{AsyncDatabase, AsyncStorage, END_USER_IDS, Storage, staff_async};
use serde::Deserialize;
use serde_json::json;

use super::named::{self, Names};
use super::{Problem, Query, RequestContext, Response, Result, non_null};

/// Lists the staff accounts.
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let admin = context.storage.admin().await;
    let users = staff_async(&admin, u32::MAX).await?;
    let ids = |of: fn(&User) -> &Vec<u64>| {
        let lists = users.iter().map(|user| of(&user.contents));
        lists.flatten().copied().collect::<Vec<_>>()
    };
    let (groups, roles) = (ids(|user| &user.groups), ids(|user| &user.roles));
    let groups = Names::of::<PermissionGroup>(&admin, groups).await?;
    let roles = Names::of::<Role>(&admin, roles).await?;
    let users = users.iter().map(|user| {
        let user = &user.contents;
        json!({
            "name": user.username,
            "groups": groups.list(&user.groups),
            "roles": roles.list(&user.roles),
            "password": user.argon_hash.is_some(),
        })
    });
    Ok(Response::json(200, &users.collect::<Vec<_>>())?)
}

/// The user fields of a request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UserJson {
    #[serde(default, deserialize_with = "non_null")]
    name: Option<String>,
    #[serde(default, deserialize_with = "non_null")]
    password: Option<SensitiveString>,
    #[serde(default, deserialize_with = "non_null")]
    groups: Option<Vec<String>>,
    #[serde(default, deserialize_with = "non_null")]
    roles: Option<Vec<String>>,
}

impl UserJson {
    fn check(&self) -> Result<()> {
        if let Some(password) = &self.password {
            if password.is_empty() {
                return Err(Error::invalid_json("`password` is empty").into());
            }
            check_length(password)?;
        }
        self.name.as_deref().map_or(Ok(()), named::check)
    }
}

/// Rejects an overlong new password with 422.
pub fn check_length(password: &SensitiveString) -> Result<()> {
    let max = Storage::PASSWORD_BYTES_MAX;
    if password.len() > max {
        return Err(Error::invalid_json(format!("a password may have at most {max} bytes")).into());
    }
    Ok(())
}

/// Creates a user.
pub async fn create(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let mut fields = context.body::<UserJson>()?;
    fields.check()?;
    let name = fields.name.take();
    let name = name.ok_or_else(|| Error::invalid_json("`name` is missing"))?;
    let storage = context.storage;
    let changes = UserUpdate::find(&storage.admin().await, fields).await?;
    let id = storage.create_user(&name).await;
    let id = id.map_err(|error| explain_duplicate(error, &name))?;
    if let Err(problem) = changes.apply(storage, id, &User::default()).await {
        // Roll back, so that no partly configured user remains.
        let _ = storage.delete_user(id).await;
        return Err(problem);
    }
    Ok(Response::json(201, &json!({ "name": name }))?)
}

/// Updates the fields that the body has.
pub async fn change(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let mut fields = context.body::<UserJson>()?;
    fields.check()?;
    let (storage, admin) = (context.storage, context.storage.admin().await);
    if let UserJson {
        name: None,
        groups: None,
        roles: None,
        password: Some(password),
    } = fields
    {
        // This must work without the permission to read users.
        let set = storage.set_user_password(context.param(0), password).await;
        return match set {
            Err(Error::UserNotFound) => Err(named::missing::<User>(&admin, context.param(0)).await),
            set => Ok(set.map(|()| Response::no_content())?),
        };
    }
    let new_name = fields.name.take();
    let changes = UserUpdate::find(&admin, fields).await?;
    let mut user = named::find::<User>(&admin, context.param(0)).await?;
    if let Some(name) = new_name.filter(|name| *name != user.contents.username) {
        if END_USER_IDS.contains(&user.header.id) {
            return Err(Problem::invalid("an end user cannot be renamed"));
        }
        user.contents.username.clone_from(&name);
        let renamed = user.update_async(&admin).await;
        renamed.map_err(|error| explain_duplicate(error, &name))?;
    }
    changes
        .apply(storage, user.header.id, &user.contents)
        .await?;
    Ok(Response::no_content())
}

/// Deletes a user.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    match context.storage.delete_user(context.param(0)).await {
        Err(Error::UserNotFound) => {
            let admin = context.storage.admin().await;
            Err(named::missing::<User>(&admin, context.param(0)).await)
        }
        deleted => Ok(deleted.map(|()| Response::no_content())?),
    }
}

fn explain_duplicate(error: Error, name: &str) -> Problem {
    let is_taken = matches!(error, Error::UniqueKeyViolation { .. });
    let mut problem = Problem::from(error);
    if is_taken {
        problem.detail = format!("there is a user `{name}` already");
    }
    problem
}

/// An update of a user, with group and role names resolved to ids.
struct UserUpdate {
    password: Option<SensitiveString>,
    groups: Option<Vec<u64>>,
    roles: Option<Vec<u64>>,
}

impl UserUpdate {
    async fn find(admin: &AsyncDatabase, fields: UserJson) -> Result<Self> {
        let groups = match &fields.groups {
            Some(names) => Some(named::ids::<PermissionGroup>(admin, names).await?),
            None => None,
        };
        let roles = match &fields.roles {
            Some(names) => Some(named::ids::<Role>(admin, names).await?),
            None => None,
        };
        Ok(Self {
            password: fields.password,
            groups,
            roles,
        })
    }

    async fn apply(self, storage: &AsyncStorage, id: u64, user: &User) -> Result<()> {
        if let Some(password) = self.password {
            storage.set_user_password(id, password).await?;
        }
        if let Some(groups) = &self.groups {
            for group in difference(groups, &user.groups) {
                storage.add_permission_group_to_user(id, group).await?;
            }
            for group in difference(&user.groups, groups) {
                storage.remove_permission_group_from_user(id, group).await?;
            }
        }
        if let Some(roles) = &self.roles {
            for role in difference(roles, &user.roles) {
                storage.add_role_to_user(id, role).await?;
            }
            for role in difference(&user.roles, roles) {
                storage.remove_role_from_user(id, role).await?;
            }
        }
        Ok(())
    }
}

/// Returns the `ids` that are not in `others`.
fn difference(ids: &[u64], others: &[u64]) -> Vec<u64> {
    let ids = ids.iter().filter(|id| !others.contains(id));
    ids.copied().collect()
}
