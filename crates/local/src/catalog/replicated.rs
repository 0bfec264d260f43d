//! The creation and deletion of databases in a cluster. One transaction on the replicated system database `_admin`
//! changes the list, and each node then creates or deletes its files. So no crash leaves a partial database.

use std::collections::HashSet;

use bonsaidb_core as core;
use bonsaidb_core::admin;
use bonsaidb_core::arc_bytes::serde::Bytes;
#[cfg(feature = "async")]
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::{Collection, SchemaName, SerializedCollection};
use bonsaidb_core::serialization;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use super::lifecycle::name_taken;
use crate::Result;
use crate::database_name::is_database_name;
use crate::host::Placement;
use crate::shards::{self, Part};

/// A catalog entry in a cluster: an [`admin::Database`] with its origin.
#[derive(Debug, Serialize, Deserialize)]
pub struct CatalogEntry {
    /// The name of the database.
    pub name: String,
    schema: SchemaName,
    /// See [`Placement::origins`]. Empty for a database that is older than its cluster.
    #[serde(default)]
    pub origin: Bytes,
}

#[twin(methods, optional)]
impl CatalogEntry {
    /// Returns the entries in this node's replica, in the order of their ids. No id is used twice.
    pub(crate) async fn all_async(admin: &impl AsyncConnection) -> Result<Vec<(u64, Self)>> {
        let documents = admin.collection::<admin::Database>().all().query().await?;
        let entries = documents.iter().map(|document| {
            let id = document.header.id.deserialize()?;
            Ok((id, serialization::from_slice(&document.contents)?))
        });
        let mut entries = entries.collect::<Result<Vec<(u64, CatalogEntry)>>>()?;
        // Outside of a cluster, programs can write any name into the collection.
        let mut names = HashSet::from([admin::ADMIN_DATABASE_NAME.to_owned()]);
        entries.retain(|(_, one)| {
            is_database_name(shards::name::base_name(&one.name))
                && names.insert(one.name.to_lowercase())
        });
        Ok(entries)
    }

    /// Returns the entries for a new database and its shards.
    pub(crate) fn parts(
        cluster: &dyn Placement,
        name: &str,
        schema: &SchemaName,
        shards: u16,
        is_filled: bool,
        is_encrypted: bool,
    ) -> Result<Vec<Self>> {
        let names = Part::all(shards)
            .map(|part| part.name(name))
            .collect::<Vec<_>>();
        let origins = cluster.origins(name, names.len(), is_filled, is_encrypted)?;
        Ok(names
            .into_iter()
            .zip(origins)
            .map(|(name, origin)| Self {
                name,
                schema: schema.clone(),
                origin: origin.into(),
            })
            .collect())
    }
}

/// Inserts the entries of a database. Returns false if it exists.
#[twin(optional)]
pub async fn insert_async(
    admin: &impl AsyncConnection,
    name: &str,
    parts: &[CatalogEntry],
) -> Result<bool> {
    let has_other_case = |entries: Vec<(u64, CatalogEntry)>| {
        let mut names = entries.into_iter().map(|(_, entry)| entry.name);
        names.any(|other| other != name && other.eq_ignore_ascii_case(name))
    };
    if has_other_case(CatalogEntry::all_async(admin).await?)
        || name.eq_ignore_ascii_case(admin::ADMIN_DATABASE_NAME)
    {
        return Err(name_taken(name));
    }
    let mut transaction = Transaction::new();
    for part in parts {
        transaction.push(Operation::insert(
            admin::Database::collection_name(),
            None,
            serialization::to_vec(part)?,
        ));
    }
    match transaction.apply_async(admin).await {
        Err(core::Error::UniqueKeyViolation { .. }) => return Ok(false),
        pushed => drop(pushed?),
    }
    if has_other_case(CatalogEntry::all_async(admin).await?) {
        // Another node has concurrently created the name in another case.
        remove_async(admin, name).await?;
        return Err(name_taken(name));
    }
    Ok(true)
}

/// Removes the entries of a database.
#[twin(optional)]
pub async fn remove_async(admin: &impl AsyncConnection, name: &str) -> Result<()> {
    let mut transaction = Transaction::new();
    for entry in admin::Database::all_async(admin).query().await? {
        if shards::name::base_name(&entry.contents.name) == name {
            entry.delete_in_transaction(&mut transaction)?;
        }
    }
    match transaction.apply_async(admin).await {
        Ok(deleted) if !deleted.is_empty() => Ok(()),
        Ok(_) | Err(core::Error::DocumentNotFound(..)) => {
            Err(core::Error::DatabaseNotFound(name.to_owned()).into())
        }
        Err(error) => Err(error.into()),
    }
}
