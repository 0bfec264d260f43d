//! The creation and deletion of databases in a cluster. One transaction on the replicated system database `_admin`
//! changes the list, and each node then creates or deletes its files. So no crash leaves a partial database.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::admin::{self, database::ByName};
use bonsaidb_core::arc_bytes::serde::Bytes;
#[cfg(feature = "async")]
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::connection::{AccessPolicy, Connection, SerializedQueryKey, Sort};
use bonsaidb_core::schema::view::map;
use bonsaidb_core::schema::{Collection, SchemaName, View};
use bonsaidb_core::serialization;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use super::lifecycle::name_taken;
use crate::Result;
use crate::database_name::is_database_name;
use crate::host::{Placement, Policy};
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
    /// Whether a restore has created the database.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_restored: bool,
}

impl CatalogEntry {
    /// Returns the entries in this node's replica, in the order of their ids. No id is used twice.
    pub(crate) fn all(admin: &impl Connection) -> Result<Vec<(u64, Self)>> {
        let documents = admin.collection::<admin::Database>().all().query()?;
        let entries = documents.iter().map(|document| {
            let id = document.header.id.deserialize()?;
            Ok::<_, core::Error>((id, serialization::from_slice::<Self>(&document.contents)?))
        });
        let mut entries = entries.try_collect_vec()?;
        entries.retain(|(_, entry)| entry.is_valid());
        Ok(entries)
    }

    /// Whether a database can have this name. Outside of a cluster, programs can write any name into the collection.
    pub(crate) fn is_valid(&self) -> bool {
        is_database_name(shards::name::base_name(&self.name))
            && !self.name.eq_ignore_ascii_case(admin::ADMIN_DATABASE_NAME)
    }

    /// Returns the entries for a new database and its shards.
    pub(crate) fn parts(
        cluster: &dyn Placement,
        name: &str,
        schema: &SchemaName,
        shards: u16,
        restored: Option<&[Policy]>,
        is_encrypted: bool,
    ) -> Result<Vec<Self>> {
        let names = Part::all(shards).map(|part| part.name(name)).collect_vec();
        let origins = cluster.origins(name, names.len(), restored, is_encrypted)?;
        Ok(names
            .into_iter()
            .zip(origins)
            .map(|(name, origin)| Self {
                name,
                schema: schema.clone(),
                origin: origin.into(),
                is_restored: restored.is_some(),
            })
            .collect_vec())
    }
}

/// Inserts the entries of a database. Returns false if it exists.
#[twin(optional)]
pub async fn insert_async(
    admin: &impl AsyncConnection,
    name: &str,
    parts: &[CatalogEntry],
) -> Result<bool> {
    if first_spelling_async(admin, name).await? != name.as_bytes()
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
    if first_spelling_async(admin, name).await? != name.as_bytes() {
        // Another node has concurrently created the name in another case.
        remove_async(admin, name).await?;
        return Err(name_taken(name));
    }
    Ok(true)
}

/// Returns the transaction that removes the present entries of a database.
#[twin(optional)]
pub async fn removal_async(admin: &impl AsyncConnection, name: &str) -> Result<Transaction> {
    let mut transaction = Transaction::new();
    // Between a name and those of its shards are the names of other databases.
    let shards = [format!("{name}_1"), format!("{name}_:")];
    let own = names_async(admin, name.as_bytes(), name.as_bytes(), None).await?;
    let parts = names_async(admin, shards[0].as_bytes(), shards[1].as_bytes(), None).await?;
    // If the database was created between the two reads, its shards must stay.
    let is_listed = !own.is_empty();
    for entry in own.into_iter().chain(parts).filter(|_| is_listed) {
        transaction.push(Operation::delete(
            admin::Database::collection_name(),
            entry.source,
        ));
    }

    Ok(transaction)
}

/// Removes the entries of a database.
#[twin(optional)]
pub async fn remove_async(admin: &impl AsyncConnection, name: &str) -> Result<()> {
    match removal_async(admin, name).await?.apply_async(admin).await {
        Ok(deleted) if !deleted.is_empty() => Ok(()),
        Ok(_) | Err(core::Error::DocumentNotFound(..)) => {
            Err(core::Error::DatabaseNotFound(name.to_owned()).into())
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the index entries of the names from `first` to `last`, inclusive.
#[twin(optional)]
async fn names_async(
    admin: &impl AsyncConnection,
    first: &[u8],
    last: &[u8],
    limit: Option<u32>,
) -> Result<Vec<map::Serialized>> {
    let keys = SerializedQueryKey::Range((Bytes::from(first)..=Bytes::from(last)).into());
    let (view, policy) = (ByName.view_name(), AccessPolicy::UpdateBefore);
    Ok(admin
        .query_by_name(&view, Some(keys), Sort::Ascending, limit, policy)
        .await?)
}

/// Returns the oldest listed name that equals `name` if case is ignored, or else `name`. It is a skip scan of the index.
#[twin(optional)]
async fn first_spelling_async(admin: &impl AsyncConnection, name: &str) -> Result<Vec<u8>> {
    let (name, mut oldest) = (name.as_bytes(), (u64::MAX, name.as_bytes().to_vec()));
    let (mut next, last) = (Some(name.to_ascii_uppercase()), name.to_ascii_lowercase());
    while let Some(first) = next
        && let Some(found) = names_async(admin, &first, &last, Some(1)).await?.pop()
    {
        if found.key.eq_ignore_ascii_case(name) {
            oldest = oldest.min((found.source.id.deserialize()?, found.key.to_vec()));
        }
        next = spelling_after(name, &found.key);
    }
    Ok(oldest.1)
}

/// Returns the least text after `key` that equals `name` if case is ignored.
fn spelling_after(name: &[u8], key: &[u8]) -> Option<Vec<u8>> {
    (0..name.len()).rev().find_map(|at| {
        let prefix = key
            .get(..at)
            .filter(|prefix| prefix.eq_ignore_ascii_case(&name[..at]))?;
        let cases = [name[at].to_ascii_uppercase(), name[at].to_ascii_lowercase()];
        let byte = cases.into_iter().find(|byte| Some(byte) > key.get(at))?;
        Some([prefix, &[byte], &name[at + 1..].to_ascii_uppercase()].concat())
    })
}

#[cfg(test)]
mod tests {
    use super::spelling_after;

    #[test]
    fn the_scan_skips_to_the_next_spelling() {
        let spellings = [b"A-B", b"A-b", b"a-B", b"a-b"];
        for length in 0..=4 {
            for number in 0..8_usize.pow(length) {
                let key = (0..length)
                    .map(|at| b"-1ABCabc"[number >> (3 * at) & 7])
                    .collect::<Vec<_>>();
                let next = spellings
                    .iter()
                    .map(|one| one.to_vec())
                    .find(|one| *one > key);
                assert_eq!(spelling_after(b"a-B", &key), next);
            }
        }
    }
}
