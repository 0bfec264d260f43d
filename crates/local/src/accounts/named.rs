//! The operations that users, groups and roles share: they are found, stored and deleted by name.

use std::collections::HashMap;

use bonsaidb_core as core;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::schema::{NamedCollection, SerializedCollection};
use bonsaidb_macros::twin;

use crate::auth::references;
use crate::{Error, Result};

/// The longest name, in bytes.
const NAME_BYTES_MAX: usize = 255;
/// The most existing names in the error for an unknown one. A message shows twenty, and whether there are more.
const EXISTING_MAX: u32 = 21;

/// A named document of the admin database.
pub trait Named:
    NamedCollection + SerializedCollection<PrimaryKey = u64, Contents = Self> + Clone + 'static
{
    /// The word for it in messages.
    const KIND: &'static str;

    /// Returns the name.
    fn name(&self) -> &str;
}

macro_rules! named {
    ($($type:ident, $kind:literal, $name:ident;)*) => {$(
        impl Named for $type {
            const KIND: &'static str = $kind;

            fn name(&self) -> &str {
                &self.$name
            }
        }
    )*};
}

named! {
    User, "user", username;
    PermissionGroup, "group", name;
    Role, "role", name;
}

/// Loads a document by name.
#[twin]
pub async fn find_async<C: Named>(
    name: &str,
    admin: &impl AsyncConnection,
) -> Result<CollectionDocument<C>> {
    match C::load_async(name, admin).await? {
        Some(found) => Ok(found),
        None => Err(missing_async::<C>(name, admin).await),
    }
}

/// Resolves names to sorted, distinct ids.
#[twin]
pub async fn ids_async<C: Named>(
    names: &[String],
    admin: &impl AsyncConnection,
) -> Result<Vec<u64>> {
    let mut ids = Vec::new();
    for name in names {
        ids.push(find_async::<C>(name, admin).await?.header.id);
    }
    ids.sort_unstable();
    ids.dedup();
    Ok(ids)
}

/// Stores a new group or role.
#[twin]
pub async fn create_async<C: Named>(contents: C, admin: &impl AsyncConnection) -> Result<()> {
    let name = contents.name().to_owned();
    check(&name)?;
    let created = contents.push_into_async(admin).await;
    created
        .map(drop)
        .map_err(|failed| taken::<C>(failed.error, &name))
}

/// Stores a new group or role, or replaces the one of the same name.
#[twin]
pub async fn put_async<C: Named>(contents: C, admin: &impl AsyncConnection) -> Result<()> {
    check(contents.name())?;
    let Some(mut stored) = C::load_async(contents.name(), admin).await? else {
        return create_async(contents, admin).await;
    };
    stored.contents = contents;
    Ok(stored.update_async(admin).await?)
}

/// Deletes a group or a role, and the references to it.
#[twin]
pub async fn delete_async<C: Named>(name: &str, admin: &impl AsyncConnection) -> Result<()> {
    let found = find_async::<C>(name, admin).await?;
    Ok(references::delete_with_references_async(&found, admin).await?)
}

/// The names of existing documents, by id.
pub(super) struct Names(HashMap<u64, String>);

impl Names {
    pub fn get(&self, id: u64) -> Option<String> {
        self.0.get(&id).cloned()
    }

    pub fn list(&self, ids: &[u64]) -> Vec<String> {
        ids.iter().filter_map(|id| self.get(*id)).collect()
    }
}

/// Reads the names of documents, in one request.
#[twin]
pub(super) async fn names_async<C: Named>(
    mut ids: Vec<u64>,
    admin: &impl AsyncConnection,
) -> Result<Names> {
    ids.sort_unstable();
    ids.dedup();
    let found = C::get_multiple_async(&ids, admin).await?.into_iter();
    let names = found.map(|one| (one.header.id, one.contents.name().to_owned()));
    Ok(Names(names.collect()))
}

/// Returns the error for an unknown name.
#[twin]
pub(super) async fn missing_async<C: Named>(name: &str, admin: &impl AsyncConnection) -> Error {
    let existing = C::all_async(admin).limit(EXISTING_MAX).query().await;
    // The session may lack the permission to list them.
    let existing = existing.unwrap_or_default().into_iter();
    Error::NameNotFound {
        kind: C::KIND,
        name: name.to_owned(),
        existing: existing.map(|one| one.contents.name().to_owned()).collect(),
    }
}

/// Turns a unique-key violation into [`Error::NameTaken`].
pub(super) fn taken<C: Named>(error: core::Error, name: &str) -> Error {
    match error {
        core::Error::UniqueKeyViolation { .. } => Error::NameTaken {
            kind: C::KIND,
            name: name.to_owned(),
        },
        error => error.into(),
    }
}

/// Validates a new name.
pub(super) fn check(name: &str) -> Result<()> {
    if name.trim().is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
        return Err(Error::InvalidAccountName {
            bytes_max: NAME_BYTES_MAX,
        });
    }
    Ok(())
}
