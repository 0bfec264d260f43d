//! The fan-out of change notifications to live queries: one task for each database reads its transaction log, and
//! broadcasts the commits.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::Result;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::transaction::Executed;
use bonsaidb_local::{AsyncDatabase, DatabaseNonBlocking};
use bonsaidb_server::internal::lock;
use tokio::sync::broadcast::{self, Receiver, Sender};
use tokio::time::sleep;

/// The minimum interval between reads.
const INTERVAL: Duration = Duration::from_millis(20);
/// The number of pages by which a receiver may lag.
const PAGES: usize = 16;

/// A batch of transactions, or `None` if some were trimmed.
pub type Page = Option<Arc<[Executed]>>;

/// The feeds by database name. Each has a task.
#[derive(Clone, Default)]
pub struct Feeds(Arc<Mutex<HashMap<String, Sender<Page>>>>);

impl Feeds {
    /// Subscribes to all future transactions of a database, and possibly some past ones. The channel closes when the
    /// database is deleted.
    pub async fn follow(&self, database: &AsyncDatabase) -> Result<Receiver<Page>> {
        if let Some(pages) = lock(&self.0).get(database.name()) {
            return Ok(pages.subscribe());
        }
        let last = database.last_transaction_id().await?.unwrap_or_default();
        let mut all = lock(&self.0);
        if let Some(pages) = all.get(database.name()) {
            return Ok(pages.subscribe());
        }
        let (pages, receiver) = broadcast::channel(PAGES);
        all.insert(database.name().to_owned(), pages.clone());
        drop(all);
        let feed = Feed {
            feeds: self.clone(),
            database: database.clone(),
            last,
            pages,
        };
        tokio::spawn(feed.run());
        Ok(receiver)
    }
}

struct Feed {
    feeds: Feeds,
    database: AsyncDatabase,
    /// The last transaction that was read.
    last: u64,
    pages: Sender<Page>,
}

impl Feed {
    async fn run(mut self) {
        // It fails when the database is deleted, or the storage closed.
        while let Some(Ok(page)) = self.next().await {
            let _ = self.pages.send(page); // There may be no receivers.
            sleep(INTERVAL).await;
        }
    }

    /// Waits for transactions. Returns `None` if no receiver is left.
    async fn next(&mut self) -> Option<Result<Page>> {
        let last = self.last;
        let mut after = pin!(self.database.follow_transactions(last, None, true));
        let after = loop {
            tokio::select! {
                after = &mut after => break after,
                () = self.pages.closed() => {
                    let mut all = lock(&self.feeds.0);
                    if self.pages.receiver_count() == 0 {
                        all.remove(self.database.name());
                        return None;
                    }
                }
            }
        };
        Some(after.map(|after| {
            let is_contiguous = after.check(last).is_ok();
            self.last = if is_contiguous {
                after.last_id
            } else {
                after.newest
            };
            is_contiguous.then(|| after.executed.into())
        }))
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        let mut all = lock(&self.feeds.0);
        let name = self.database.name();
        if all
            .get(name)
            .is_some_and(|pages| pages.same_channel(&self.pages))
        {
            all.remove(name);
        }
    }
}
