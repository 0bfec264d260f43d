//! The internal state behind `Storage` (an open data directory), such as the database catalog, accounts and encryption
//! keys, with its startup and shutdown sequence.

use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_core::connection::SessionAuthentication;
use bonsaidb_store::Store;

use crate::auth::grants::{Grants, grants_of};
use crate::auth::{AccountStore, Auth, Proof, Sessions, Subscriptions};
use crate::catalog::rebuild;
use crate::cluster::Cluster;
use crate::config::{Role, StorageConfiguration};
use crate::folder::LockedFolder;
use crate::folder::holder::LockHolder;
use crate::host::Host;
use crate::registry::Registry;
#[cfg(feature = "shared")]
use crate::sharing::Sharing;
use crate::{Result, Storage, StorageId};

/// An open storage.
pub(crate) struct StorageState {
    pub id: StorageId,
    pub path: PathBuf,
    pub configuration: StorageConfiguration,
    #[cfg(feature = "shared")]
    pub sharing: Sharing,
    /// Dropped before the registry, as `holder` is.
    #[cfg(feature = "shared")]
    pub control: Mutex<Option<crate::control::ControlSocket>>,
    /// Set for a writer in a folder on disk. Dropped before the registry, which has the lock of the folder.
    pub holder: Option<LockHolder>,
    pub auth: Arc<Auth>,
    /// `None` in a guest of a shared folder.
    pub registry: Option<Arc<Registry>>,
    /// `None` in memory, and in a read-only storage without keys.
    #[cfg(feature = "encryption")]
    pub vault: Option<crate::vault::Vault>,
    #[cfg(feature = "maintenance")]
    pub backup_locks: crate::backup_locks::LocationLocks,
    /// The time of the last complete backup in Unix seconds, or 0.
    pub last_backup_s: AtomicU64,
    /// The cluster node, while it runs.
    pub cluster: Mutex<Option<Weak<dyn Cluster>>>,
    /// Dropped last, which signals the closing thread that it has the last references.
    #[cfg(feature = "async")]
    alive: Option<std::sync::mpsc::Sender<()>>,
}

impl StorageState {
    /// Opens a storage. In a recovery it may lack the catalog, which the caller rebuilds.
    pub fn open(
        mut configuration: StorageConfiguration,
        #[cfg(feature = "shared")] sharing: Sharing,
    ) -> Result<Arc<Self>> {
        let is_shared = configuration.is_shared();
        let locked = LockedFolder::new(&mut configuration, false)?;
        let (folder, path) = (Arc::clone(&locked.folder), locked.path.clone());
        // A folder that injects faults may wrap the real one.
        let is_on_disk = folder.locate("") == path;
        let writes_to_disk = is_on_disk && !configuration.memory_only && !configuration.read_only;
        let record = || writes_to_disk.then(|| LockHolder::record(Arc::clone(&folder)));
        // After a failure, these files are removed before another process can have the folder.
        let _lock = locked.options.lock.clone();
        // Guests must learn of the owner during a long recovery. Otherwise, an opening that is refused changes no file.
        let holder = is_shared.then(record).flatten();
        #[cfg(feature = "shared")]
        let control = sharing.listen(&*folder)?;
        let store = Store::open(locked.folder, locked.options)?;
        if configuration.role != Role::Recovery {
            rebuild::check_admin_exists(&store, &locked.path)?;
        }
        let options = configuration.engine_options();
        let subscriptions = Arc::new(Subscriptions::new(Arc::clone(&options.jobs)));
        let notified = Arc::clone(&subscriptions);
        let registry = Registry::open(
            locked.path,
            store,
            locked.encryption,
            options,
            &configuration,
            Arc::new(move || notified.changed()),
        )?;
        Ok(Self::new(
            locked.id,
            path,
            configuration,
            subscriptions,
            |state| {
                state.holder = holder.or_else(record);
                state.registry = Some(Arc::new(registry));
                #[cfg(feature = "encryption")]
                {
                    state.vault = locked.vault;
                }
                #[cfg(feature = "shared")]
                {
                    (state.sharing, state.control) = (sharing, Mutex::new(control));
                }
            },
        ))
    }

    /// Returns a storage without files, to which `complete` adds those or the link to their owner.
    pub fn new(
        id: StorageId,
        path: PathBuf,
        configuration: StorageConfiguration,
        subscriptions: Arc<Subscriptions>,
        complete: impl FnOnce(&mut Self),
    ) -> Arc<Self> {
        let baseline = configuration.authenticated_permissions.clone();
        Arc::new_cyclic(|this: &Weak<Self>| {
            let mut state = Self {
                id,
                path,
                #[cfg(feature = "shared")]
                sharing: Sharing::Exclusive,
                #[cfg(feature = "shared")]
                control: Mutex::default(),
                holder: None,
                auth: Arc::new(Auth {
                    sessions: Sessions::new(this.clone(), baseline, subscriptions),
                    logins: Mutex::default(),
                    #[cfg(feature = "access")]
                    limits: std::sync::OnceLock::new(),
                    #[cfg(feature = "password-hashing")]
                    passwords: crate::passwords::Passwords::new(configuration.argon.clone()).into(),
                }),
                registry: None,
                configuration,
                #[cfg(feature = "encryption")]
                vault: None,
                #[cfg(feature = "maintenance")]
                backup_locks: crate::backup_locks::LocationLocks::default(),
                last_backup_s: AtomicU64::new(0),
                cluster: Mutex::default(),
                #[cfg(feature = "async")]
                alive: None,
            };
            complete(&mut state);
            state
        })
    }

    #[inline]
    pub fn registry(&self) -> &Registry {
        let registry = self.registry.as_ref();
        registry.expect("a guest forwards or refuses the methods that need files")
    }

    /// Whether this process is a child of the one that has opened the storage.
    pub fn is_forked(&self) -> bool {
        #[cfg(feature = "shared")]
        if let Some(link) = self.sharing.link() {
            return link.is_forked();
        }
        self.registry().store.is_forked()
    }
}

impl AccountStore for StorageState {
    fn version(&self) -> u64 {
        #[cfg(feature = "shared")]
        if let Some(link) = self.sharing.link() {
            return link.accounts_version();
        }
        self.registry().admin_commits()
    }

    fn grants(
        self: Arc<Self>,
        authentication: &SessionAuthentication,
        proof: &Proof,
    ) -> Result<Grants> {
        let admin = Storage::of(&self).internal_admin();
        grants_of(&admin, &self.auth.sessions.baseline, authentication, proof)
    }
}

impl Drop for StorageState {
    fn drop(&mut self) {
        let (auth, is_forked) = (&self.auth, self.is_forked());
        if is_forked {
            // Dropping it would wait for hashing threads, which exist only in the parent process.
            std::mem::forget(Arc::clone(auth));
        }
        #[cfg(feature = "async")]
        if let Some(registry) = &self.registry
            && !is_forked
            && registry.options.jobs.check_open().is_ok()
        {
            let parts = (Arc::clone(auth), Arc::clone(registry));
            self.alive = crate::folder::closing::drop_in_background(&registry.path, parts);
        }
    }
}
