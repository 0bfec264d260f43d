//! A database at the other side of a network.

use std::fmt::{self, Debug};
use std::ops::Deref;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncLowLevelConnection, AsyncPages, HasSchema, HasSession, Selection, Session,
};
use bonsaidb_core::keyvalue::AsyncKeyValue;
use bonsaidb_core::networking;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::pubsub::AsyncPubSub;
use bonsaidb_core::schema::Schematic;
use bonsaidb_wire::tables::database::FollowTransactions;
use bonsaidb_wire::{Operation, decode, tables};

use super::pages::RemotePages;
use super::{AsyncClient, AsyncRemoteSubscriber, own, remote};

/// A database at the other side of a network.
#[derive(Clone)]
pub struct AsyncRemoteDatabase {
    pub(super) client: AsyncClient,
    pub(super) name: Arc<str>,
    schematic: Arc<Schematic>,
}

impl AsyncRemoteDatabase {
    pub(super) fn new(client: &AsyncClient, name: &str, schematic: Arc<Schematic>) -> Self {
        Self {
            client: client.clone(),
            name: name.into(),
            schematic,
        }
    }

    /// Returns the name of the database.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns a handle that reads at this level where the server is a node of a cluster.
    #[must_use]
    pub fn with_read_level(&self, level: connection::ReadLevel) -> Self {
        Self {
            client: self.client.with_read_level(level),
            ..self.clone()
        }
    }

    async fn ask<O: Operation>(&self, operation: &O) -> Result<O::Output, crate::Error> {
        self.client.ask(Some(&self.name), operation).await
    }

    /// Waits for changes however long there are none, which is as it should be while the server is there.
    async fn follow(
        &self,
        operation: &FollowTransactions,
    ) -> Result<TransactionsAfter, crate::Error> {
        loop {
            match self.ask(operation).await {
                Err(crate::Error::Core(Error::Networking(networking::Error::RequestTimeout)))
                    if operation.wait && self.client.link.is_connected() => {}
                answer => return answer,
            }
        }
    }

    /// Asks for a result that comes in pages when it is large.
    async fn ask_pages<O: Operation<Output: Pages>>(
        &self,
        operation: &O,
    ) -> Result<O::Output, crate::Error> {
        let answer = self.client.ask_whole(Some(&self.name), operation).await?;
        let mut pages = answer.pages.into_iter().chain([answer.last]);
        let first = pages.next().unwrap_or_default();
        let mut result = decode::<O::Output>(&first)?;
        for page in pages {
            tokio::task::yield_now().await; // A large result takes a while.
            result.append(decode(&page)?);
        }
        Ok(result)
    }
}

/// A result that may come in pages.
trait Pages: Sized {
    fn append(&mut self, page: Self);
}

impl<T> Pages for Vec<T> {
    fn append(&mut self, page: Self) {
        self.extend(page);
    }
}

impl Pages for MappedSerializedDocuments {
    fn append(&mut self, page: Self) {
        self.mappings.extend(page.mappings);
        self.documents.extend(page.documents);
    }
}

impl Deref for AsyncRemoteDatabase {
    type Target = AsyncClient;

    fn deref(&self) -> &Self::Target {
        &self.client
    }
}

impl HasSession for AsyncRemoteDatabase {
    fn session(&self) -> Option<&Session> {
        self.client.session()
    }
}

impl HasSchema for AsyncRemoteDatabase {
    fn schematic(&self) -> &Schematic {
        &self.schematic
    }
}

macro_rules! ask {
    (follow_transactions, $database:expr, $operation:expr) => {
        $database.follow($operation).await
    };
    (list_from_collection, $database:expr, $operation:expr) => {
        $database.ask_pages($operation).await
    };
    (list_headers_from_collection, $database:expr, $operation:expr) => {
        $database.ask_pages($operation).await
    };
    (query_by_name, $database:expr, $operation:expr) => {
        $database.ask_pages($operation).await
    };
    (query_by_name_with_docs, $database:expr, $operation:expr) => {
        $database.ask_pages($operation).await
    };
    ($other:ident, $database:expr, $operation:expr) => {
        $database.ask($operation).await
    };
}

macro_rules! low_level {
    ($($rows:tt)*) => {
        remote! {
            AsyncLowLevelConnection for AsyncRemoteDatabase, low_level, ask,
            {
                async fn read_in_pages(
                    &self,
                    selection: Selection,
                ) -> Result<Box<dyn AsyncPages>, Error> {
                    Ok(Box::new(RemotePages::begin(self, selection).await?))
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! connection {
    ($($rows:tt)*) => {
        remote! {
            AsyncConnection for AsyncRemoteDatabase, database, ask,
            {
                type Storage = AsyncClient;

                fn storage(&self) -> Self::Storage {
                    self.client.clone()
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__connection_operations!(connection);

macro_rules! key_value {
    ($($rows:tt)*) => {
        remote! { AsyncKeyValue for AsyncRemoteDatabase, key_value, ask, {}, $($rows)* }
    };
}
bonsaidb_core::__key_value_operations!(key_value);

macro_rules! publisher {
    ($($rows:tt)*) => {
        remote! {
            AsyncPubSub for AsyncRemoteDatabase, pubsub, ask,
            {
                type Subscriber = AsyncRemoteSubscriber;

                async fn create_subscriber(&self) -> Result<Self::Subscriber, Error> {
                    Ok(AsyncRemoteSubscriber::create(&self.client, &self.name).await?)
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__pubsub_operations!(publisher);

impl Debug for AsyncRemoteDatabase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AsyncRemoteDatabase")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}
