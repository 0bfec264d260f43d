//! A storage: a folder of databases, and the handles to it.

mod access;
mod admin;
#[cfg(feature = "async")]
mod closing;
mod connection;
mod filled;
mod found;
mod grants;
mod id;
#[cfg(feature = "encryption")]
mod keys;
mod list;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
mod login;
mod opening;
mod proof;
mod references;
mod sessions;
mod shared;

use std::fmt::{self, Debug};
use std::path::Path;
use std::sync::Arc;

pub(crate) use access::is_database_name;
use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{HasSession, Session, SessionAuthentication};
use bonsaidb_core::opaque::Opaque;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Schema, SchemaName, Schematic};
use bonsaidb_store::Store;
pub(crate) use connection::expect_schema;
pub use id::StorageId;
pub use proof::Proof;
pub use references::delete_with_references;
#[cfg(feature = "async")]
pub use references::delete_with_references_async;

#[cfg(feature = "backup")]
use crate::backup::{Turn, Turns, resolved};
use crate::config::{BackupProgress, ProgressReporter, StorageConfiguration};
use crate::database::Routing;
use crate::database::{OpenDatabase, Relays};
use crate::replication::Cluster;
use crate::statistics::Counters;
pub(crate) use crate::storage::opening::Opening;
pub(crate) use crate::storage::sessions::Acting;
use crate::storage::sessions::SessionHandle;
use crate::storage::shared::Shared;
use crate::{Database, Error};

/// A folder of databases. Clones are handles to the same storage, which is closed when the last
/// handle to it or one of its databases is dropped.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("example.bonsaidb");
/// use bonsaidb_core::connection::StorageConnection;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::Storage;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note {
///     text: String,
/// }
///
/// // Every schema is registered when the storage is opened.
/// let storage = Storage::open(StorageConfiguration::new(path).with_schema::<Note>()?)?;
/// let work = storage.create_database::<Note>("work", true)?;
/// let home = storage.create_database::<Note>("home", true)?;
/// let text = "Water the tree".to_owned();
/// Note { text }.push_into(&home)?;
/// assert_eq!(Note::all(&work).count()?, 0);
/// assert_eq!(storage.list_databases()?.len(), 3); // and the one for administration
///
/// storage.delete_database("work")?;
/// drop((work, home));
/// storage.close()?; // as dropping does, but errors are told
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
#[must_use]
pub struct Storage {
    shared: Opaque<Arc<Shared>>,
    session: Option<Opaque<SessionHandle>>,
    /// The address that failed logins are counted for.
    #[cfg(feature = "password-hashing")]
    client_address: Option<std::net::IpAddr>,
}

/// What every kind of storage handle can do without waiting.
pub trait StorageNonBlocking: Sized {
    /// Returns the folder of the storage.
    fn path(&self) -> &Path;

    /// Returns a handle that acts for `session`: without id, exactly with its permissions; with
    /// the id of a live session, for that one's identity, with both permissions.
    ///
    /// # Errors
    ///
    /// [`core::Error::InvalidCredentials`](bonsaidb_core::Error) if this handle acts for a session
    /// already, or the id is unknown.
    fn assume_session(&self, session: Session) -> Result<Self, core::Error>;
}

impl Storage {
    /// Opens or creates a storage.
    ///
    /// Waits up to [`StorageConfiguration::lock_wait`] for others to close it.
    ///
    /// # Errors
    ///
    /// [`Error::Store`] if the storage is in use or its files cannot be read, [`Error::Io`],
    /// [`Error::InvalidStorageId`]; [`Error::MissingList`] if there are databases without the one that
    /// lists them, see [`recover`](Self::recover); [`Error::PublishedFormat`].
    pub fn open(configuration: StorageConfiguration) -> Result<Self, Error> {
        Self::open_with(configuration, false)
    }

    /// Opens a storage that has lost its administration database `_admin`, or has an older one, and puts
    /// every database whose files are there on the list again.
    ///
    /// Users, roles and permission groups are in `_admin` alone: what is lost of these has to be made
    /// again. All schemas must be registered.
    ///
    /// # Errors
    ///
    /// Those of [`open`](Self::open), and [`Error::UnknownSchema`]. The list has the databases that come
    /// before the one at fault, by name.
    pub fn recover(configuration: StorageConfiguration) -> Result<Self, Error> {
        let storage = Self::open_with(configuration, true)?;
        storage.list_found()?;
        Ok(storage)
    }

    fn open_with(configuration: StorageConfiguration, may_lack_list: bool) -> Result<Self, Error> {
        let storage = Self {
            shared: Opaque::new(Shared::open(configuration, may_lack_list)?),
            session: None,
            #[cfg(feature = "password-hashing")]
            client_address: None,
        };
        if !storage.is_read_only() {
            let store = &storage.shared.store;
            store.finish_deletions(|name| storage.is_listed(name))?;
            // A node has no files of the databases that have moved, and gets lost ones from the others.
            let is_node = storage.internal_admin().data.store.is_replicated();
            let is_lost = |name: &str| Ok::<_, Error>(!is_node && storage.is_listed(name)?);
            for name in store.release_log(is_lost)? {
                tracing::warn!(
                    db.namespace = name,
                    "the file of a database is missing: the log keeps its last writes, and grows until the file is put back or the database is deleted"
                );
            }
            for name in store.journaled() {
                // Opening a database commits its journal. What goes wrong is reported when it is asked for.
                let _ = storage.named(&name);
            }
            #[cfg(feature = "token-authentication")]
            if !is_node && let Err(error) = storage.convert_tokens() {
                tracing::warn!(%error, "tokens of an earlier version are still stored with their secrets");
            }
            #[cfg(feature = "encryption")]
            if !is_node {
                storage.encrypt_databases();
            }
        }
        Ok(storage)
    }

    /// Waits for background work, makes everything durable and closes the storage. All handles
    /// are of no use afterwards.
    ///
    /// Dropping the last handle does the same, but cannot report errors. In a thread of a Tokio runtime that does not
    /// wait: the storage is closed by another thread. Opening it again waits for that, and so does the end of the runtime.
    ///
    /// # Errors
    ///
    /// [`Error::Store`] of whatever could not be completed.
    pub fn close(self) -> Result<(), Error> {
        self.shared.close()
    }

    /// Returns the id of the storage.
    pub fn unique_id(&self) -> StorageId {
        self.shared.id
    }

    /// Returns whether the storage was opened read-only.
    pub fn is_read_only(&self) -> bool {
        self.shared.read_only
    }

    /// Returns whether the storage is in memory, and touches no file.
    #[must_use]
    pub fn is_memory_only(&self) -> bool {
        self.shared.memory_only
    }

    /// Registers the schema `DB`.
    ///
    /// # Errors
    ///
    /// [`core::Error::SchemaAlreadyRegistered`](bonsaidb_core::Error) if the name is known.
    pub fn register_schema<DB: Schema>(&self) -> Result<(), Error> {
        self.shared.register_schema(DB::schematic()?)
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts
    /// for a session.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        if self.session.is_some() {
            return None;
        }
        Some(self.for_session(SessionHandle::unkept(Session {
            id: None,
            authentication: SessionAuthentication::None,
            permissions: effective_permissions,
        })))
    }

    fn for_session(&self, session: SessionHandle) -> Self {
        Self {
            shared: self.shared.clone(),
            session: Some(Opaque::new(session)),
            #[cfg(feature = "password-hashing")]
            client_address: self.client_address,
        }
    }

    /// A handle that may do everything, for what the storage itself does.
    pub(crate) fn unrestricted(&self) -> Self {
        Self::of(&self.shared)
    }

    fn of(shared: &Arc<Shared>) -> Self {
        Self {
            shared: Opaque::new(Arc::clone(shared)),
            session: None,
            #[cfg(feature = "password-hashing")]
            client_address: None,
        }
    }

    /// Whom the handle acts for, for a subscriber that is made by it.
    pub(crate) fn acting_for(&self, data: &OpenDatabase, subscriber: u64) -> Option<Arc<Acting>> {
        let session = self.session.as_ref()?;
        session.add_subscriber(&self.shared.sessions, data, subscriber);
        Some(Arc::clone(session.acting()))
    }

    /// Returns a schema that is registered.
    pub(crate) fn schematic(&self, name: &SchemaName) -> Result<Arc<Schematic>, Error> {
        self.shared.schema(name)
    }

    /// Returns the schema of a database, which has to be registered unless the storage is only read.
    pub(crate) fn schematic_of(
        &self,
        database: &str,
        schema: &SchemaName,
    ) -> Result<Arc<Schematic>, Error> {
        self.shared.schema_of(database, schema)
    }

    /// Waits until no other backup is being made to a place.
    #[cfg(feature = "backup")]
    pub(crate) fn backup_turn(&self, place: String) -> Result<Turn<'_>, Error> {
        // Its databases would stand beside those of the storage.
        if Path::new(&place) == resolved(self.path()) {
            let text = format!("{place} is the folder of this storage: name another one");
            return Err(core::Error::invalid_request(text).into());
        }
        Ok(self.shared.backup_turns.take(place))
    }

    #[cfg(feature = "backup")]
    pub(crate) fn backup_turns(&self) -> &Turns {
        &self.shared.backup_turns
    }

    /// Tells programs how far a backup is.
    pub(crate) fn backup_reporter(&self) -> ProgressReporter<BackupProgress> {
        self.shared.backups.reporter()
    }

    /// What is counted of the storage.
    pub(crate) fn counters(&self) -> &Counters {
        &self.shared.counters
    }

    /// Deletes what this node has of a database, whatever the list says.
    ///
    /// # Errors
    ///
    /// Those of writing.
    #[doc(hidden)]
    pub fn delete_replica(&self, name: &str) -> Result<(), Error> {
        self.shared.delete(name, || Ok(true), || Ok(()))
    }

    /// Makes this storage a node of a cluster, for as long as that is there.
    #[doc(hidden)]
    #[cfg(feature = "replication")]
    pub fn set_cluster(&self, cluster: std::sync::Weak<dyn Cluster>) {
        *crate::sync::lock(&self.shared.cluster) = Some(cluster);
    }

    #[inline]
    pub(crate) fn cluster(&self) -> Option<Arc<dyn Cluster>> {
        if crate::replication::REPLICATION {
            self.shared.cluster()
        } else {
            None
        }
    }

    pub(crate) fn check_here(&self, database: &str) -> Result<(), Error> {
        self.shared.check_here(database)
    }

    pub(crate) fn relays(&self) -> &Relays {
        &self.shared.relays
    }

    /// The key that a node of a cluster encrypts its private key with, if there is a vault.
    ///
    /// # Errors
    ///
    /// The first call cannot store it.
    #[doc(hidden)]
    pub fn node_secret(&self) -> Result<Option<[u8; 32]>, Error> {
        #[cfg(feature = "encryption")]
        if let Some(vault) = &self.shared.vault {
            return Ok(vault.node_secret(self.is_read_only())?);
        }
        Ok(None)
    }

    /// What the files of the databases are written by.
    #[doc(hidden)]
    pub fn store(&self) -> &Store {
        &self.shared.store
    }

    /// Returns a database that was used since the storage was opened.
    pub(crate) fn data_in_use(&self, name: &str) -> Option<Arc<OpenDatabase>> {
        if name == ADMIN_DATABASE_NAME {
            return Some(self.shared.admin());
        }
        self.shared.opened(name)
    }

    /// The administration database, for what the storage itself does.
    pub(crate) fn internal_admin(&self) -> Database {
        Database {
            data: Opaque::new(self.shared.admin()),
            storage: self.unrestricted(),
            routing: Routing::Local,
        }
    }
}

impl HasSession for Storage {
    fn session(&self) -> Option<&Session> {
        self.session.as_deref().map(SessionHandle::session)
    }
}

impl StorageNonBlocking for Storage {
    fn path(&self) -> &Path {
        &self.shared.path
    }

    fn assume_session(&self, session: Session) -> Result<Self, core::Error> {
        if self.session.is_some() {
            return Err(core::Error::InvalidCredentials);
        }
        let handle = match session.id {
            None => SessionHandle::unkept(session),
            Some(id) => {
                let sessions = &self.shared.sessions;
                let joined = sessions.join(&self.shared, id, &session.permissions)?;
                joined.ok_or(core::Error::InvalidCredentials)?
            }
        };
        Ok(self.for_session(handle))
    }
}

impl Debug for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Storage")
            .field("path", &self.shared.path)
            .field("id", &self.shared.id)
            .finish_non_exhaustive()
    }
}
