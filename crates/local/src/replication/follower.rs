//! The periodic and node-local work on a replicated database.

use bonsaidb_core::circulate::Relay;
use bonsaidb_core::connection::{AccessPolicy, Sort, ViewQuery};

use crate::{Error, Storage};

impl Storage {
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
        self.relays().find(database)
    }
}
