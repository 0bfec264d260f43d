//! Read-your-writes bookmarks: the log index of a client's last write to each database of a cluster.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bonsaidb_core::internal::request::Bookmark;

#[derive(Debug, Default)]
pub(crate) struct Bookmarks(Mutex<EpochBookmarks>);

#[derive(Debug, Default)]
struct EpochBookmarks {
    epoch: (u32, u64),
    indexes: HashMap<String, u64>,
}

impl Bookmarks {
    fn lock(&self) -> MutexGuard<'_, EpochBookmarks> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn of(&self, database: Option<&str>) -> Bookmark {
        let known = self.lock();
        let index = database.and_then(|name| known.indexes.get(name));
        Bookmark {
            epoch: known.epoch,
            index: index.copied().unwrap_or_default(),
        }
    }

    pub fn record(&self, database: Option<&str>, Bookmark { epoch, index }: Bookmark) {
        let mut known = self.lock();
        if epoch > known.epoch {
            // Indexes of different epochs are not comparable.
            known.epoch = epoch;
            known.indexes.clear();
        }
        if let Some(database) = database.filter(|_| epoch == known.epoch) {
            let last = known.indexes.entry(database.to_owned()).or_default();
            *last = index.max(*last);
        }
    }
}
