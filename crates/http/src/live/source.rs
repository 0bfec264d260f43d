//! Dependency tracking for live queries: it derives from a query's URL the data that it reads, and subscribes to that.

use bonsaidb_core::Result;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb_core::internal::request::change::Subject;
use bonsaidb_local::AsyncStorage;

use super::subscriptions::{Documents, Subscriptions};
use crate::joins::JOINING;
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
            let values = JOINING.map(|name| Some((name, parameters.take(name)?)));
            documents.joining = values.into_iter().flatten().collect();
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

    /// Subscribes to the changes after the current state.
    ///
    /// # Errors
    ///
    /// The storage is closed.
    pub async fn subscribe(
        &self,
        storage: &AsyncStorage,
        client: &AsyncStorage,
    ) -> Result<Subscriptions> {
        let name = match self {
            Self::Documents(Documents { database, .. }) | Self::KeyValue { database } => database,
            Self::Polled => return Ok(Subscriptions::POLLED),
        };
        let Ok(database) = storage.database_by_name(name).await else {
            // Wait for its creation.
            let list = Subscriptions::to(&storage.admin().await, Subject::Database).await?;
            let exists = storage.database_by_name(name).await.is_ok();
            return Ok(if exists { Subscriptions::NONE } else { list });
        };
        let Self::Documents(source) = self else {
            let keys = Subscriptions::to(&database, Subject::Keys).await;
            return Ok(keys.unwrap_or(Subscriptions::POLLED));
        };
        let Ok(client) = client.database_by_name(name).await else {
            return Ok(Subscriptions::NONE);
        };
        let is_scoped = source.reads_attachments || is_restricted(client.as_blocking());
        // A client pays for its filter. Without one, it may lack the permission to list the collection.
        let subscriber = if is_scoped || source.filter.is_some() {
            &client
        } else {
            &database
        };
        let subscriptions = Subscriptions::to_documents(source, subscriber, &database).await;
        if is_scoped || !subscriptions.is_polled || database.count_shards().await? > 1 {
            return Ok(subscriptions);
        }
        // For other clients every write counts, if there is no collection or a subscription is refused.
        Subscriptions::to(&database, Subject::Database).await
    }
}

/// Returns whether the route with this path pattern supports live queries.
pub fn is_live(pattern: &str) -> bool {
    let params = pattern.split('/').map(str::to_owned);
    Source::of(pattern, &params.collect::<Vec<_>>()).is_some()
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
            "/db/{database}/example/{collection}",
            "/db/{database}/export",
            "/db/{database}/schema",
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
