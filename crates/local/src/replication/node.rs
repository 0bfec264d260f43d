//! The periodic and node-local work on a replicated database.

use bonsaidb_core::circulate::Relay;
use bonsaidb_core::connection::{AccessPolicy, Sort, ViewQuery};

use crate::{Error, Storage};

impl Storage {
    /// Returns the catalog entries of this node's replica, in the order of their ids. No id is used twice.
    ///
    /// # Errors
    ///
    /// Those of reading.
    #[doc(hidden)]
    pub fn listed(&self) -> Result<Vec<(u64, super::Listed)>, Error> {
        super::Listed::all(&self.catalog())
    }

    /// Makes this storage a node of a cluster, for as long as that is there.
    #[doc(hidden)]
    pub fn set_cluster(&self, cluster: std::sync::Weak<dyn super::Cluster>) {
        *crate::sync::lock(&self.state.cluster) = Some(cluster);
    }

    /// The key that a node of a cluster encrypts its private key with, if there is a vault.
    ///
    /// # Errors
    ///
    /// The first call cannot store it.
    #[doc(hidden)]
    pub fn node_secret(&self) -> Result<Option<[u8; 32]>, Error> {
        #[cfg(feature = "encryption")]
        if let Some(vault) = &self.state.vault {
            return Ok(vault.node_secret(self.is_read_only())?);
        }
        Ok(None)
    }

    /// Does what no operation on this node asks for: trims what the writes of others have left, and on the leader removes expired keys.
    /// A node calls it a few times a second.
    ///
    /// # Errors
    ///
    /// Those of opening the database, and of writing.
    #[doc(hidden)]
    pub fn tend(&self, database: &str) -> Result<(), Error> {
        let data = self.named_here(database)?.data;
        data.count_writes_of_others();
        if data.store.takes_writes() {
            data.prepare()?;
            data.key_value.tables.remove_expired()?;
        }
        Ok(())
    }

    /// Builds the lazy views of a new replica, so that its first queries need not wait for that.
    ///
    /// # Errors
    ///
    /// Those of opening the database. A view that fails tells those who query it.
    #[doc(hidden)]
    pub fn build_lazy_views(&self, database: &str) -> Result<(), Error> {
        let here = self.named_here(database)?.here()?;
        for view in here.data.views().filter(|view| !view.policy.is_eager()) {
            let query = ViewQuery::new(&view.name, None, AccessPolicy::UpdateBefore);
            let _ = here
                .access()
                .select(query.select(Sort::Ascending, Some(1), false));
        }
        Ok(())
    }

    /// Has those who wait for the next commit of a database look again.
    ///
    /// # Errors
    ///
    /// Those of opening the database.
    #[doc(hidden)]
    pub fn wake_readers(&self, database: &str) -> Result<(), Error> {
        self.named_here(database)?
            .data
            .transaction_log
            .commits
            .notify();
        Ok(())
    }

    /// Returns the subscribers of a database on this node, if it can have any. It does not wait.
    #[doc(hidden)]
    pub fn relay(&self, database: &str) -> Option<Relay> {
        self.registry().relays.find(database)
    }
}
