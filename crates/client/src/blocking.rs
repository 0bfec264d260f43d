//! The same handles for programs that are not async. The calling thread sleeps; what carries the connection runs elsewhere.

use std::fmt::{self, Debug};
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use bonsaidb_core::api::Api;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncLowLevelConnection, AsyncPages, AsyncStorageConnection, Authentication,
    Connection, HasSchema, HasSession, IdentityReference, LowLevelConnection, Page, Pages,
    Selection, Session, StorageConnection,
};
use bonsaidb_core::keyvalue::{AsyncKeyValue, KeyValue};
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber, PubSub, Receiver, Subscriber};
use bonsaidb_core::schema::{Schema, Schematic};
use url::Url;

use crate::api::call;
use crate::builder::{Blocking, Builder};
use crate::{ApiError, AsyncClient, AsyncRemoteDatabase, AsyncRemoteSubscriber};

/// A storage at the other side of a network, for programs that are not async. See [`AsyncClient`].
///
/// Its methods can be called anywhere, but in an async task they keep a thread of the runtime from other work.
///
/// ```no_run
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use bonsaidb_client::BlockingClient;
/// use bonsaidb_client::url::Url;
/// use bonsaidb_core::connection::StorageConnection;
///
/// let client = BlockingClient::new(Url::parse("bonsaidb://db.example.com")?)?;
/// for database in client.list_databases()? {
///     println!("{}", database.name);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
#[must_use]
pub struct BlockingClient(AsyncClient);

/// A database at the other side of a network.
#[derive(Clone)]
pub struct BlockingRemoteDatabase(AsyncRemoteDatabase);

/// Receives messages from a database at the other side of a network. When it is dropped, it is subscribed to nothing any
/// more.
#[derive(Debug)]
pub struct BlockingRemoteSubscriber(AsyncRemoteSubscriber);

struct BlockingPages(Box<dyn AsyncPages>);

impl Pages for BlockingPages {
    fn next_page(&mut self) -> Result<Option<Page>, Error> {
        wait(self.0.next_page())
    }
}

/// Wakes a thread that waits for a future.
struct Sleeper(Thread);

impl Wake for Sleeper {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Has the thread sleep until the answer is there.
fn wait<O>(answer: impl Future<Output = O>) -> O {
    let mut answer = pin!(answer);
    let waker = Waker::from(Arc::new(Sleeper(thread::current())));
    let mut context = Context::from_waker(&waker);
    loop {
        match answer.as_mut().poll(&mut context) {
            Poll::Ready(answer) => return answer,
            Poll::Pending => thread::park(),
        }
    }
}

impl BlockingClient {
    /// Configures a client of the server at `url`.
    pub fn build(url: Url) -> Builder<Blocking> {
        Builder::new(url)
    }

    /// Returns a client of the server at `url`. It connects with the first request.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidUrl`](crate::Error::InvalidUrl).
    pub fn new(url: Url) -> Result<Self, crate::Error> {
        Self::build(url).build()
    }

    /// Returns the async handle.
    pub const fn as_async(&self) -> &AsyncClient {
        &self.0
    }

    /// Sets for how long requests of this handle, and of later clones, wait for an answer.
    pub fn set_request_timeout(&mut self, timeout: impl Into<Duration>) {
        self.0.set_request_timeout(timeout);
    }

    /// Returns a handle whose databases read at this level where the server is a node of a cluster.
    pub fn with_read_level(&self, level: connection::ReadLevel) -> Self {
        Self(self.0.with_read_level(level))
    }

    /// Sends a request of a custom API, and returns its answer.
    ///
    /// # Errors
    ///
    /// [`ApiError::Api`] if the API answers with an error of its own; [`ApiError::Client`] if it does not come to that.
    pub fn send_api_request<A: Api>(&self, request: &A) -> Result<A::Response, ApiError<A::Error>> {
        wait(self.0.send_api_request(request))
    }

    /// Sends a request of a custom API without waiting. What becomes of it is not told.
    ///
    /// # Errors
    ///
    /// [`Error::Core`](crate::Error::Core) if the request cannot be serialized.
    pub fn invoke_api_request<A: Api>(&self, request: &A) -> Result<(), crate::Error> {
        let (client, call) = (self.0.clone(), call(request)?);
        self.0.link.runtime.spawn(async move {
            if let Err(error) = client.ask(None, &call).await {
                tracing::warn!(%error, "a request without a waiting caller has failed");
            }
        });
        Ok(())
    }
}

impl From<BlockingClient> for AsyncClient {
    fn from(client: BlockingClient) -> Self {
        client.0
    }
}

impl From<AsyncClient> for BlockingClient {
    fn from(client: AsyncClient) -> Self {
        Self(client)
    }
}

impl HasSession for BlockingClient {
    fn session(&self) -> Option<&Session> {
        self.0.session()
    }
}

impl BlockingRemoteDatabase {
    /// Returns a handle that reads at this level where the server is a node of a cluster.
    #[must_use]
    pub fn with_read_level(&self, level: connection::ReadLevel) -> Self {
        Self(self.0.with_read_level(level))
    }
}

impl HasSession for BlockingRemoteDatabase {
    fn session(&self) -> Option<&Session> {
        self.0.session()
    }
}

impl HasSchema for BlockingRemoteDatabase {
    fn schematic(&self) -> &Schematic {
        self.0.schematic()
    }
}

/// The implementation of one trait by its async twin.
macro_rules! waiting {
    ($trait:ident for $handle:ident by $async:ident, {$($others:tt)*}, $({
        $(#[$cfg:meta])* $name:ident $operation:ident [$($generics:tt)*] (
            $($argument:ident: $param:ty => $pass:ident $owned:ty as $seen:ty),*
        ) -> $output:ty; $($needs:tt)*
    })*) => {
        impl $trait for $handle {
            $($others)*

            $(fn $name<$($generics)*>(&self, $($argument: $param),*) -> Result<$output, Error> {
                wait($async::$name(&self.0, $($argument),*))
            })*
        }
    };
}

macro_rules! low_level {
    ($($rows:tt)*) => {
        waiting! {
            LowLevelConnection for BlockingRemoteDatabase by AsyncLowLevelConnection,
            {
                fn read_in_pages(&self, selection: Selection) -> Result<Box<dyn Pages>, Error> {
                    let pages = wait(self.0.read_in_pages(selection))?;
                    Ok(Box::new(BlockingPages(pages)))
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! connection {
    ($($rows:tt)*) => {
        waiting! {
            Connection for BlockingRemoteDatabase by AsyncConnection,
            {
                type Storage = BlockingClient;

                fn storage(&self) -> Self::Storage {
                    BlockingClient(self.0.storage())
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__connection_operations!(connection);

macro_rules! key_value {
    ($($rows:tt)*) => {
        waiting! { KeyValue for BlockingRemoteDatabase by AsyncKeyValue, {}, $($rows)* }
    };
}
bonsaidb_core::__key_value_operations!(key_value);

macro_rules! publisher {
    ($($rows:tt)*) => {
        waiting! {
            PubSub for BlockingRemoteDatabase by AsyncPubSub,
            {
                type Subscriber = BlockingRemoteSubscriber;

                fn create_subscriber(&self) -> Result<Self::Subscriber, Error> {
                    wait(self.0.create_subscriber()).map(BlockingRemoteSubscriber)
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__pubsub_operations!(publisher);

macro_rules! subscriber {
    ($($rows:tt)*) => {
        waiting! {
            Subscriber for BlockingRemoteSubscriber by AsyncSubscriber,
            {
                fn receiver(&self) -> &Receiver {
                    self.0.receiver()
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__subscriber_operations!(subscriber);

macro_rules! storage {
    ($($rows:tt)*) => {
        waiting! {
            StorageConnection for BlockingClient by AsyncStorageConnection,
            {
                type Authenticated = Self;
                type Database = BlockingRemoteDatabase;

                fn admin(&self) -> Self::Database {
                    BlockingRemoteDatabase(wait(self.0.admin()))
                }

                fn database<DB: Schema>(&self, name: &str) -> Result<Self::Database, Error> {
                    wait(self.0.database::<DB>(name)).map(BlockingRemoteDatabase)
                }

                fn authenticate(
                    &self,
                    authentication: Authentication,
                ) -> Result<Self::Authenticated, Error> {
                    wait(self.0.authenticate(authentication)).map(Self)
                }

                fn assume_identity(
                    &self,
                    identity: IdentityReference<'_>,
                ) -> Result<Self::Authenticated, Error> {
                    wait(self.0.assume_identity(identity)).map(Self)
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__storage_operations!(storage);

impl Debug for BlockingClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BlockingClient").field(&self.0).finish()
    }
}

impl Debug for BlockingRemoteDatabase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BlockingRemoteDatabase")
            .field(&self.0)
            .finish()
    }
}
