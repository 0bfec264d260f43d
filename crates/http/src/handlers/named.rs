//! Helpers that the HTTP routes for users, groups and roles share: they look up and store those records by name.

use std::collections::HashMap;

use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::schema::{NamedCollection, SerializedCollection};
use bonsaidb_local::{AsyncDatabase, delete_with_references_async};

use super::{Problem, Response, Result};
use crate::lookup::{ALTERNATIVES_MAX, not_found};

/// A named document of the admin database.
pub trait Named:
    NamedCollection + SerializedCollection<PrimaryKey = u64, Contents = Self> + Clone + 'static
{
    const KIND: &'static str;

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
pub async fn find<C: Named>(admin: &AsyncDatabase, name: &str) -> Result<CollectionDocument<C>> {
    match C::load_async(name, admin).await? {
        Some(found) => Ok(found),
        None => Err(missing::<C>(admin, name).await),
    }
}

/// Returns a 404 that lists the existing names.
pub async fn missing<C: Named>(admin: &AsyncDatabase, name: &str) -> Problem {
    let others = C::all_async(admin)
        .limit(ALTERNATIVES_MAX + 1)
        .query()
        .await;
    // The session may lack the permission to list them.
    let others = others.unwrap_or_default().into_iter();
    not_found(
        C::KIND,
        name,
        others.map(|one| one.contents.name().to_owned()),
    )
}

/// Resolves names to sorted, distinct ids.
pub async fn ids<C: Named>(admin: &AsyncDatabase, names: &[String]) -> Result<Vec<u64>> {
    let mut ids = Vec::new();
    for name in names {
        ids.push(find::<C>(admin, name).await?.header.id);
    }
    ids.sort_unstable();
    ids.dedup();
    Ok(ids)
}

/// The names of existing documents, by id.
pub struct Names(HashMap<u64, String>);

impl Names {
    pub async fn of<C: Named>(admin: &AsyncDatabase, mut ids: Vec<u64>) -> Result<Self> {
        ids.sort_unstable();
        ids.dedup();
        let found = C::get_multiple_async(&ids, admin).await?.into_iter();
        let names = found.map(|one| (one.header.id, one.contents.name().to_owned()));
        Ok(Self(names.collect()))
    }

    pub fn get(&self, id: u64) -> Option<&str> {
        self.0.get(&id).map(String::as_str)
    }

    pub fn list(&self, ids: &[u64]) -> Vec<&str> {
        ids.iter().filter_map(|id| self.get(*id)).collect()
    }
}

/// Inserts `contents`, or replaces the document with the same name.
pub async fn put<C: Named>(admin: &AsyncDatabase, contents: C) -> Result<Response> {
    if let Some(mut stored) = C::load_async(contents.name(), admin).await? {
        stored.contents = contents;
        stored.update_async(admin).await?;
    } else {
        let stored = contents.push_into_async(admin).await;
        stored.map_err(|error| error.error)?;
    }
    Ok(Response::no_content())
}

/// Deletes a document by name, and the references to it.
pub async fn delete<C: Named>(admin: &AsyncDatabase, name: &str) -> Result<Response> {
    delete_with_references_async(&find::<C>(admin, name).await?, admin).await?;
    Ok(Response::no_content())
}

/// The maximum length of a name, in bytes.
const NAME_MAX: usize = 255;

/// Validates a new name.
pub fn check(name: &str) -> Result<()> {
    if !name.trim().is_empty() && name.len() <= NAME_MAX && !name.contains(char::is_control) {
        return Ok(());
    }
    let detail = format!("a name must have 1 to {NAME_MAX} bytes, and no control characters");
    Err(Problem::new(422, "invalid-name", detail))
}
