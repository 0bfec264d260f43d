//! `AsyncStorage` and `AsyncDatabase`: the async (Tokio) API of the embedded database, for a data directory and for one
//! database in it.

mod traits;

use std::path::Path;

use bonsaidb_core as core;
#[cfg(feature = "password-hashing")]
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::connection::{HasSchema, HasSession, Session};
use bonsaidb_core::internal::typed::handle::AsyncDatabaseHandle;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Schema, Schematic};

use tokio::runtime::Handle;

#[cfg(feature = "password-hashing")]
use crate::auth::login::password::create_first_administrator_async;
#[cfg(feature = "maintenance")]
use crate::backup::{AnyBackupLocation, RestoreOptions};
use crate::config::StorageConfiguration;
use crate::database::steps::POLL_INTERVAL;
#[cfg(feature = "password-hashing")]
use crate::host::Host;
use crate::offload::offload;
use crate::statistics::{Health, Statistics};
use crate::unreadable::UnreadableDocument;
use crate::{Database, DatabaseNonBlocking, Problem, Result, Storage, StorageNonBlocking};

/// A [`Storage`] for async programs.
#[derive(Clone, Debug)]
#[must_use]
pub struct AsyncStorage {
    storage: Storage,
    runtime: Handle,
}

/// A [`Database`] for async programs.
///
/// ```
/// use bonsaidb_core::connection::AsyncConnection;
/// use bonsaidb_core::define_basic_mapped_view;
/// use bonsaidb_core::document::{CollectionDocument, Emit};
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::AsyncDatabase;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "shapes", views = [BySides])]
/// pub struct Shape {
///     sides: u32,
/// }
///
/// define_basic_mapped_view!(
///     BySides,
///     Shape,
///     0,
///     "by-sides",
///     u32,
///     |shape: CollectionDocument<Shape>| { shape.header.emit_key(shape.contents.sides) }
/// );
///
/// #[tokio::main]
/// async fn main() -> Result<(), bonsaidb_local::Error> {
///     # let folder = tempfile::tempdir()?;
///     # let path = folder.path().join("shapes.bonsaidb");
///     let db = AsyncDatabase::open::<Shape>(StorageConfiguration::new(path)).await?;
///     Shape { sides: 3 }.push_into_async(&db).await?;
///     for shape in Shape::all_async(&db).await? {
///         println!("{}: {} sides", shape.header.id, shape.contents.sides);
///     }
///     assert_eq!(db.view::<BySides>().with_key(&3).query().await?.len(), 1);
///     Ok(())
/// }
/// ```
#[derive(Clone, Debug)]
pub struct AsyncDatabase {
    database: Database,
    runtime: Handle,
}

impl AsyncStorage {
    /// Opens or creates a storage. See [`Storage::open`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::open`].
    ///
    /// # Panics
    ///
    /// Panics outside of a Tokio runtime.
    pub async fn open(configuration: StorageConfiguration) -> Result<Self> {
        let runtime = Handle::current();
        let storage = offload(&runtime, || Storage::open(configuration)).await?;
        Ok(Self { storage, runtime })
    }

    /// Waits for background work, makes everything durable and closes the storage. See
    /// [`Storage::close`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::close`].
    pub async fn close(self) -> Result<()> {
        offload(&self.runtime, || self.storage.close()).await
    }

    /// Creates the first user, with all permissions, unless users exist. See [`Storage::create_first_administrator`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::create_first_administrator`].
    #[cfg(feature = "password-hashing")]
    pub async fn create_first_administrator(
        &self,
        username: &str,
        password: SensitiveString,
    ) -> Result<Option<u64>> {
        let (accounts, admin) = (self.storage.accounts(), self.storage.internal_admin());
        create_first_administrator_async(&accounts, &self.wrap(admin), username, password).await
    }

    /// Returns a database by its name alone, whatever its schema.
    ///
    /// # Errors
    ///
    /// [`core::Error::DatabaseNotFound`](bonsaidb_core::Error), and
    /// [`core::Error::SchemaNotRegistered`](bonsaidb_core::Error).
    pub async fn database_by_name(&self, name: &str) -> core::Result<AsyncDatabase> {
        crate::shards::unsupported::check_not_shard(name)?;
        #[cfg(feature = "shared")]
        if let Some(link) = self.storage.link().cloned() {
            let name = name.to_owned();
            return Ok(self.wrap(
                self.block(move |guest| link.open(guest, &name, None))
                    .await?,
            ));
        }
        if let Some(database) = self.storage.try_database(name) {
            return self.after_steps(database).await;
        }
        self.storage.try_lease_async().await?;
        let name = name.to_owned();
        let database = self.block(move |storage| {
            storage
                .catalog()
                .unless_restoring(&name, &|| storage.open_with_shards(&name))
        });
        self.after_steps(database.await?).await
    }

    /// Runs the due steps of a database. The requests that wait for a long run hold no thread.
    async fn after_steps(&self, database: Database) -> core::Result<AsyncDatabase> {
        let handle = self.wrap(database);
        let state = &handle.database.state;
        if state.has_due_steps() {
            while state.is_running_steps() {
                AsyncDatabaseHandle::sleep(&handle, POLL_INTERVAL).await;
            }
            let database = handle.database.clone();
            Box::pin(offload(&self.runtime, move || database.run_due_steps())).await?;
        }
        Ok(handle)
    }

    pub(crate) fn for_session(&self, session: crate::auth::SessionHandle) -> Self {
        let storage = self.storage.for_session(session);
        storage.into_async_with_runtime(self.runtime.clone())
    }

    pub(crate) fn wrap(&self, database: Database) -> AsyncDatabase {
        database.into_async_with_runtime(self.runtime.clone())
    }

    /// Runs a closure with the storage on a blocking thread.
    pub(crate) async fn block<T: Send + 'static, E: From<crate::Error> + Send + 'static>(
        &self,
        work: impl FnOnce(&Storage) -> Result<T, E> + Send + 'static,
    ) -> Result<T, E> {
        let storage = self.storage.clone();
        offload(&self.runtime, move || work(&storage)).await
    }

    /// Returns whether the storage can be used. See [`Storage::health`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::health`].
    pub async fn health(&self) -> Result<Health> {
        self.block(Storage::health).await
    }

    /// Returns the counters and sizes. See [`Storage::statistics`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::statistics`].
    pub async fn statistics(&self) -> Result<Statistics> {
        self.block(Storage::statistics).await
    }

    /// Makes a backup of all databases. See [`Storage::backup`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::backup`].
    #[cfg(feature = "maintenance")]
    pub async fn backup<L: AnyBackupLocation + 'static>(&self, location: L) -> Result<()> {
        self.block(move |storage| storage.backup(&location)).await
    }

    /// Restores all databases of a backup. See [`Storage::restore`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::restore`].
    #[cfg(feature = "maintenance")]
    pub async fn restore<L: AnyBackupLocation + 'static>(&self, location: L) -> Result<()> {
        self.restore_with(location, RestoreOptions::default()).await
    }

    /// Restores some databases of a backup, or under other names. See [`Storage::restore_with`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::restore_with`].
    #[cfg(feature = "maintenance")]
    pub async fn restore_with<L: AnyBackupLocation + 'static>(
        &self,
        location: L,
        options: RestoreOptions,
    ) -> Result<()> {
        self.block(move |storage| storage.restore_with(&location, &options))
            .await
    }

    /// Checks the integrity of all databases, and returns their problems. See [`Storage::verify`].
    ///
    /// # Errors
    ///
    /// Those of [`Storage::verify`].
    pub async fn verify(&self) -> Result<Vec<Problem>> {
        self.block(Storage::verify).await
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts
    /// for a session.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        let storage = self
            .storage
            .with_effective_permissions(effective_permissions)?;
        Some(storage.into_async_with_runtime(self.runtime.clone()))
    }

    /// Returns the blocking handle.
    pub fn into_blocking(self) -> Storage {
        self.storage
    }

    /// Returns a blocking handle.
    pub fn to_blocking(&self) -> Storage {
        self.storage.clone()
    }

    /// Returns the blocking handle.
    pub const fn as_blocking(&self) -> &Storage {
        &self.storage
    }
}

impl AsyncDatabase {
    /// Opens a storage with the one database `default`. See [`Database::open`].
    ///
    /// # Errors
    ///
    /// Those of [`Database::open`].
    ///
    /// # Panics
    ///
    /// Panics outside of a Tokio runtime.
    pub async fn open<DB: Schema>(configuration: StorageConfiguration) -> Result<Self> {
        let runtime = Handle::current();
        let database = offload(&runtime, || Database::open::<DB>(configuration)).await?;
        Ok(Self { database, runtime })
    }

    /// Checks the integrity of the database, and returns its problems. See [`Database::verify`].
    ///
    /// # Errors
    ///
    /// Those of [`Database::verify`].
    pub async fn verify(&self) -> Result<Vec<Problem>> {
        let database = self.database.clone();
        offload(&self.runtime, move || database.verify()).await
    }

    /// Returns the documents that views leave out because they cannot be read. See
    /// [`Database::unreadable_documents`].
    ///
    /// # Errors
    ///
    /// Those of [`Database::unreadable_documents`].
    pub async fn unreadable_documents(&self) -> Result<Vec<UnreadableDocument>> {
        let database = self.database.clone();
        offload(&self.runtime, move || database.unreadable_documents()).await
    }

    /// Waits until all steps of the schema have run. See [`Database::wait_for_steps`].
    ///
    /// # Errors
    ///
    /// Those of [`Database::wait_for_steps`].
    pub async fn wait_for_steps(&self) -> Result<()> {
        let mut failures = None;
        loop {
            let database = self.database.clone();
            let poll =
                move || Ok::<_, crate::Error>((database.poll_steps(&mut failures)?, failures));
            let (are_done, counted) = offload(&self.runtime, poll).await?;
            if are_done {
                return Ok(());
            }
            failures = counted;
            AsyncDatabaseHandle::sleep(self, POLL_INTERVAL).await;
        }
    }

    /// Returns the differences between the schema and the database. See [`Database::schema_changes`].
    ///
    /// # Errors
    ///
    /// Those of [`Database::schema_changes`].
    pub async fn schema_changes(&self) -> Result<Vec<crate::SchemaChange>> {
        let database = self.database.clone();
        offload(&self.runtime, move || database.schema_changes()).await
    }

    /// Returns a handle for one idempotent transaction. See [`Database::with_token`].
    #[must_use]
    pub fn with_token(&self, token: core::internal::request::write::WriteToken) -> Self {
        let database = self.database.with_token(token);
        database.into_async_with_runtime(self.runtime.clone())
    }

    /// Returns a handle whose requests have this context. See [`Database::with_context`].
    #[must_use]
    #[doc(hidden)]
    pub fn with_context(mut self, context: core::internal::request::RequestContext) -> Self {
        self.database = self.database.with_context(context);
        self
    }

    /// Returns a handle whose requests were written for these types.
    #[must_use]
    #[doc(hidden)] // for servers
    pub fn with_caller(
        mut self,
        types: std::sync::Arc<core::internal::catalog::CallerTypes>,
    ) -> Self {
        self.database = self.database.with_caller(types);
        self
    }

    /// Returns a handle whose reads have this level where the database is replicated.
    #[must_use]
    pub fn with_read_level(&self, level: core::connection::ReadLevel) -> Self {
        let database = self.database.with_read_level(level);
        database.into_async_with_runtime(self.runtime.clone())
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts
    /// for a session.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        let database = self
            .database
            .with_effective_permissions(effective_permissions)?;
        Some(database.into_async_with_runtime(self.runtime.clone()))
    }

    /// Returns the blocking handle.
    pub fn into_blocking(self) -> Database {
        self.database
    }

    /// Returns a blocking handle.
    pub fn to_blocking(&self) -> Database {
        self.database.clone()
    }

    /// Returns the blocking handle.
    pub const fn as_blocking(&self) -> &Database {
        &self.database
    }
}

/// The conversions between a handle and its async form.
macro_rules! conversions {
    ($blocking:ident, $asynchronous:ident, $field:ident) => {
        impl $blocking {
            /// Returns the async form of this handle, on the current Tokio runtime.
            ///
            /// # Panics
            ///
            /// Panics outside of a Tokio runtime.
            pub fn into_async(self) -> $asynchronous {
                self.into_async_with_runtime(Handle::current())
            }

            /// Returns the async form of this handle, on `runtime`.
            pub const fn into_async_with_runtime(self, runtime: Handle) -> $asynchronous {
                $asynchronous {
                    $field: self,
                    runtime,
                }
            }

            /// Returns an async handle, on the current Tokio runtime.
            ///
            /// # Panics
            ///
            /// Panics outside of a Tokio runtime.
            pub fn to_async(&self) -> $asynchronous {
                self.clone().into_async()
            }

            /// Returns an async handle, on `runtime`.
            pub fn to_async_with_runtime(&self, runtime: Handle) -> $asynchronous {
                self.clone().into_async_with_runtime(runtime)
            }
        }

        impl From<$asynchronous> for $blocking {
            fn from(handle: $asynchronous) -> Self {
                handle.into_blocking()
            }
        }

        impl From<&$asynchronous> for $blocking {
            fn from(handle: &$asynchronous) -> Self {
                handle.to_blocking()
            }
        }

        impl HasSession for $asynchronous {
            fn session(&self) -> Option<&Session> {
                self.$field.session()
            }
        }
    };
}
conversions!(Storage, AsyncStorage, storage);
conversions!(Database, AsyncDatabase, database);

impl StorageNonBlocking for AsyncStorage {
    fn path(&self) -> &Path {
        self.storage.path()
    }

    fn assume_session(&self, session: Session) -> core::Result<Self> {
        let storage = self.storage.assume_session(session)?;
        Ok(storage.into_async_with_runtime(self.runtime.clone()))
    }
}

impl DatabaseNonBlocking for AsyncDatabase {
    fn name(&self) -> &str {
        self.database.name()
    }
}

impl HasSchema for AsyncDatabase {
    fn schematic(&self) -> &Schematic {
        self.database.schematic()
    }
}
