//! [`StorageFiles`]: the files of an open storage.

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{Database, Snapshot, Store};

use crate::shards::{Part, unsupported};
use crate::{Result, Storage};

/// The files of an open storage. A caller that reads them for a session makes the checks below.
#[derive(Clone, Copy, Debug)]
pub struct StorageFiles<'a>(pub &'a Storage);

impl<'a> StorageFiles<'a> {
    /// Returns the store of all databases.
    pub fn store(self) -> &'a Store {
        self.0.store()
    }

    /// Opens the files of a database and of its shards, without the schema.
    #[cfg(feature = "maintenance")]
    pub fn parts(self, name: &str) -> Result<(Database, Vec<Database>)> {
        crate::forward::owner_only!(self.0, "inspect", |owner| StorageFiles(owner).parts(name));
        unsupported::check_not_shard(name)?;
        let catalog = self.0.catalog();
        let (database, mut shards) = (catalog.stored(name)?, Vec::new());
        if name != ADMIN_DATABASE_NAME {
            for shard in Part::all(catalog.shard_count(name)?).skip(1) {
                shards.push(catalog.stored(&shard.name(name))?);
            }
        }
        Ok((database, shards))
    }

    /// Fails if any schema has access rules, and the session may not bypass them in `database`.
    #[cfg(feature = "maintenance")]
    pub fn check_operator(self, database: &str) -> bonsaidb_core::Result<()> {
        self.0.check_operator(database)
    }

    /// Fails unless the session may decrypt a collection in a snapshot.
    #[cfg(feature = "maintenance")]
    pub fn check_stored_key(
        self,
        database: &str,
        snapshot: &Snapshot,
        collection: &CollectionName,
    ) -> Result<()> {
        self.0.check_stored_key(database, snapshot, collection)
    }
}
