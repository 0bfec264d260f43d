//! [`Storage`]: the entry point of the embedded database. It opens and closes a data directory, and manages the
//! databases and user accounts in it.

mod databases;
mod session;
mod state;

use std::path::Path;
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::schema::{Schema, SchemaName, Schematic};
use bonsaidb_store::Store;
pub(crate) use state::StorageState;

use crate::auth::SessionHandle;
use crate::catalog::{self, Catalog};
use crate::cluster::Cluster;
use crate::config::{Role, StorageConfiguration};
use crate::database::Routing;
use crate::host::{Host, Placement, REPLICATION};
use crate::registry::Registry;
use crate::sync::lock;
use crate::{Database, Result, StorageId};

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
/// assert_eq!(storage.list_databases()?.len(), 3); // and the admin database
///
/// storage.delete_database("work")?;
/// drop((work, home));
/// storage.close()?; // like dropping it, but reports errors
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
#[must_use]
pub struct Storage {
    pub(crate) state: Opaque<Arc<StorageState>>,
    pub(crate) session: Option<Opaque<SessionHandle>>,
    /// The actor of one request by an operator, on a shard, or from another node.
    #[cfg(feature = "access")]
    pub(crate) actor: Option<Opaque<Arc<bonsaidb_engine::rules::Actor>>>,
    /// Set if the handle belongs to a background task in a cluster.
    #[cfg(feature = "replication")]
    pub(crate) fencing_token: Option<Arc<bonsaidb_engine::write::FencingToken>>,
    /// The address that failed logins are counted for.
    #[cfg(feature = "password-hashing")]
    pub(crate) client_address: Option<std::net::IpAddr>,
    /// Set in the handles that a program has of a shared storage.
    #[cfg(feature = "shared")]
    pub(crate) keeps_open: Option<Opaque<crate::sharing::CloseOnDrop>>,
}

/// The methods of storage handles that never block.
pub trait StorageNonBlocking: Sized {
    /// Returns the folder of the storage.
    fn path(&self) -> &Path;

    /// Returns a handle for `session`. Without an id, it has exactly the given permissions. With the id of a live
    /// session, it has that session's identity, and the permissions of both.
    ///
    /// # Errors
    ///
    /// [`core::Error::InvalidCredentials`](bonsaidb_core::Error) if this handle acts for a session
    /// already, or the id is unknown.
    fn assume_session(&self, session: Session) -> core::Result<Self>;
}

impl Storage {
    /// Opens or creates a storage.
    ///
    /// Waits up to [`StorageConfiguration::lock_wait`] for others to close it. With the option `shared`, several have it open.
    ///
    /// # Errors
    ///
    /// [`Error::InUse`](crate::Error::InUse), [`Error::Store`](crate::Error::Store) if an unknown process has the storage open or its files cannot be read, [`Error::Io`](crate::Error::Io),
    /// [`Error::InvalidStorageId`](crate::Error::InvalidStorageId); [`Error::MissingList`](crate::Error::MissingList) if there are databases without the one that
    /// lists them, see [`recover`](Self::recover); [`Error::PublishedFormat`](crate::Error::PublishedFormat) and
    /// [`Error::OlderFormat`](crate::Error::OlderFormat).
    pub fn open(configuration: StorageConfiguration) -> Result<Self> {
        #[cfg(feature = "shared")]
        if configuration.is_shared() {
            return Self::open_shared(configuration);
        }
        Self::open_files(
            configuration,
            #[cfg(feature = "shared")]
            crate::sharing::Sharing::Exclusive,
        )
    }

    /// Opens a storage whose admin database `_admin` is lost or outdated, and rebuilds the catalog from the database
    /// files.
    ///
    /// Lost users, roles and permission groups must be created again. All schemas must be registered. An outdated
    /// `_admin` also needs [`accept_missing_log`](StorageConfiguration::accept_missing_log).
    ///
    /// # Errors
    ///
    /// Those of [`open`](Self::open), and [`Error::UnknownSchema`](crate::Error::UnknownSchema). The catalog then has the databases whose names sort
    /// before the faulty one.
    pub fn recover(mut configuration: StorageConfiguration) -> Result<Self> {
        configuration.role = Role::Recovery;
        Self::open(configuration)
    }

    /// Locks the folder, and opens the storage in this process.
    pub(crate) fn open_files(
        configuration: StorageConfiguration,
        #[cfg(feature = "shared")] sharing: crate::sharing::Sharing,
    ) -> Result<Self> {
        let rebuilds_catalog = configuration.role == Role::Recovery;
        let storage = Self::of(&StorageState::open(
            configuration,
            #[cfg(feature = "shared")]
            sharing,
        )?);
        if !storage.is_read_only() {
            storage.catalog().recover_from_crash()?;
            // A cluster node cannot write yet, and does this later.
            #[cfg(feature = "encryption")]
            if !storage.registry().admin().store.is_replicated() {
                catalog::encryption::encrypt_all(&storage.catalog());
            }
        }
        if rebuilds_catalog {
            catalog::rebuild::rebuild(&storage.catalog())?;
        }
        #[cfg(feature = "shared")]
        if let Some(owner) = storage.state.sharing.owner() {
            owner.start(Arc::downgrade(&storage.state));
        }
        Ok(storage)
    }

    /// Returns the catalog, which ignores the session of this handle.
    pub(crate) fn catalog(&self) -> Catalog<'_, Self> {
        Catalog {
            registry: self.registry(),
            host: self,
        }
    }

    /// Returns the open databases and the schemas.
    pub(crate) fn registry(&self) -> &Registry {
        self.state.registry()
    }

    /// Returns a handle of the admin database, for the session of this one.
    pub(crate) fn admin_database(&self) -> Database {
        #[cfg(feature = "shared")]
        if let crate::sharing::Sharing::Guest { admin, .. } = &self.state.sharing {
            return Database::remote(Arc::clone(admin), self.clone());
        }
        Database::new(self.registry().admin(), self.clone())
    }

    /// Returns the registered schemas.
    pub(crate) fn schemas(&self) -> Vec<Arc<Schematic>> {
        #[cfg(feature = "shared")]
        if let crate::sharing::Sharing::Guest { link, admin } = &self.state.sharing {
            let others = link
                .schemas()
                .into_iter()
                .filter(|one| one.name != admin.schematic().name);
            return others.chain([Arc::clone(admin.schematic())]).collect();
        }
        self.registry().schemas()
    }

    /// Returns a registered schema.
    pub(crate) fn schema(&self, name: &SchemaName) -> Result<Arc<Schematic>> {
        let found = self.schemas().into_iter().find(|one| one.name == *name);
        Ok(found.ok_or_else(|| core::Error::SchemaNotRegistered(name.clone()))?)
    }

    #[inline]
    pub(crate) fn cluster(&self) -> Option<Arc<dyn Cluster>> {
        if !REPLICATION {
            return None;
        }
        lock(&self.state.cluster).as_ref()?.upgrade()
    }

    /// Whether this is a running node of a cluster.
    pub(crate) fn is_node(&self) -> bool {
        self.cluster().is_some()
    }

    /// Waits for background work, makes everything durable, and closes the storage for all its handles.
    ///
    /// Dropping the last handle does the same, but cannot report errors. Within a Tokio runtime, the drop closes the
    /// storage on another thread; reopening it and ending the runtime both wait for that.
    ///
    /// # Errors
    ///
    /// [`Error::Store`](crate::Error::Store) if a flush or checkpoint fails.
    pub fn close(self) -> Result<()> {
        #[cfg(feature = "password-hashing")]
        if !self.state.is_forked() {
            self.state.auth.passwords.stop();
        }
        #[cfg(feature = "shared")]
        if let Some(link) = self.link() {
            return link.close();
        } else if !self.state.is_forked() {
            self.state.sharing.owner().inspect(|owner| owner.stop());
            *lock(&self.state.control) = None;
        }
        if let Some(holder) = &self.state.holder {
            holder.remove();
        }
        self.registry().close()
    }

    /// Returns the id of the storage.
    pub fn unique_id(&self) -> StorageId {
        self.state.id
    }

    /// Returns whether the storage was opened read-only.
    pub fn is_read_only(&self) -> bool {
        self.state.configuration.read_only
    }

    /// Returns whether the storage is in memory, and touches no file.
    #[must_use]
    pub fn is_memory_only(&self) -> bool {
        self.state.configuration.memory_only
    }

    /// Registers the schema `DB`.
    ///
    /// # Errors
    ///
    /// [`core::Error::SchemaAlreadyRegistered`](bonsaidb_core::Error) if the name is known.
    pub fn register_schema<DB: Schema>(&self) -> Result<()> {
        let schematic = Arc::new(DB::schematic()?);
        #[cfg(feature = "shared")]
        if let Some(link) = self.link() {
            if self.schema(&schematic.name).is_ok() {
                return Err(core::Error::SchemaAlreadyRegistered(schematic.name.clone()).into());
            }
            link.register_schema(schematic);
            return Ok(());
        }
        self.registry().register_schema(schematic)
    }

    /// Returns a handle without a session, for internal work.
    pub(crate) fn unrestricted(&self) -> Self {
        Self {
            #[cfg(feature = "shared")]
            keeps_open: self.keeps_open.clone(),
            ..Self::of(&self.state)
        }
    }

    pub(crate) fn of(state: &Arc<StorageState>) -> Self {
        Self {
            state: Opaque::new(Arc::clone(state)),
            session: None,
            #[cfg(feature = "access")]
            actor: None,
            #[cfg(feature = "replication")]
            fencing_token: None,
            #[cfg(feature = "password-hashing")]
            client_address: None,
            #[cfg(feature = "shared")]
            keeps_open: None,
        }
    }

    /// Returns the underlying store.
    pub(crate) fn store(&self) -> &Store {
        &self.registry().store
    }
}

impl Host for Storage {
    type Admin = Database;

    fn internal_admin(&self) -> Database {
        Database {
            routing: Routing::Local,
            ..self.unrestricted().admin_database()
        }
    }

    fn placement(&self) -> Option<Arc<dyn Placement>> {
        Some(self.cluster()?)
    }
}

impl HasSession for Storage {
    fn session(&self) -> Option<&Session> {
        Some(self.session.as_deref()?.session_in(&**self.state))
    }
}

impl StorageNonBlocking for Storage {
    fn path(&self) -> &Path {
        &self.state.path
    }

    fn assume_session(&self, session: Session) -> core::Result<Self> {
        if self.session.is_some() {
            return Err(core::Error::InvalidCredentials);
        }
        let handle = match session.id {
            None => SessionHandle::fixed(session),
            Some(id) => {
                let sessions = &self.state.auth.sessions;
                let joined = sessions.join(id, &session.permissions)?;
                joined.ok_or(core::Error::InvalidCredentials)?
            }
        };
        Ok(self.for_session(handle))
    }
}

bonsaidb_core::internal::debug_fields!(self => Storage {
    path: self.state.path,
    id: self.state.id,
});
