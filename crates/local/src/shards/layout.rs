//! Which shards a database has, by the list of databases.

use std::sync::{Arc, Mutex, Weak};

use bonsaidb_core as core;
use bonsaidb_core::admin::database::ByName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{AccessPolicy, SerializedQueryKey, Sort};
use bonsaidb_core::document::Header;
use bonsaidb_core::schema::View;

use super::{Part, name};
use crate::database::{Access, OpenDatabase};
use crate::sync::lock;
use crate::{Database, Error, Storage};

/// The shards of an open database.
pub(crate) struct Layout {
    pub count: u16,
    /// The document of one shard on the list. The next database of the name has another one.
    listed: Header,
    /// Each shard is opened by itself, so that one that is unavailable holds up no other.
    opened: Vec<Mutex<Weak<OpenDatabase>>>,
}

impl Layout {
    /// Returns nothing if the database is not sharded.
    pub fn read(admin: &Arc<OpenDatabase>, database: &str) -> Result<Option<Self>, Error> {
        Ok(listed_shards(admin, database)?
            .pop()
            .map(|(part, listed)| Self {
                count: part.shards,
                listed,
                opened: (0..part.shards).map(|_| Mutex::default()).collect(),
            }))
    }

    /// Returns a handle on a shard, from 1 to `count`.
    pub(super) fn open(
        &self,
        storage: Storage,
        database: &str,
        number: u16,
    ) -> Result<Database, Error> {
        let opened = &self.opened[usize::from(number) - 1];
        if let Some(data) = lock(opened).upgrade() {
            return Ok(Database::new(data, storage));
        }
        let shard = storage.named_here(
            &Part {
                number,
                shards: self.count,
            }
            .name(database),
        );
        let now = Self::read(&storage.internal_admin().data, database)?;
        if now.is_none_or(|now| now.listed.id != self.listed.id) {
            return Err(core::Error::DatabaseNotFound(database.to_owned()).into());
        }
        shard.inspect(|shard| *lock(opened) = Arc::downgrade(&shard.data))
    }
}

/// Returns the shards of a database, each with its document on the list.
pub(crate) fn listed_shards(
    admin: &Arc<OpenDatabase>,
    database: &str,
) -> Result<Vec<(Part, Header)>, Error> {
    // `:` follows the digits.
    let [start, end] =
        ['1', ':'].map(|next| Bytes::from(format!("{database}_{next}").into_bytes()));
    let found = Access {
        data: admin,
        policy: &bonsaidb_engine::Unrestricted,
    }
    .query_by_name(
        &ByName.view_name(),
        Some(SerializedQueryKey::Range((start..end).into())),
        Sort::Ascending,
        None,
        AccessPolicy::UpdateBefore,
    )?;
    let shards = found.into_iter().filter_map(|mapping| {
        Some((
            name::shard(std::str::from_utf8(&mapping.key).ok()?)?,
            mapping.source,
        ))
    });
    Ok(shards.collect())
}
