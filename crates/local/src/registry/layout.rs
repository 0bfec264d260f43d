//! The shard set of a hash-partitioned database: it finds the shards in the system catalog, and opens each on demand.

use std::sync::{Arc, Mutex, Weak};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::admin::database::ByName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{AccessPolicy, SerializedQueryKey, Sort};
use bonsaidb_core::document::Header;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::schema::View;
use bonsaidb_engine::Access;

use super::{OpenDatabase, Registry};
use crate::Result;
use crate::shards::{Part, name};
use crate::sync::lock;

/// The shards of an open database.
pub struct Layout {
    pub count: u16,
    /// The catalog entry of one shard, which distinguishes this database from a later one of the same name.
    catalog_header: Header,
    /// Shards open independently, so that an unavailable one blocks no other.
    opened: Vec<Mutex<Weak<OpenDatabase>>>,
}

impl Layout {
    /// Reads the layout from the catalog. Returns `None` if the database is not sharded.
    pub fn read(admin: &Arc<OpenDatabase>, database: &str) -> Result<Option<Self>> {
        Ok(listed_shards(admin, database)?
            .pop()
            .map(|(part, catalog_header)| Self {
                count: part.shards,
                catalog_header,
                opened: (0..part.shards).map(|_| Mutex::default()).collect_vec(),
            }))
    }

    /// Returns a shard, from 1 to `count`, if it is open.
    pub fn opened(&self, number: u16) -> Option<Arc<OpenDatabase>> {
        lock(&self.opened[usize::from(number) - 1]).upgrade()
    }

    /// Opens a shard by its name with `open`. Fails if the database was deleted meanwhile.
    pub fn open(
        &self,
        registry: &Registry,
        database: &str,
        number: u16,
        open: impl FnOnce(&str) -> Result<Arc<OpenDatabase>>,
    ) -> Result<Arc<OpenDatabase>> {
        let shards = self.count;
        let shard = open(&Part { number, shards }.name(database));
        let now = Self::read(&registry.admin(), database)?;
        if now.is_none_or(|now| now.catalog_header.id != self.catalog_header.id) {
            return Err(core::Error::DatabaseNotFound(database.to_owned()).into());
        }
        let shard = shard?;
        *lock(&self.opened[usize::from(number) - 1]) = Arc::downgrade(&shard);
        Ok(shard)
    }
}

/// Returns the shards of a database, with the headers of their catalog entries.
pub fn listed_shards(admin: &Arc<OpenDatabase>, database: &str) -> Result<Vec<(Part, Header)>> {
    // `:` follows the digits.
    let [start, end] =
        ['1', ':'].map(|next| Bytes::from(format!("{database}_{next}").into_bytes()));
    let keys = SerializedQueryKey::Range((start..end).into());
    let query = ViewQuery::new(&ByName.view_name(), Some(keys), AccessPolicy::UpdateBefore);
    let found = Access::new(admin).select(query.select(Sort::Ascending, None, false))?;
    let shards = found.mappings.into_iter().filter_map(|mapping| {
        let part = name::shard(str::from_utf8(&mapping.key).ok()?)?;
        Some((part, mapping.source))
    });
    Ok(shards.collect_vec())
}
