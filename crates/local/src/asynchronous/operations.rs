//! The operations of async programs, made from their tables: each crosses to a blocking thread, but for those that
//! have a way of their own.

use async_trait::async_trait;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
use bonsaidb_core::connection::Authentication;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncLowLevelConnection, AsyncPages, AsyncStorageConnection, Connection,
    IdentityReference, LowLevelConnection, Selection, StorageConnection,
};
use bonsaidb_core::keyvalue::{AsyncKeyValue, KeyValue};
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::pubsub::{self, AsyncPubSub, AsyncSubscriber, PubSub, Receiver};
use bonsaidb_core::schema::Schema;

use super::{AsyncDatabase, AsyncStorage, cross};
use crate::{Database, Subscriber};

/// An argument as it is kept while it crosses, and as it is passed again.
macro_rules! own {
    (give $value:ident) => {
        $value
    };
    (name $value:ident) => {
        $value.name()?.into_owned()
    };
    (lend $value:ident) => {
        $value.to_owned()
    };
}
macro_rules! lend {
    (lend $value:ident) => {
        &$value
    };
    ($pass:ident $value:ident) => {
        $value
    };
}

/// Runs one operation where it belongs.
macro_rules! run {
    (apply_transaction, $this:ident, $handle:ident, [$transaction:ident], $work:expr) => {
        $this.commit($handle, $transaction, None).await
    };
    (follow_transactions, $this:ident, $handle:ident, [$id:ident, $collection:ident, $wait:ident], $work:expr) => {
        $this
            .await_transactions($handle, $id, $collection, $wait)
            .await
    };
    (execute_key_operation, $this:ident, $handle:ident, $arguments:tt, $work:expr) => {
        match $this.database.data.key_value.may_wait() {
            true => cross(&$this.runtime, move || $work).await,
            false => match $this.database.data.pace.try_read(move || $work) {
                Ok(done) => done,
                Err(work) => cross(&$this.runtime, work).await,
            },
        }
    };
    (get_from_collection, $this:ident, $handle:ident, $arguments:tt, $work:expr) => {
        match $this.database.data.store.is_replicated() || $this.database.sharded().is_some() {
            true => cross(&$this.runtime, move || $work).await, // It may wait for other nodes, or open a shard.
            false => match $this.database.data.pace.try_read(move || $work) {
                Ok(read) => read,
                Err(work) => cross(&$this.runtime, work).await,
            },
        }
    };
    ($other:ident, $this:ident, $handle:ident, $arguments:tt, $work:expr) => {
        cross(&$this.runtime, move || $work).await
    };
}

/// The implementation of one trait: its table's methods, each crossing to the blocking one of `field`, and
/// what else it has.
macro_rules! crossing {
    ($trait:ident for $handle:ident.$field:ident, {$($others:tt)*}, $({
        $(#[$cfg:meta])* $name:ident $operation:ident [$($generics:tt)*] (
            $($argument:ident: $param:ty => $pass:ident $owned:ty as $seen:ty),*
        ) -> $output:ty; $($needs:tt)*
    })*) => {
        #[async_trait]
        impl $trait for $handle {
            $($others)*

            $($(#[$cfg])* async fn $name<$($generics)*>(
                &self,
                $($argument: $param),*
            ) -> Result<$output, Error> {
                let handle = self.$field.clone();
                $(let $argument: $owned = own!($pass $argument);)*
                let this = self;
                run!(
                    $name, this, handle, [$($argument),*],
                    handle.$name($(lend!($pass $argument)),*)
                )
            })*
        }
    };
}

macro_rules! low_level {
    ($($rows:tt)*) => {
        crossing! {
            AsyncLowLevelConnection for AsyncDatabase.database,
            {
                async fn read_in_pages(
                    &self,
                    selection: Selection,
                ) -> Result<Box<dyn AsyncPages>, Error> {
                    let begin = move |database: &Database| database.select_in_pages(selection);
                    Ok(Box::new(self.in_pages(begin)))
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! connection {
    ($($rows:tt)*) => {
        crossing! {
            AsyncConnection for AsyncDatabase.database,
            {
                type Storage = AsyncStorage;

                fn storage(&self) -> Self::Storage {
                    self.database
                        .storage()
                        .into_async_with_runtime(self.runtime.clone())
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__connection_operations!(connection);

macro_rules! key_value {
    ($($rows:tt)*) => {
        crossing! { AsyncKeyValue for AsyncDatabase.database, {}, $($rows)* }
    };
}
bonsaidb_core::__key_value_operations!(key_value);

/// The implementation of one trait whose operations never wait: they stay in the calling task.
macro_rules! at_once {
    ($trait:ident for $handle:ident by $blocking:path, |$this:ident| $to:expr, {$($others:tt)*}, $({
        $(#[$cfg:meta])* $name:ident $operation:ident [] (
            $($argument:ident: $param:ty => $pass:ident $owned:ty as $seen:ty),*
        ) -> $output:ty; $($needs:tt)*
    })*) => {
        #[async_trait]
        impl $trait for $handle {
            $($others)*

            $($(#[$cfg])* async fn $name(&self, $($argument: $param),*) -> Result<$output, Error> {
                let $this = self;
                <_ as $blocking>::$name($to, $($argument),*)
            })*
        }
    };
}

macro_rules! publisher {
    ($($rows:tt)*) => {
        at_once! {
            AsyncPubSub for AsyncDatabase by PubSub, |this| &this.database,
            {
                type Subscriber = Subscriber;

                async fn create_subscriber(&self) -> Result<Self::Subscriber, Error> {
                    self.database.create_subscriber()
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__pubsub_operations!(publisher);

macro_rules! subscriber {
    ($($rows:tt)*) => {
        at_once! {
            AsyncSubscriber for Subscriber by pubsub::Subscriber, |this| this,
            {
                fn receiver(&self) -> &Receiver {
                    pubsub::Subscriber::receiver(self)
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__subscriber_operations!(subscriber);

macro_rules! storage {
    ($($rows:tt)*) => {
        crossing! {
            AsyncStorageConnection for AsyncStorage.storage,
            {
                type Authenticated = Self;
                type Database = AsyncDatabase;

                async fn admin(&self) -> Self::Database {
                    self.wrap(self.storage.admin())
                }

                async fn database<DB: Schema>(&self, name: &str) -> Result<Self::Database, Error> {
                    let (storage, name) = (self.storage.clone(), name.to_owned());
                    let database = cross(&self.runtime, move || storage.database::<DB>(&name));
                    Ok(self.wrap(database.await?))
                }

                #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
                async fn authenticate(
                    &self,
                    authentication: Authentication,
                ) -> Result<Self::Authenticated, Error> {
                    let login = async {
                        let storage = self.storage.clone();
                        let login = cross(&self.runtime, move || storage.begin_login(authentication));
                        let outcome = login.await?.wait_async().await?;
                        let storage = self.storage.clone();
                        Ok(cross(&self.runtime, move || storage.finish_login(outcome)).await?)
                    };
                    let storage = self.storage.count_login(login.await)?;
                    Ok(storage.into_async_with_runtime(self.runtime.clone()))
                }

                async fn assume_identity(
                    &self,
                    identity: IdentityReference<'_>,
                ) -> Result<Self::Authenticated, Error> {
                    let (storage, identity) = (self.storage.clone(), identity.into_owned());
                    let storage = cross(&self.runtime, move || storage.assume_identity(identity));
                    Ok(storage.await?.into_async_with_runtime(self.runtime.clone()))
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__storage_operations!(storage);
