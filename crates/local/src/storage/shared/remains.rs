//! Ends a storage that is dropped without being closed: its threads stop, and its keys are written.

use std::sync::Arc;

use bonsaidb_store::Store;

use super::Shared;
use crate::database::OpenDatabase;
use crate::jobs::Jobs;
#[cfg(feature = "password-hashing")]
use crate::passwords::Passwords;
#[cfg(feature = "async")]
use crate::storage::closing;
use crate::sync::lock;

/// What has to be done when a storage is dropped that was not closed.
struct Remains {
    jobs: Arc<Jobs>,
    key_writer: Arc<Jobs>,
    #[cfg(feature = "password-hashing")]
    passwords: Arc<Passwords>,
    databases: Vec<Arc<OpenDatabase>>,
    /// Closed with its last handle.
    _store: Store,
}

impl Drop for Remains {
    fn drop(&mut self) {
        self.jobs.stop();
        self.key_writer.stop();
        #[cfg(feature = "password-hashing")]
        self.passwords.stop();
        for data in &self.databases {
            // There is no caller left to get an error.
            if let Err(error) = data.key_value.close()
                && !error.is_final()
            {
                tracing::warn!(db.namespace = %data.name, %error, "keys were not written");
            }
            data.close();
        }
        if !std::thread::panicking() {
            for data in &self.databases {
                data.housekeeper.tidy_at_close();
            }
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        if self.store.is_forked() {
            return; // The threads and the unwritten keys are those of the parent.
        }
        let slots = std::mem::take(&mut *lock(&self.databases));
        let open = slots.values().filter_map(|slot| lock(slot).take());
        let remains = Remains {
            jobs: Arc::clone(&self.jobs),
            key_writer: Arc::clone(&self.key_writer),
            #[cfg(feature = "password-hashing")]
            passwords: Arc::clone(&self.passwords),
            databases: open.chain(self.admin.take()).collect(),
            _store: self.store.clone(),
        };
        #[cfg(feature = "async")]
        if self.jobs.check_open().is_ok() {
            self.alive = closing::drop_where_it_may_block(&self.path, remains);
            return;
        }
        drop(remains);
    }
}
