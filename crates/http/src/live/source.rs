//! Dependency tracking for live queries: it derives from a query's URL the data that it reads, and waits until that
//! changes.

use bonsaidb_core::Result;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::circulate::flume;
use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::Executed;
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use tokio::sync::broadcast;
use tokio::time::sleep;

use super::feeds::{Feeds, Page};
use super::subscriptions::{Documents, POLL_INTERVAL, Subscriptions};
use crate::lookup::Collection;
use crate::query::Query;
use crate::restriction::is_restricted;

/// The data on which a live query depends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    Documents(Documents),
    /// The key-value store of a database.
    KeyValue {
        database: String,
    },
    /// Data without change notifications.
    Polled,
}

impl Source {
    /// Returns the source of the route with this path pattern, or `None` if it cannot be live.
    pub fn of(pattern: &str, params: &[String]) -> Option<Self> {
        let name = |index: usize| params.get(index).cloned();
        let documents = |database| {
            Self::Documents(Documents {
                database,
                collection: name(1),
                id: name(2).filter(|_| pattern.contains("{id}")),
                reads_attachments: pattern.ends_with("/files"),
                ..Documents::default()
            })
        };
        match pattern {
            "/db" | "/users" | "/end-users" | "/groups" | "/roles" | "/tokens" | "/can" => {
                Some(documents(ADMIN_DATABASE_NAME.to_owned()))
            }
            "/db/{database}"
            | "/db/{database}/docs/{collection}"
            | "/db/{database}/views/{collection}/{view}"
            | "/db/{database}/docs/{collection}/{id}/files"
            | "/db/{database}/docs/{collection}/{id}" => name(0).map(documents),
            "/db/{database}/kv" | "/db/{database}/kv/{key}" => {
                Some(Self::KeyValue { database: name(0)? })
            }
            "/tasks" | "/status" => Some(Self::Polled),
            _ => None,
        }
    }

    /// Adapts the source to the documents that the parameters select.
    pub fn with_parameters(mut self, mut parameters: Query) -> Self {
        if let Self::Documents(documents) = &mut self {
            documents.filter = parameters.take("where");
            documents.include = parameters.take("include");
        }
        self
    }

    /// Returns whether access rules apply to a client that reads this source.
    pub async fn restricts(&self, client: &AsyncStorage) -> bool {
        let Self::Documents(documents) = self else {
            return false;
        };
        let database = client.database_by_name(&documents.database).await;
        // In doubt it is restricted, which only prevents sharing.
        database.map_or(true, |database| is_restricted(database.as_blocking()))
    }

    /// Starts watching for changes after the current state.
    ///
    /// # Errors
    ///
    /// The storage is closed.
    pub async fn watch_changes(
        &self,
        storage: &AsyncStorage,
        client: &AsyncStorage,
        feeds: &Feeds,
    ) -> Result<ChangeWatch> {
        let name = match self {
            Self::Documents(Documents { database, .. }) | Self::KeyValue { database } => database,
            Self::Polled => return Ok(ChangeWatch::Polled),
        };
        let Ok(database) = storage.database_by_name(name).await else {
            // Watch for its creation.
            let list = storage.admin().await;
            let list = ChangeWatch::after_now(&list, feeds, None, None).await?;
            let exists = storage.database_by_name(name).await.is_ok();
            return Ok(if exists { ChangeWatch::Changed } else { list });
        };
        let Self::Documents(source) = self else {
            return Ok(ChangeWatch::KeyValue(database.next_key_change()));
        };
        let Ok(client) = client.database_by_name(name).await else {
            return Ok(ChangeWatch::Changed);
        };
        let is_scoped = source.reads_attachments || is_restricted(client.as_blocking());
        if is_scoped || source.filter.is_some() {
            let subscriptions = Subscriptions::new(source, &client, &database).await;
            // For other clients every write counts, if a subscription is refused.
            if is_scoped || !subscriptions.is_incomplete {
                return Ok(ChangeWatch::Matching(subscriptions));
            }
        }
        // Included documents may be in any collection. The evaluation reports an unknown one.
        let collection = source
            .collection
            .as_ref()
            .filter(|_| source.include.is_none());
        let collection = collection.and_then(|name| Collection::find(&database, name).ok());
        if database.count_shards().await? > 1 {
            return Ok(ChangeWatch::Polled); // Shards have no common transaction log.
        }
        let id = collection.as_ref().zip(source.id.as_ref());
        let id = id.and_then(|(collection, id)| collection.id(id).ok());
        let collection = collection.map(|found| found.name);
        ChangeWatch::after_now(&database, feeds, collection, id).await
    }
}

/// Returns whether the route with this path pattern supports live queries.
pub fn is_live(pattern: &str) -> bool {
    let params = pattern.split('/').map(str::to_owned);
    Source::of(pattern, &params.collect::<Vec<_>>()).is_some()
}

/// A watch for the next change of a source.
#[derive(Debug)]
pub enum ChangeWatch {
    Documents {
        transactions: broadcast::Receiver<Page>,
        /// The last transaction before the watch started.
        last: u64,
        collection: Option<CollectionName>,
        id: Option<DocumentId>,
    },
    /// Documents that match a filter, before or after their change.
    Matching(Subscriptions),
    KeyValue(flume::Receiver<()>),
    Polled,
    /// The source has already changed.
    Changed,
}

impl ChangeWatch {
    async fn after_now(
        database: &AsyncDatabase,
        feeds: &Feeds,
        collection: Option<CollectionName>,
        id: Option<DocumentId>,
    ) -> Result<Self> {
        // Subscribe first, so that no transaction falls in between.
        let transactions = feeds.follow(database).await?;
        let last = database.last_transaction_id().await?.unwrap_or_default();
        Ok(Self::Documents {
            transactions,
            last,
            collection,
            id,
        })
    }

    /// Waits for the next change, or for the deletion of the database.
    pub async fn changed(self) {
        match self {
            Self::Changed => {}
            Self::Matching(subscriptions) => subscriptions.changed().await,
            Self::Polled => sleep(POLL_INTERVAL).await,
            Self::KeyValue(change) => drop(change.recv_async().await),
            Self::Documents {
                mut transactions,
                last,
                collection,
                id,
            } => {
                let is_irrelevant = |executed: &Executed| {
                    executed.id <= last || !touches(executed, collection.as_ref(), id.as_ref())
                };
                // A gap in the feed counts as a change.
                while let Ok(Some(page)) = transactions.recv().await
                    && page.iter().all(is_irrelevant)
                {}
            }
        }
    }
}

/// Whether a transaction has changed this document, or any if it is not given.
fn touches(
    executed: &Executed,
    collection: Option<&CollectionName>,
    id: Option<&DocumentId>,
) -> bool {
    let Some(collection) = collection else {
        return true;
    };
    let Some(changes) = executed.changes.documents() else {
        return false;
    };
    changes.collections.contains(collection)
        && id.is_none_or(|id| {
            let mut changes = changes.iter();
            changes.any(|(name, changed)| changed.id == *id && name == collection)
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::{Method, ROUTES};
    use crate::routes::find;

    #[test]
    fn the_path_determines_the_source() {
        let source = |path| {
            let (route, params) = find(Method::Get, path).unwrap();
            Source::of(route.path, &params)
        };
        let documents = |database: &str, collection: Option<&str>, id: Option<&str>| {
            Some(Source::Documents(Documents {
                database: database.to_owned(),
                collection: collection.map(str::to_owned),
                id: id.map(str::to_owned),
                ..Documents::default()
            }))
        };
        assert_eq!(source("/db"), documents("_admin", None, None));
        assert_eq!(source("/db/a"), documents("a", None, None));
        assert_eq!(source("/db/a/docs/b"), documents("a", Some("b"), None));
        assert_eq!(
            source("/db/a/docs/b/1"),
            documents("a", Some("b"), Some("1"))
        );
        assert_eq!(source("/db/a/views/b/c"), documents("a", Some("b"), None));
        let keys = Some(Source::KeyValue {
            database: "a".to_owned(),
        });
        assert_eq!(source("/db/a/kv"), keys);
        assert_eq!(source("/db/a/kv/b"), keys);
    }

    /// A new route is either added to those above, or here.
    #[test]
    fn routes_without_live_queries_are_listed() {
        let params = ["a", "b", "c"].map(str::to_owned);
        let known = [
            "/db/{database}/events",
            "/db/{database}/export",
            "/db/{database}/docs/{collection}/{id}/files/{file}",
            "/db/{database}/files",
            "/db/{database}/files/{path}",
            "/problems",
            "/login",
            "/actions",
            "/openapi.json",
        ];
        for route in ROUTES.iter().filter(|route| route.method == Method::Get) {
            let is_live = Source::of(route.path, &params).is_some();
            assert!(is_live != known.contains(&route.path), "{}", route.path);
        }
    }
}
