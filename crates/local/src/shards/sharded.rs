//! From a handle on a sharded database to handles on its shards.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Bookmark, ReadLevel};
use bonsaidb_core::operations::Needs;

use super::Layout;
use crate::Database;
use crate::replication::{Call, Routing, deadline};

/// One operation on a sharded database.
pub(crate) struct Sharded<'a> {
    pub(super) database: &'a Database,
    pub(super) layout: &'a Layout,
}

impl Database {
    /// Returns the way to the shards, if there are any.
    #[inline]
    pub(crate) fn sharded(&self) -> Option<Sharded<'_>> {
        let layout = self.data.shards.as_deref()?;
        Some(Sharded {
            database: self,
            layout,
        })
    }

    /// Opens the shards, so that they get what opening does to a database, such as encryption. One that fails tells those who use it.
    pub(crate) fn open_shards(&self) -> Vec<Self> {
        let numbers = 1..=self.shards();
        numbers
            .filter_map(|number| self.sharded()?.shard(number).ok())
            .collect()
    }

    /// How many shards there are: 1 if the database is not sharded.
    pub(crate) fn shards(&self) -> u16 {
        self.sharded().map_or(1, |sharded| sharded.layout.count)
    }
}

impl Sharded<'_> {
    pub(super) fn name(&self) -> &str {
        &self.database.data.name
    }

    /// What the caller has said, as it holds for a shard.
    pub(super) fn call(&self) -> Option<Call> {
        let Routing::Called(call) = &self.database.routing else {
            return None;
        };
        let mut call = **call;
        // A bookmark is of one Raft group. Of the shards it only says that the client may have written to them.
        if call.bookmark != Bookmark::default()
            && matches!(call.level, None | Some(ReadLevel::OwnWrites))
        {
            call.level = Some(ReadLevel::Current);
        }
        call.bookmark.index = 0;
        Some(call)
    }

    /// Waits until permissions may be checked for a read.
    pub fn await_lease(&self) -> Result<(), Error> {
        self.await_lease_at(self.call().and_then(|call| call.level))
    }

    pub(super) fn await_lease_at(&self, level: Option<ReadLevel>) -> Result<(), Error> {
        let cluster = self.database.storage.cluster();
        cluster.map_or(Ok(()), |cluster| cluster.await_lease(level, deadline()))
    }

    pub(super) fn check(&self, needs: Needs<'_>) -> Result<(), Error> {
        self.database.guard(needs)
    }

    pub(super) fn shard(&self, number: u16) -> Result<Database, Error> {
        let shard = self
            .layout
            .open(self.database.storage.unrestricted(), self.name(), number)?;
        Ok(match self.call() {
            Some(call) => shard.with_call(call),
            None => shard,
        })
    }

    /// Asks all shards, one after the other. It fails if one does.
    pub fn each<T, E: From<Error>>(
        &self,
        mut ask: impl FnMut(&Database) -> Result<T, E>,
    ) -> Result<Vec<T>, E> {
        (1..=self.layout.count)
            .map(|number| ask(&self.shard(number)?))
            .collect()
    }
}
